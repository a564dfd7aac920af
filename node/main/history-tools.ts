// Gives the replicated log what it needs from this host to keep to one history (binlogsvr/core/history/).

import { join } from 'node:path';
import type { Logger } from '../../base/ports.ts';
import { rpcAddress } from '../../base/topology.ts';
import { type LookAt, sightingOf } from '../../binlogsvr/core/history/copy-check.ts';
import type { ReplicatedLog } from '../../binlogsvr/core/replicated-log.ts';
import { markGivenUp } from '../../binlogsvr/core/store/directory.ts';
import { dropCachedSettings } from '../../config/cluster-wide.ts';
import type { NodeConfig } from '../../config/config.ts';
import { HistoryFile, holdsSchema } from '../../mysqld/host/files/history-file.ts';
import { nodePaths } from '../../mysqld/host/files/node-paths.ts';
import { createBinlogsvrClient } from '../../proto/binlogsvr-client.ts';
import { APPLY_SIGNAL, requestFullRestart } from '../process/apply-request.ts';
import type { FoundingRecord } from './founding-record.ts';
import { forgetLostVoters } from './lost-voters.ts';

/** A first call to a distant node takes four round trips. A node that has moved starts later by at most this time. */
const LOOK_MS = 3_000;

/** An adopted server has schemas, and is meant to bootstrap a cluster with them. */
export async function readDataFacts(
  dataDir: string,
  isAdopted: boolean,
): Promise<Readonly<{ dataNote: string; hasEarlierData: boolean }>> {
  const { history, datadir } = nodePaths(dataDir);
  const dataNote = await new HistoryFile(history).load();
  return { dataNote, hasEarlierData: dataNote !== '' || (!isAdopted && (await holdsSchema(datadir))) };
}

/** A cluster of an earlier release gets its records in this way too, as each node starts. */
export function recordOnceFounded(replicatedLog: ReplicatedLog, record: FoundingRecord, log: Logger): void {
  const look = (): void => {
    if (replicatedLog.state.baseline === null) return;
    stop();
    const reason = record.write();
    if (reason !== '')
      log.warn('cannot record that this node is in a cluster, so without its disk it could bootstrap another', {
        reason,
      });
  };
  const stop = replicatedLog.events.onChange(look);
  look();
}

/** A node that listens on all addresses may answer at its old one too, so the answer must name that address. */
export function lookerOf({ security }: NodeConfig): LookAt {
  return async (node, address) => {
    await using client = createBinlogsvrClient(rpcAddress(address), security, node);
    const status = await client.status(LOOK_MS).catch(() => null);
    if (status?.view.node !== node || rpcAddress(status.address ?? address) !== rpcAddress(address)) return 'nobody';
    return sightingOf(status.view);
  };
}

/**
 * Has the next process set the store aside. All processes of the node restart, so that none of them keeps an epoch, a
 * setting or a client of the old history.
 */
export async function dropStore({ dataDir }: NodeConfig, log: Logger): Promise<never> {
  await forgetLostVoters(dataDir);
  await markGivenUp(join(dataDir, 'store'), log);
  dropCachedSettings(dataDir);
  requestFullRestart(dataDir);
  process.kill(process.ppid, APPLY_SIGNAL);
  process.exit(1);
}
