// Tests reads with consistency = "global".

import type { RowDataPacket } from 'mysql2/promise';
import { describe, expect, it, onTestFinished } from 'vitest';
import { systemClock } from '../../../../../base/system/system-clock.ts';
import { LogPosition } from '../../../../../proxy/split/consistency/log-position.ts';
import { readFloorFor } from '../../../../../proxy/split/consistency/read-floor.ts';
import { DEFAULT_SPLIT_LIMITS } from '../../../../../proxy/split/host.ts';
import { DEFAULT_SPLIT_SETTINGS } from '../../../../support/fakes/split-settings.ts';
import { createConnection } from '../../../../support/mysql-client.ts';
import { TestWorker, until } from '../../fakes.ts';
import { FakeMysqld } from '../fake-mysqld.ts';

const LOG_UUID = '00000000-0000-0000-0000-000000000001';
const LONG_MS = 60_000;

/** Both servers have executed the log up to 4. It ends at `logEnd`, or no majority answers if that is null. */
async function start(logEnd: number | null, reads = DEFAULT_SPLIT_SETTINGS.reads) {
  const [master, replica] = await Promise.all([FakeMysqld.start('master'), FakeMysqld.start('replica')]);
  master.executed = 4;
  replica.executed = 4;
  const position: LogPosition = new LogPosition(systemClock, (ticket) =>
    position.answered(ticket, logEnd === null ? null : `${LOG_UUID}:1-${logEnd}`),
  );
  const limits = { ...DEFAULT_SPLIT_LIMITS, replicaWaitMs: LONG_MS, masterWaitMs: LONG_MS };
  const floor = readFloorFor('global', position, null);
  const proxy = await TestWorker.start(
    {},
    { split: { limits, settings: { ...DEFAULT_SPLIT_SETTINGS, reads }, floor } },
  );
  proxy.master(1, master.port, 1);
  proxy.replicas({ node: 2, port: replica.port });
  const port = proxy.worker.ports.split;
  const connection = await createConnection({ host: '127.0.0.1', port, user: 'app', password: 'pw' });
  onTestFinished(async () => {
    connection.destroy();
    for (const each of [proxy, master, replica]) await each[Symbol.asyncDispose]();
  });
  const who = async (sql: string): Promise<unknown> => (await connection.query<RowDataPacket[]>(sql))[0][0]?.['name'];
  return { master, replica, who };
}

describe('consistency = "global"', () => {
  it.each([
    ['replica', 'SELECT name'],
    ['master', '/*phxsql:master*/ SELECT name'],
  ] as const)('makes a read at the %s wait for the end of the log', async (name, sql) => {
    const { who, [name]: server } = await start(5);
    const answer = who(sql);
    await until(() => server.statements.some((each) => each.includes(`${LOG_UUID}:5`)), 'the wait');
    expect(server.statements).not.toContain(sql);
    server.executed = 5;
    expect(await answer).toBe(name);
  });

  it('refuses a read if no majority answers', async () => {
    const { who } = await start(null);
    await expect(who('SELECT name')).rejects.toMatchObject({
      errno: 1053,
      message: expect.stringMatching(/no majority/),
    });
  });
});

describe('reads = "master"', () => {
  it('asks no majority for a read', async () => {
    const { who } = await start(null, () => 'master');
    expect(await who('SELECT name')).toBe('master');
  });

  it('sends a read with the hint to a replica, once that has reached the end of the log', async () => {
    const { who, master, replica } = await start(5, () => 'master');
    expect(await who('SELECT name')).toBe('master');
    const answer = who('/*phxsql:slave*/ SELECT name');
    await until(() => replica.statements.some((each) => each.includes(`${LOG_UUID}:5`)), 'the wait');
    master.executed = 5;
    replica.executed = 5;
    expect([await answer, await who('SELECT name')]).toEqual(['replica', 'master']);
  });

  it('can be changed while a session is open', async () => {
    let reads: 'master' | 'replicas' = 'master';
    const { who } = await start(4, () => reads);
    const servers = [];
    for (reads of ['master', 'replicas', 'master'] as const) servers.push(await who('SELECT name'));
    expect(servers).toEqual(['master', 'replica', 'master']);
  });
});
