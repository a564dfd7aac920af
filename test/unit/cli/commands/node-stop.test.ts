import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command } from 'commander';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { nodeId } from '../../../../base/brands.ts';
import { startStopped, stopNode } from '../../../../cli/commands/node/node-stop.ts';
import { recordGivenFlags } from '../../../../cli/ignored-flags.ts';
import { ensureNodes, planCluster, writeCluster, writeSecrets } from '../../../../cli/local/cluster-dir.ts';
import { DirLock } from '../../../../node/process/dir-lock.ts';
import { identify } from '../../../../observe/pids/processes.ts';
import type { Reply } from '../../../../observe/status/reply.ts';
import { fakeCluster } from '../../../support/fakes/fake-cluster.ts';
import { failedCall, master, nodes, up } from '../../../support/fakes/status-replies.ts';

const STOPPED = failedCall(
  'status at 127.0.0.1:1: No connection established. Last error: Error: connect ECONNREFUSED 127.0.0.1:1',
);
const WAITS = up(2, { quorum: false }, { role: 'recovering', servingReads: false, reason: 'waits for a majority' });

let dir = '';
let lock: DirLock;
let said: string[] = [];

/** This process stands in for the manager of the directory. */
beforeEach(async () => {
  dir = mkdtempSync(join(tmpdir(), 'phxsql-node-stop-'));
  lock = await DirLock.take(dir, () => null);
  writeSecrets(dir, 'password');
  writeCluster(dir, planCluster(3, 0));
  ensureNodes(dir, planCluster(3, 0));
  mkdirSync(join(dir, 'run'), { recursive: true });
  writeFileSync(join(dir, 'run', 'manager.json'), JSON.stringify(identify(process.pid)));
  said = [];
  vi.spyOn(process.stderr, 'write').mockImplementation((text) => said.push(String(text).trim()) > 0);
});
afterEach(async () => {
  await lock.release();
  vi.restoreAllMocks();
  rmSync(dir, { recursive: true });
});

const clusterOf = (...replies: readonly Reply[]) =>
  fakeCluster(
    () => replies,
    () => ({ setOperation: async () => ({ result: 'done', holder: null }) }),
    undefined,
    { nodeDirs: new Map([[nodeId(2), join(dir, 'node-2')]]) },
  );

it('node start returns while too few voters run, so that the next one can be started', async () => {
  expect(await startStopped(clusterOf(STOPPED, WAITS, STOPPED), 2, { dir, timeout: 5 })).toBe(0);
  expect(said).toEqual(['node 2 runs, but cannot serve until more voters are started']);
  await expect(startStopped(clusterOf(STOPPED, WAITS, up(3)), 2, { dir, timeout: 5 })).rejects.toThrow('not healthy');
  await expect(startStopped(clusterOf(STOPPED, STOPPED, STOPPED), 2, { dir, timeout: 5 })).rejects.toThrow('is down');
});

it('node stop says at once what it waits for, and what a short timeout does not cover', async () => {
  const program = new Command().option('--timeout <seconds>');
  recordGivenFlags(program);
  program.parse(['--timeout', '5'], { from: 'user' });
  const members = nodes.map((address) => ({ ...address, node: address.id, kind: 'voter' }) as never);
  const recovers = up(3, {}, { role: 'recovering', servingReads: false, reason: 'starts mysqld' });
  const cluster = clusterOf(master(), up(2, {}, {}, { members, configVersion: 1 }), recovers);
  await expect(stopNode(cluster, 2, { dir, timeout: 5 })).rejects.toThrow('Cannot stop node 2');
  expect(said).toEqual([
    'warning: --timeout has no effect below 45 s on the stop itself, which may take that long.',
    'Waiting up to 5.0 s, because node 3 is recovering: starts mysqld.',
  ]);
});
