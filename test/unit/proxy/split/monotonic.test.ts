// Tests that a session never reads older data than it has read.

import type { RowDataPacket } from 'mysql2/promise';
import { describe, expect, it, onTestFinished } from 'vitest';
import { switchOff } from '../../../../base/rules.ts';
import { noFloor } from '../../../../proxy/split/consistency/read-floor.ts';
import { Watermark } from '../../../../proxy/split/consistency/watermark.ts';
import { DEFAULT_SPLIT_LIMITS, type SplitLimits } from '../../../../proxy/split/host.ts';
import { DEFAULT_SPLIT_SETTINGS } from '../../../support/fakes/split-settings.ts';
import { createConnection } from '../../../support/mysql-client.ts';
import { TestWorker, until } from '../fakes.ts';
import { FakeMysqld, LOG } from './fake-mysqld.ts';

const READ = 'SELECT name';
const MASTER_READ = '/*phxsql:master*/ SELECT name';
const LONG_MS = 60_000;

/**
 * Starts a master and two replicas that have executed the log this far, and a session that has read at the first
 * replica.
 */
async function session([master, replica, other]: readonly [number, number, number], limits: Partial<SplitLimits> = {}) {
  const state = { majority: true, frozen: false, barriers: 0 };
  const script = (): null | undefined => (state.frozen ? null : undefined);
  const servers = await Promise.all(
    ['master', 'slave', 'other'].map((name) => FakeMysqld.start(name, name === 'slave' ? script : undefined)),
  );
  const logEnd = async (): Promise<Watermark | null> => {
    state.barriers += 1;
    return state.majority ? Watermark.of(`${LOG}:${Math.max(master, replica, other)}`) : null;
  };
  const [first, second, third] = servers as [FakeMysqld, FakeMysqld, FakeMysqld];
  first.executed = master;
  second.executed = replica;
  third.executed = other;
  const split = {
    limits: { ...DEFAULT_SPLIT_LIMITS, replicaWaitMs: LONG_MS, masterWaitMs: LONG_MS, ...limits },
    settings: DEFAULT_SPLIT_SETTINGS,
    floor: { ...noFloor(), logEnd },
  };
  const proxy = await TestWorker.start({}, { split });
  proxy.master(1, first.port, 1);
  proxy.replicas({ node: 2, port: second.port });
  const port = proxy.worker.ports.split;
  const connection = await createConnection({ host: '127.0.0.1', port, user: 'app', password: 'pw' });
  const who = async (sql: string): Promise<string> => {
    const [rows] = await connection.query<RowDataPacket[]>(sql);
    return String(rows[0]?.['name']);
  };
  expect(await who(READ)).toBe('slave');
  return {
    master: first,
    replica: second,
    other: third,
    proxy,
    state,
    who,
    async [Symbol.asyncDispose]() {
      connection.destroy();
      await proxy[Symbol.asyncDispose]();
      await Promise.all(servers.map((each) => each[Symbol.asyncDispose]()));
    },
  };
}

/** The server was asked for the session's newest transaction, or already for the rows. */
const asked = async (server: FakeMysqld, sql: string): Promise<readonly string[]> => {
  const relevant = (): string[] => server.statements.filter((each) => each === sql || each.includes('WAIT_FOR'));
  await until(() => relevant().length > 0, 'a statement to be there');
  // A wait at a replica is repeated in short slices.
  return [...new Set(relevant())];
};

describe('a session never sees less than it has seen', () => {
  it('the master waits until it has committed what a replica has shown', async () => {
    await using at = await session([4, 5, 5]);
    const answer = at.who(MASTER_READ);
    expect(await asked(at.master, MASTER_READ)).toEqual([
      expect.stringMatching(/WAIT_FOR_EXECUTED_GTID_SET\(_utf8mb4'.*:5'/),
    ]);
    at.master.executed = 5;
    expect(await answer).toBe('master');
    expect(at.state.barriers).toBe(0);
  });

  it('without the rule, the master does not wait', async () => {
    onTestFinished(switchOff('unlisted-reads-are-looked-up'));
    await using at = await session([4, 5, 5]);
    expect(await at.who(MASTER_READ)).toBe('master');
  });

  it('the master waits for the end of the log if the replica cannot report its position', async () => {
    await using at = await session([4, 5, 6], { backendConnectMs: 300 });
    at.state.frozen = true;
    const answer = at.who(MASTER_READ);
    expect(await asked(at.master, MASTER_READ)).toEqual([
      expect.stringMatching(/WAIT_FOR_EXECUTED_GTID_SET\(_utf8mb4'.*:6'/),
    ]);
    at.master.executed = 6;
    expect(await answer).toBe('master');
  });

  it('a read gets an error while no majority reports the end of the log either', async () => {
    await using at = await session([5, 5, 5]);
    at.state.majority = false;
    at.proxy.replicas({ node: 3, port: at.other.port });
    await expect(at.who(READ)).rejects.toThrow(/no majority/);
    at.state.majority = true;
    expect(await at.who(READ)).toBe('other');
  });

  it('a read gets an error instead of older rows if the master never commits the transaction', async () => {
    await using at = await session([4, 5, 5], { masterWaitMs: 50 });
    await expect(at.who(MASTER_READ)).rejects.toThrow(/did not commit within 50 ms the transactions that may/);
    expect(at.master.statements).not.toContain(MASTER_READ);
  });

  it('another replica waits until it has caught up with the previous one', async () => {
    await using at = await session([5, 5, 4]);
    at.proxy.replicas({ node: 3, port: at.other.port });
    const answer = at.who(READ);
    expect(await asked(at.other, READ)).toEqual([expect.stringMatching(/WAIT_FOR_EXECUTED_GTID_SET\(_utf8mb4'.*:5'/)]);
    at.other.executed = 5;
    expect(await answer).toBe('other');
  });

  it('the master answers if the other replica stays behind', async () => {
    await using at = await session([5, 5, 4], { replicaWaitMs: 50 });
    at.proxy.replicas({ node: 3, port: at.other.port });
    expect(await at.who(READ)).toBe('master');
    expect(at.other.statements).not.toContain(READ);
  });
});
