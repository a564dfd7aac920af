// Tests where the first reads of a session run if its user logs in for each request.

import { createSecureContext } from 'node:tls';
import { describe, expect, it } from 'vitest';
import { DEFAULT_SPLIT_LIMITS } from '../../../../proxy/split/host.ts';
import { makeSelfSigned } from '../../../../proxy/split/login/port-keys.ts';
import {
  FirstReads,
  SHORT_PAUSE_MS,
  SHORT_READS_MAX,
  SHORT_READS_MS,
  SHORT_SESSIONS_MIN,
  ShortSessions,
} from '../../../../proxy/split/servers/short-sessions.ts';
import { who } from '../../../e2e/proxy/two-servers.ts';
import { HandClock } from '../../../support/fakes/hand-clock.ts';
import { DEFAULT_SPLIT_SETTINGS } from '../../../support/fakes/split-settings.ts';
import { createConnection } from '../../../support/mysql-client.ts';
import { TestWorker, until } from '../fakes.ts';
import { FakeMysqld } from './fake-mysqld.ts';

describe('the forecast for a session', () => {
  /** Returns a function that runs a session whose reads take these times, and returns the forecast at each read. */
  function afterShortSessions(clock = new HandClock()): (times: readonly number[], user?: string) => boolean[] {
    const sessions = new ShortSessions(clock);
    const run = (times: readonly number[], user = 'app'): boolean[] => {
      const reads = new FirstReads(sessions, user);
      const forecasts = times.map((ms) => {
        const staysShort = reads.begin();
        if (reads.isReading) reads.took(ms);
        return staysShort;
      });
      reads.end();
      return forecasts;
    };
    for (let i = 0; i < SHORT_SESSIONS_MIN; i += 1) expect(run([1])).toEqual([false]);
    return run;
  }

  it('is short after several short sessions of the same user, whatever those without reads do', () => {
    const run = afterShortSessions();
    run([]);
    expect([run([1, 1]), run([1], 'other')]).toEqual([[true, true], [false]]);
  });

  it('ends with too many reads, for the next session too', () => {
    const run = afterShortSessions();
    expect(run(Array(SHORT_READS_MAX + 2).fill(1))).toEqual([...Array(SHORT_READS_MAX).fill(true), false, false]);
    expect(run([1])).toEqual([false]);
  });

  it('ends with slow reads, for the next session too', () => {
    const run = afterShortSessions();
    expect(run([SHORT_READS_MS, 1, 1])).toEqual([true, true, false]);
    expect(run([1])).toEqual([false]);
  });

  it('ends with a pause between the logins', async () => {
    const clock = new HandClock();
    const run = afterShortSessions(clock);
    await clock.pass(SHORT_PAUSE_MS + 1);
    expect(run([1])).toEqual([false]);
  });
});

it('short sessions log in only at the master, unless a replica is on this host or a read asks for one', async () => {
  const context = createSecureContext(await makeSelfSigned('test', Date.now()));
  await using master = await FakeMysqld.start('master');
  await using replica = await FakeMysqld.start('slave', undefined, () => context);
  // No read takes any time by this clock.
  const clock = new HandClock();
  const split = { limits: DEFAULT_SPLIT_LIMITS, settings: DEFAULT_SPLIT_SETTINGS };
  await using proxy = await TestWorker.start({}, { split, clock });
  proxy.master(1, master.port, 1);
  const placeReplica = (host: string): void =>
    proxy.set({ replicas: [{ node: 2, host, port: replica.port, lagMs: 0, local: false }] });
  const session = async (...reads: readonly string[]): Promise<string[]> => {
    const connection = await createConnection({ host: '127.0.0.1', port: proxy.worker.ports.split, user: 'app' });
    const servers: string[] = [];
    for (const sql of reads) servers.push(await who(connection, sql));
    await connection.end();
    await until(() => proxy.worker.stats.split?.connections === 0, 'the end of the session');
    return servers;
  };
  const READ = 'SELECT name';
  placeReplica('0.0.0.0');
  for (let i = 0; i < SHORT_SESSIONS_MIN; i += 1) expect(await session(READ)).toEqual(['slave']);
  expect(await session(READ, READ)).toEqual(['master', 'master']);
  expect(replica.logins).toHaveLength(SHORT_SESSIONS_MIN);
  expect(await session(`/*phxsql:slave*/ ${READ}`, READ)).toEqual(['slave', 'slave']);
  placeReplica('127.0.0.1');
  expect(await session(READ)).toEqual(['slave']);
  placeReplica('0.0.0.0');
  const long = await session(...Array(SHORT_READS_MAX + 1).fill(READ));
  expect(long).toEqual([...Array(SHORT_READS_MAX).fill('master'), 'slave']);
  expect(await session(READ)).toEqual(['slave']);
});
