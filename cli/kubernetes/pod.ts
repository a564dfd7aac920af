// Runs the node of a pod. It decides first whether the node may create a cluster, restores one, or only joins.

import { existsSync, readFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { dirname, join } from 'node:path';
import { delay } from '../../base/async.ts';
import { reasonOf } from '../../base/errors.ts';
import { writeAtomically } from '../../base/system/durable-file.ts';
import { systemClock } from '../../base/system/system-clock.ts';
import { rpcAddress } from '../../base/topology.ts';
import { type NodeConfig, readNodeConfig } from '../../config/config.ts';
import { adoptedFileOf } from '../../mysqld/host/files/adopted-file.ts';
import { nodePaths } from '../../mysqld/host/files/node-paths.ts';
import { LogFollower } from '../../observe/log-follower.ts';
import { createBinlogsvrClient } from '../../proto/binlogsvr-client.ts';
import { clusterAt, viewsIn } from '../cluster-client.ts';
import { runNode } from '../commands/node/node.ts';
import { handleInterruption } from '../interruption.ts';
import { say } from '../output.ts';
import { CONFIG_FILE, DATA_DIR, type Part, podConfig } from './pod-config.ts';
import { FOUNDERS, nodeOfPod, parseRestore, type Release } from './release.ts';
import { setNodeAside } from './set-aside.ts';

/** The chart mounts the release's state here (state.ts). */
const STATE_DIR = '/state';
const ASK_MS = 3000;

export async function runPod(release: Release): Promise<void> {
  const node = nodeOfPod(release, hostname());
  const configure = (part: Part): NodeConfig => {
    writeAtomically(CONFIG_FILE, podConfig(release, node, part), 'fleeting');
    return readNodeConfig(CONFIG_FILE);
  };
  const state = (key: string): string => readFileSync(join(STATE_DIR, key), 'utf8');
  const creates = state('creates');
  let config = configure(creates === 'empty' && node <= FOUNDERS ? 'founder' : 'member');
  if (creates === 'restored' && node === 1) {
    if (!existsSync(nodePaths(DATA_DIR).datadir) && (await othersAreEmpty())) {
      configure('alone');
      await restoreFrom(state('restore'), release);
    }
    // A founder with restored data creates its cluster alone.
    config = configure(existsSync(adoptedFileOf(DATA_DIR)) ? 'founder' : 'member');
  }
  if (creates === '' && !existsSync(DATA_DIR)) {
    const renew = 'If all volumes are lost for good, uninstall the release and install it again from a backup.';
    say(`This volume is empty, so node ${node} waits to copy the data of the other nodes. ${renew}`);
  }
  const logs = await LogFollower.start(DATA_DIR, node, systemClock, (text) => process.stdout.write(text));
  let startsAfresh = false;
  void untilWantedBack(config).then(() => {
    startsAfresh = true;
    say(`Node ${node} was removed and is wanted again. It starts afresh.`);
    process.kill(process.pid, 'SIGTERM');
  });
  await runNode(CONFIG_FILE, async () => {
    await logs.close();
    if (startsAfresh) say(`The old data of node ${node} is now in ${setNodeAside(DATA_DIR)}.`);
  });
}

const OWN_CLUSTER = { dir: '', config: CONFIG_FILE, timeout: 0 };

/** Waits for the other founders' answers. If one of them has a log, the cluster exists and must not be restored again. */
async function othersAreEmpty(): Promise<boolean> {
  say('The restore begins when nodes 2 and 3 have confirmed that they have no data.');
  await using cluster = clusterAt(OWN_CLUSTER);
  for (; ; await delay(systemClock, 1000)) {
    const views = viewsIn((await cluster.ask(ASK_MS)).replies);
    if (views.some(({ baseline }) => baseline)) return false;
    if (views.length === FOUNDERS - 1) return true;
  }
}

async function restoreFrom(json: string, { hasBackupKey }: Release): Promise<void> {
  const { restore } = await import('../commands/backup/restore.ts');
  const given = Object.entries(parseRestore(json)).filter(([, value]) => value !== '');
  const key = hasBackupKey ? { keyFile: join(dirname(CONFIG_FILE), 'backup.key') } : {};
  using _ = handleInterruption('restore', false);
  await restore({ ...Object.fromEntries(given), ...key, config: CONFIG_FILE });
}

/**
 * Kubernetes keeps the volume of a pod that was scaled away, but a removed store can never return. This resolves when
 * the node has been removed although the log wants a cluster that includes it.
 */
async function untilWantedBack({ node, local, self, security }: NodeConfig): Promise<void> {
  await using own = createBinlogsvrClient(rpcAddress({ host: local, rpc: self.rpc }), security, node);
  for (;;) {
    await delay(systemClock, ASK_MS);
    const reply = await own.status(ASK_MS).catch(() => null);
    if (reply?.view.membership?.kind !== 'removed') continue;
    try {
      await using cluster = clusterAt(OWN_CLUSTER);
      const { master, wantedVoters = 0 } = await cluster.status(ASK_MS);
      // This node's own log ends at its removal, so only a cluster with a master has the present size.
      if (master !== null && wantedVoters >= node) return;
    } catch (error) {
      say(`Cannot ask the other nodes for the wanted size: ${reasonOf(error)}`);
    }
  }
}
