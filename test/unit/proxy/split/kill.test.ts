// Tests KILL on the statement-aware port with fake servers.

import type { Connection } from 'mysql2/promise';
import { describe, expect, it } from 'vitest';
import { u32le } from '../../../../mysql/lenenc.ts';
import { COMMAND } from '../../../../mysql/protocol/command.ts';
import { DEFAULT_SPLIT_LIMITS } from '../../../../proxy/split/host.ts';
import { RawSession } from '../../../e2e/proxy/raw-session.ts';
import { DEFAULT_SPLIT_SETTINGS } from '../../../support/fakes/split-settings.ts';
import { createConnection } from '../../../support/mysql-client.ts';
import { TestWorker } from '../fakes.ts';
import { FakeMysqld, FIRST_ID } from './fake-mysqld.ts';

const app = { user: 'app', password: 'pw' };
const start = (): Promise<TestWorker> =>
  TestWorker.start({}, { split: { limits: DEFAULT_SPLIT_LIMITS, settings: DEFAULT_SPLIT_SETTINGS } });
const dial = (proxy: TestWorker): Promise<Connection> =>
  createConnection({ host: '127.0.0.1', port: proxy.worker.ports.split, ...app });
const kills = (server: FakeMysqld): string[] => server.statements.filter((sql) => /kill/i.test(sql));

describe('KILL with the connection id from the greeting', () => {
  it('hits that client’s session on the current master, and never another', async () => {
    await using first = await FakeMysqld.start('first');
    await using second = await FakeMysqld.start('second');
    await using proxy = await start();
    proxy.master(1, first.port, 1);
    const [one, other, killer] = [await dial(proxy), await dial(proxy), await dial(proxy)];
    await killer.query(`KILL QUERY ${one.threadId}`);
    expect(kills(first)).toEqual([`KILL QUERY ${FIRST_ID}`]);
    proxy.master(2, second.port, 2);
    // The other one is the first to come: it has the number there that this one had before.
    for (const connection of [other, one]) await connection.query('INSERT INTO t VALUES (1)');
    await killer.query(`kill ${one.threadId};`);
    expect(kills(second)).toEqual([`KILL CONNECTION ${FIRST_ID + 1}`]);
    for (const connection of [one, other, killer]) connection.destroy();
  });

  it('gives error 1094 and hits nobody if the session is gone', async () => {
    await using first = await FakeMysqld.start('first');
    await using second = await FakeMysqld.start('second');
    await using proxy = await start();
    proxy.master(1, first.port, 1);
    const gone = await dial(proxy);
    await gone.end();
    proxy.master(2, second.port, 2);
    const killer = await dial(proxy);
    await expect(killer.query(`KILL ${gone.threadId}`)).rejects.toMatchObject({ errno: 1094 });
    using raw = await RawSession.open(proxy.worker.ports.split, app);
    const [answer] = await raw.ask(Buffer.concat([Buffer.from([COMMAND.PROCESS_KILL]), u32le(gone.threadId)]), 1);
    expect(answer?.readUInt16LE(1)).toBe(1094);
    expect(kills(second)).toEqual([]);
    killer.destroy();
  });

  it('goes unchanged to the server if the id comes from the process list', async () => {
    await using first = await FakeMysqld.start('first');
    await using proxy = await start();
    proxy.master(1, first.port, 1);
    const killer = await dial(proxy);
    await killer.query('KILL QUERY 7');
    expect(kills(first)).toEqual(['KILL QUERY 7']);
    killer.destroy();
  });
});
