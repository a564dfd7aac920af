import { expect, test } from 'vitest';
import { stopMysqld } from '../../../../agent/roles/shutdown.ts';
import type { AgentContext } from '../../../../agent/shared/context.ts';
import { silentLogger } from '../../../../base/ports.ts';
import { HandClock } from '../../../support/fakes/hand-clock.ts';

/** Stops a replica on which the CLONE of a backup connects for `connectMs`. Returns what mysqld got, and when. */
async function stop(connectMs: number, endsOnKill: boolean): Promise<readonly (readonly [string, number])[]> {
  const clock = new HandClock();
  const began = clock.now();
  const got = new Map<string, number>();
  const note = (what: string): unknown => got.getOrInsert(what, Math.floor((clock.now() - began) / 1000));
  const answer = (sql: string): readonly object[] => {
    if (sql.startsWith('KILL')) note(sql);
    if (!sql.includes('CLONE') || (endsOnKill && got.has('KILL 9'))) return [];
    return [{ id: 9, connects: Number(clock.now() - began < connectMs) }];
  };
  const nothing = async (): Promise<void> => {};
  const stopped = stopMysqld(
    {
      clock,
      log: silentLogger,
      options: { self: { id: 1 } },
      views: { view: null },
      role: () => 'replica',
      stopping: () => false,
      say: nothing,
      expose: nothing,
      admin: { work: async (statements: readonly string[]) => statements.map(answer) },
      watch: {
        pid: 5,
        probeWithoutChannel: async () => ({ superReadOnly: true, semiSync: { on: true, waiting: 0 } }),
        condemn: nothing,
        end: nothing,
      },
      server: {
        forgetOpened: nothing,
        processes: {
          current: () => (got.has('SIGTERM') || got.has('SIGKILL') ? null : { pid: 5 }),
          signal: (_: number, signal: string) => note(signal),
          find: async () => [],
          lockHolders: async () => [],
        },
      },
    } as unknown as AgentContext,
    0,
  );
  await clock.pass(90_000);
  await stopped;
  return [...got];
}

test('a shutdown begins only when the CLONE of a backup has connected and was ended', async () => {
  expect(await stop(3_000, true)).toEqual([
    ['KILL 9', 3],
    ['SIGTERM', 3],
  ]);
});

test('a mysqld whose CLONE does not end is killed, because its shutdown could hang', async () => {
  expect(await stop(0, false)).toEqual([
    ['KILL 9', 0],
    ['SIGKILL', 60],
  ]);
});
