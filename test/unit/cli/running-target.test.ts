import { type ChildProcess, spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { afterEach, expect, it } from 'vitest';
import type { NodeId } from '../../../base/brands.ts';
import type { NodePids } from '../../../base/messages/ipc.ts';
import { RunningTarget } from '../../../cli/running-target.ts';
import { NO_PIDS } from '../../../observe/pids/pids-file.ts';
import { eventually } from '../../support/wait.ts';

const processes: ChildProcess[] = [];
afterEach(() => {
  for (const child of processes.splice(0)) child.kill('SIGKILL');
});

/** Two nodes of two processes each. */
class TwoNodes extends RunningTarget {
  readonly #nodes = [1, 2].map((): NodePids => {
    const [mysqld, agent] = [0, 0].map(() => {
      const child = spawn('sleep', ['600'], { stdio: 'ignore' });
      processes.push(child);
      return child.pid!;
    });
    return { ...NO_PIDS, mysqld: mysqld!, agent: agent! };
  });

  constructor() {
    const nodeDirs = new Map([1, 2].map((node) => [node as NodeId, '']));
    const source = { cluster: '', nodes: [], security: { secret: '' }, nodeDirs };
    super('fake', source as never, { user: '', password: '' }, null);
  }

  protected override localPids(node: number): NodePids {
    return this.#nodes[node - 1] ?? NO_PIDS;
  }

  /** Of mysqld and agent of both nodes, whether it stands still. */
  async still(expected: readonly boolean[]): Promise<void> {
    const pids = this.#nodes.flatMap(({ mysqld, agent }) => [mysqld, agent]);
    await eventually(`stopped: ${expected.join()}`, () => {
      const now = pids.map((pid) => readFileSync(`/proc/${pid}/stat`, 'utf8').split(' ')[2] === 'T');
      if (now.join() === expected.join()) return true;
      throw new Error(now.join());
    });
  }
}

it('a process that two faults have frozen resumes only when both have ended', async () => {
  await using target = new TwoNodes();
  const { signal, freeze, thaw } = target.means;
  await signal?.(1, 'mysqld', 'SIGSTOP');
  await signal?.(2, 'agent', 'SIGSTOP');
  await freeze?.(1);
  await target.still([true, true, false, true]);
  await signal?.(1, 'mysqld', 'SIGCONT');
  await signal?.(2, 'agent', 'SIGCONT');
  await target.still([true, true, false, false]);
  await signal?.(2, 'mysqld', 'SIGSTOP');
  await thaw?.(1);
  await target.still([false, false, true, false]);
  await target.heal();
  await target.still([false, false, false, false]);
});

it('the pids that a node on another machine reports get no signal here', async () => {
  const stranger = spawn('sleep', ['600'], { stdio: 'ignore' });
  processes.push(stranger);
  const source = { cluster: '', nodes: [], security: { secret: '' }, nodeDirs: new Map([[1, '/nonexistent']]) };
  await using target = new RunningTarget('remote', source as never, { user: '', password: '' }, null);
  target.pids = async () => ({ ...NO_PIDS, mysqld: stranger.pid! });
  expect(await target.means.signal?.(1, 'mysqld', 'SIGKILL')).toBe(false);
});
