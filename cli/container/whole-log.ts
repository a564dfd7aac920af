// Proves that a stopped node's MySQL has every transaction of its log, so that the log may be given up.

import { existsSync, mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { NodeId } from '../../base/brands.ts';
import { PhxError } from '../../base/errors.ts';
import { silentLogger } from '../../base/ports.ts';
import { systemClock as clock } from '../../base/system/system-clock.ts';
import { apply, initialState, stateFromJson } from '../../binlogsvr/core/state/state-machine.ts';
import { decodeValue } from '../../binlogsvr/core/state/value-codec.ts';
import { acceptorPath, amnesiaError } from '../../binlogsvr/core/store/directory.ts';
import { SegmentLogStore } from '../../binlogsvr/core/store/log-store.ts';
import { readSettingsRecord } from '../../config/mysqld/last-good.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { nodePaths } from '../../mysqld/host/files/node-paths.ts';
import { initialiseArgs } from '../../mysqld/host/offline/datadir.ts';
import { OfflineServer, type OfflineServerOptions } from '../../mysqld/host/offline/offline-server.ts';
import { refusal } from './volumes.ts';

export const STOP_CLEANLY = 'Start it if necessary, wait until it is healthy, and stop it with `docker stop -t 600`.';

type StoppedNode = Readonly<{ cluster: string; node: NodeId; dataDir: string }>;
type Install = OfflineServerOptions['install'];

/** The caller must hold the node's lock. The node can start again afterwards. @throws PhxError DIR_FOREIGN */
export async function requireWholeLog(node: StoppedNode, install: Install): Promise<void> {
  const lacking = (await gtidsOfLog(node)).subtract(await gtidsOfData(node, install));
  if (!lacking.isEmpty)
    throw refusal(`The node's MySQL has not caught up, so ${lacking} is only in its log.`, STOP_CLEANLY);
}

/** A single voter has chosen whatever it has accepted, and has acknowledged nothing beyond a gap. */
async function gtidsOfLog({ cluster, node, dataDir }: StoppedNode): Promise<GtidSet> {
  const dir = join(dataDir, 'store');
  // Opening would create an empty store.
  if (!existsSync(acceptorPath(dir))) throw refusal(`The node's log is not in ${dir}.`, 'Mount all its volumes.');
  const options = { dir, cluster, node, log: silentLogger, clockWall: () => clock.wall() };
  const { store, report } = await SegmentLogStore.open(options);
  await store.close();
  if (report.amnesia !== null) throw amnesiaError(dir, report.amnesia);
  let state = report.applied === null ? initialState() : stateFromJson(report.applied.json);
  for (const { instance, value } of report.tail) {
    if (instance !== state.appliedIndex + 1) break;
    ({ state } = apply(state, instance, decodeValue(value)));
  }
  return state.gtidSet;
}

/**
 * InnoDB is read-only, because a crash recovery without the binlog would roll back commits. It has another folder for
 * temporary tablespaces, because the agent would otherwise suspect writes (agent/host/datadir/start-seal.ts).
 */
async function gtidsOfData({ dataDir }: StoppedNode, install: Install): Promise<GtidSet> {
  using temporary = mkdtempDisposableSync(join(tmpdir(), 'phxsql-temporary-'));
  const args = [
    '--skip-log-bin',
    '--innodb-read-only',
    `--innodb-temp-tablespaces-dir=${temporary.path}`,
    ...initialiseArgs(readSettingsRecord(dataDir).started ?? {}),
  ];
  const { datadir } = nodePaths(dataDir);
  await using server = await OfflineServer.start({ install, datadir, args, clock }).catch((error: unknown) => {
    if (!(error instanceof PhxError) || error.code !== 'MYSQL_UNSUITABLE') throw error;
    throw refusal(`The node's MySQL may not have shut down cleanly: ${error.message}`, STOP_CLEANLY);
  });
  const [row] = await server.query('SELECT @@GLOBAL.gtid_executed AS gtids');
  return GtidSet.parse(String(row?.['gtids'] ?? ''));
}
