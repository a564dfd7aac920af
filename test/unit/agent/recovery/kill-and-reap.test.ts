import { expect, test } from 'vitest';
import { killAndReap } from '../../../../agent/recovery/kill-and-reap.ts';
import { silentLogger } from '../../../../base/ports.ts';
import type { MysqldProcesses } from '../../../../mysqld/mysqld-server.ts';
import { HandClock } from '../../../support/fakes/hand-clock.ts';

/** `ours`: found by its command line, and does not end. `holder`: has the lock of the data directory. */
async function giveUp(
  ours: readonly number[],
  holder: number,
): Promise<{ said: string; failed: string; killed: number[] }> {
  const clock = new HandClock();
  const killed: number[] = [];
  const processes = {
    current: () => null,
    find: async () => (killed.length === 0 ? ours : []),
    kill: (pid: number) => killed.push(pid),
    lockHolders: async () => [holder],
  } as unknown as MysqldProcesses;
  let said = '';
  let failed = '';
  const end = killAndReap({ processes, clock, log: silentLogger, say: (what) => (said = what) }).catch((error) => {
    failed = String(error);
  });
  while (failed === '') await clock.pass(100);
  await end;
  return { said, failed, killed };
}

test('12: a mysqld that somebody else started on the data directory is named and left alone', async () => {
  const { said, failed, killed } = await giveUp([], 77);
  expect(said).toMatch(/process 77 holds its data directory: stop it if somebody else started it/);
  expect(failed).toMatch(/77 still runs or holds its data directory/);
  expect(killed).toEqual([]);
});

test('a mysqld that does not exit after SIGKILL is reported as hanging on its disk', async () => {
  const { said, killed } = await giveUp([78], 78);
  expect(said).toBe('mysqld 78 was killed and has not ended yet: its host is overloaded, or it hangs on its disk');
  expect(killed).toEqual([78]);
});

test('a mysqld that needs a moment to end alarms nobody, as when a new member stops it to clone', async () => {
  const clock = new HandClock();
  const endsAt = clock.now() + 2_000;
  const processes = {
    current: () => (clock.now() < endsAt ? { pid: 78 } : null),
    find: async () => [],
    signal: () => {},
    lockHolders: async () => [],
  } as unknown as MysqldProcesses;
  const said = new Set<string>();
  const end = killAndReap({ processes, clock, log: silentLogger, say: (what) => said.add(what) });
  await clock.pass(3_000);
  await end;
  expect([...said]).toEqual(['waiting for mysqld to end']);
});
