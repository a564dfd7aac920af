// A node and the commands signal only their own processes, whatever paths and pid files others have.

import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { systemClock } from '../../../base/system/system-clock.ts';
import { killCluster } from '../../../cli/local/cluster-stop.ts';
import { managerOf } from '../../../cli/local/manager.ts';
import { askNodeToStop } from '../../../cli/local/node-start.ts';
import { findMysqlds } from '../../../mysqld/host/mysqld-process.ts';
import { endAllOf } from '../../../observe/pids/end-all.ts';
import { NO_PIDS, readLivePids, writePids } from '../../../observe/pids/pids-file.ts';
import { identify, isAlive, MARK, type ProcessId, waitGone } from '../../../observe/pids/processes.ts';
import { Arena } from '../../unit/node/process/fake/events.ts';

let arena: Arena;
let dir: string;
beforeEach(() => {
  arena = new Arena();
  dir = join(arena.dir, 'data');
  mkdirSync(join(dir, 'run'), { recursive: true });
});
afterEach(() => arena[Symbol.asyncDispose]());

/** Starts a process, and waits for its first output. */
async function start([file = '', ...args]: readonly string[], mark?: string): Promise<ProcessId> {
  const child = spawn(file, args, { env: { ...process.env, [MARK]: mark }, stdio: ['pipe', 'pipe', 'inherit'] });
  onTestFinished(() => void child.kill('SIGKILL'));
  await once(child.stdout, 'data');
  return identify(child.pid!)!;
}

const waiter = (first = 'true'): string[] => ['sh', '-ec', `${first}; echo; read line`];
const optionFileIn = (nodeDir: string): string => join(nodeDir, 'run', 'my.cnf');
const lockHolder = (): Promise<ProcessId> =>
  start([process.execPath, join(import.meta.dirname, '../../unit/node/process/fake/lock-holder.ts'), dir]);

describe.skipIf(spawnSync('unshare', ['--mount', 'true']).status !== 0)(
  'in another mount namespace (needs root)',
  () => {
    /** Starts a marked component and an unmarked mysqld, each in a namespace with these mounts. */
    const nodeWith = (mounts: string, path: string): Promise<[ProcessId, ProcessId]> =>
      Promise.all([
        start(['unshare', '--mount', ...waiter(mounts)], path),
        start(['unshare', '--mount', ...waiter(mounts), 'mysqld', `--defaults-file=${optionFileIn(path)}`]),
      ]);

    it.each(['data', 'link'])('only the processes that share the directory are leftovers: %s', async (name) => {
      symlinkSync(dir, join(arena.dir, 'link'));
      const path = join(arena.dir, name);
      const inContainer = await nodeWith(`mount -t tmpfs none ${dir}; mkdir ${dir}/run`, path);
      // systemd mounts ReadWritePaths in this way.
      const underSystemd = await nodeWith(`mount --bind ${dir} ${dir}`, path);
      expect(await findMysqlds(optionFileIn(path))).toEqual([underSystemd[1].pid]);
      await endAllOf(path, 'node', systemClock);
      expect(inContainer.map(isAlive)).toEqual([true, true]);
      expect(underSystemd.map(isAlive)).toEqual([false, false]);
    });
  },
);

it('a node leaves alone another node whose directory lies inside its own', async () => {
  const all = await Promise.all(['.', 'node-2', 'other'].map((name) => start(waiter(), join(dir, name))));
  await endAllOf(dir, 'node', systemClock);
  expect(all.map(isAlive)).toEqual([false, true, true]);
  await endAllOf(dir, 'cluster', systemClock);
  expect(all.map(isAlive)).toEqual([false, false, true]);
});

it('leftovers are ended even if their directory was deleted', async () => {
  const leftover = await start(waiter(), dir);
  rmSync(dir, { recursive: true });
  await endAllOf(dir, 'node', systemClock);
  expect(isAlive(leftover)).toBe(false);
});

describe('a pid file', () => {
  function record(id: ProcessId): void {
    writePids(dir, { ...NO_PIDS, supervisor: id.pid, mysqld: id.pid });
    writeFileSync(join(dir, 'run', 'manager.json'), JSON.stringify(id));
  }

  async function expectNothingRunsIn(where: string, stranger: ProcessId): Promise<void> {
    expect(readLivePids(where)).toEqual(NO_PIDS);
    expect(askNodeToStop(where)).toBe(false);
    await killCluster(where, systemClock);
    expect(isAlive(stranger)).toBe(true);
  }

  it('does not count for a stranger with the same pid and start time, as after a reboot', async () => {
    const stranger = await start(waiter());
    record(stranger);
    await expectNothingRunsIn(dir, stranger);
  });

  it('does not count in a copy of a running directory', async () => {
    const holder = await lockHolder();
    record(holder);
    cpSync(dir, `${dir}-copy`, { recursive: true });
    await expectNothingRunsIn(`${dir}-copy`, holder);
    expect(managerOf(dir)).toEqual(holder);
  });

  it('still counts after somebody has deleted the lock', async () => {
    const holder = await lockHolder();
    record(holder);
    rmSync(join(dir, 'lock'), { recursive: true });
    expect(askNodeToStop(dir)).toBe(true);
    expect(await waitGone([holder], 10_000)).toEqual([]);
  });
});
