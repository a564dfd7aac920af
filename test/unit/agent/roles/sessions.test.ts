// Closes a mysqld whose sessions and writers are drawn at random. No client may be left when the epoch ends (I5).

import { expect, test, vi } from 'vitest';
import { awaitRollbacks, closeAsPlanned } from '../../../../agent/roles/rollbacks.ts';
import type { AgentContext } from '../../../../agent/shared/context.ts';
import { silentLogger } from '../../../../base/ports.ts';
import { Prng } from '../../../../base/prng.ts';

const sqlError = (errno: number, message: string) => Object.assign(new Error(message), { errno, sqlState: 'HY000' });
const STRANGER = 9999;

class Mysqld {
  readonly open = new Set<number>();
  /** The holders of the locks that super_read_only waits for. */
  writers: { kind: string; id: number }[] = [];
  waiting = 0;
  readOnly = false;
  readonly context: AgentContext;

  /** `beforeKill` can end sessions, or throw as a statement does that times out. */
  constructor(beforeKill: () => void = () => {}) {
    const run = (sql: string): readonly object[] => {
      if (sql.startsWith('KILL')) {
        beforeKill();
        if (!this.open.delete(Number(sql.slice(5)))) throw sqlError(1094, `Unknown thread id: ${sql.slice(5)}`);
      } else if (sql.endsWith('super_read_only = ON')) {
        if (this.writers.length > 0) throw sqlError(1205, 'Lock wait timeout exceeded');
        this.readOnly = true;
      } else if (sql.includes('INTENTION_EXCLUSIVE')) return this.writers;
      return sql.includes('PROCESSLIST_USER NOT IN') ? [...this.open].map((id) => ({ id })) : [];
    };
    this.context = {
      log: silentLogger,
      say: () => {},
      admin: { work: async (statements: readonly string[]) => statements.map(run) },
      watch: { probeWithoutChannel: async () => ({ semiSync: { waiting: this.waiting } }) },
    } as unknown as AgentContext;
  }

  close(): Promise<string> {
    return closeAsPlanned(this.context, 1000).catch(() => 'refused');
  }
}

test('every session is ended, although some end by themselves and some statements time out', async () => {
  const outcomes = new Set<string>();
  for (let seed = 1; seed <= 200; seed += 1) {
    const random = new Prng(seed);
    const mysqld = new Mysqld(() => {
      if (random.chance(1, 30)) mysqld.open.delete(1 + random.below(450));
      if (random.chance(1, 100)) throw new Error('timed out');
    });
    for (let id = random.pick([0, 1, 5, 200, 450]); id > 0; id -= 1) mysqld.open.add(id);
    const outcome = await mysqld.close();
    outcomes.add(outcome);
    if (outcome !== 'refused') expect([mysqld.open.size, mysqld.readOnly], `seed ${seed}`).toEqual([0, true]);
  }
  expect([...outcomes].sort()).toEqual(['read-only', 'refused']);
});

test('the epoch may end before mysqld is read-only only if killed statements are all that is in the way', async () => {
  const WRITERS = ['GLOBAL', 'COMMIT'].flatMap((kind) => [1, STRANGER].map((id) => ({ kind, id })));
  const outcomes = [];
  for (let chosen = 1; chosen < 2 ** WRITERS.length; chosen += 1) {
    for (const waiting of [0, 1]) {
      const mysqld = Object.assign(new Mysqld(), { waiting, writers: WRITERS.filter((_, i) => chosen & (1 << i)) });
      mysqld.open.add(1);
      const outcome = await mysqld.close();
      if (outcome !== 'refused') outcomes.push([outcome, mysqld.writers, waiting]);
    }
  }
  expect(outcomes).toEqual([['rolling back', [{ kind: 'GLOBAL', id: 1 }], 0]]);
});

test.each([
  ['the rollback ends', { writers: [] }, null, true],
  ['a commit waits', { writers: [], waiting: 1 }, null, false],
  ['the node is needed', { writers: [] }, 'there is no master', false],
])('the wait for a rollback makes mysqld read-only or fails, when %s', async (_, change, objection, succeeds) => {
  const mysqld = Object.assign(new Mysqld(), { writers: [{ kind: 'GLOBAL', id: 1 }] });
  let polls = 0;
  const progress = {
    until: async (_: string, isDone: () => Promise<boolean>) => {
      while (!(await isDone())) if (++polls === 3) Object.assign(mysqld, change);
    },
  };
  const ended = awaitRollbacks(mysqld.context, progress as never, () => (polls < 3 ? null : objection));
  expect([await ended.then(() => true).catch(() => false), mysqld.readOnly, polls]).toEqual([succeeds, succeeds, 3]);
});

test('sessions are ended in groups of a limited size', async () => {
  const mysqld = new Mysqld();
  for (let id = 1; id <= 450; id += 1) mysqld.open.add(id);
  using work = vi.spyOn(mysqld.context.admin, 'work');
  expect([await mysqld.close(), mysqld.open.size]).toEqual(['read-only', 0]);
  expect(Math.max(...work.mock.calls.map(([statements]) => statements.length))).toBe(200);
});
