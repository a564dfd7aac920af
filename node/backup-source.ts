// Turns a node's configuration and the cluster's status into the plain values that a backup needs.

import type { BackupSource } from '../backup/create/clone.ts';
import { awaitProof, chooseBackupDonor, type DonorCandidate } from '../backup/create/donor.ts';
import { ownSuspicion } from '../base/check/trust.ts';
import { systemClock } from '../base/system/system-clock.ts';
import type { NodeConfig } from '../config/config.ts';
import { readMysqlInstall } from '../config/node-dir.ts';
import { type Collected, StatusCollector, type StatusSource } from '../observe/status/status-collector.ts';

const ASK_MS = 10_000;

/** Chooses the donor for a backup that runs on this node. @throws PhxError UNAVAILABLE if the node does not serve */
export async function backupSourceOf(config: NodeConfig): Promise<BackupSource> {
  const { cluster, nodes, self, local, dataDir, security } = config;
  const candidates = await askDonorCandidates({ cluster, nodes, security, nodeDirs: new Map(), self: self.id });
  const donor = chooseBackupDonor(candidates, self.id);
  return { cluster, self, local, dataDir, security, install: readMysqlInstall(config), donor };
}

/** It may wait a few seconds for the proof of a replica. */
export async function askDonorCandidates(source: StatusSource): Promise<readonly DonorCandidate[]> {
  const collector = new StatusCollector(source, systemClock);
  try {
    return await awaitProof(async () => candidatesOf(await collector.ask(ASK_MS)), systemClock, source.self);
  } finally {
    await collector.close();
  }
}

function candidatesOf({ nodes, replies }: Collected): readonly DonorCandidate[] {
  return nodes.map(({ id: node, host, mysql: port }) => {
    const reply = replies.get(node) ?? { error: 'it was not asked' };
    if ('error' in reply) return { node, host, port, answer: null, error: reply.error };
    const { view, executedIndex } = reply.status;
    const agent = view.agentAlive ? view.agent : null;
    const maintenance = view.membership?.maintenance === true;
    const answer = { agent, logSet: view.gtidSet, executedIndex, maintenance };
    const data = { isUnproved: view.trust?.unproved.includes(node), cloneId: view.faults?.cloneId };
    return {
      node,
      host,
      port,
      answer,
      error: '',
      suspicion: ownSuspicion(view),
      isStale: Boolean(view.staleness),
      ...data,
    };
  });
}
