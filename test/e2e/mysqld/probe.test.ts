import { createConnection } from 'mysql2/promise';
import { expect, onTestFinished, test } from 'vitest';
import { SqlMysqldAdmin } from '../../../agent/host/sql-admin.ts';
import { attach } from '../../../agent/recovery/recovery.ts';
import { INTERNAL_ACCOUNTS } from '../../../base/accounts.ts';
import { silentLogger } from '../../../base/ports.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { startTestMysqld, TEST_AGENT_PASSWORD } from '../../support/mysqld.ts';
import { eventually } from '../../support/wait.ts';

test('a master answers its probe while CREATE USER waits for its ack and nobody can log in (docs/SCHEDULES.md 13)', async () => {
  await using server = await startTestMysqld();
  const login = { socket: server.socket, user: INTERNAL_ACCOUNTS.agent, password: TEST_AGENT_PASSWORD };
  const admin = new SqlMysqldAdmin(login, systemClock, silentLogger);
  onTestFinished(() => admin.reset());
  await admin.connect();
  expect(await admin.probe()).toMatchObject({ superReadOnly: true, prepared: [] });

  const client = await createConnection(server.connectionOptions());
  client.on('error', () => {});
  await client.query('SET GLOBAL super_read_only = OFF');
  client.query('CREATE USER waits').catch(() => {}); // ends with the server
  await eventually('a probe that shows it', 10_000, async () => (await admin.probe()).semiSync.waiting === 1);
  expect(await admin.canLogIn(300)).toBe(false);
  expect(await admin.probe()).toMatchObject({ superReadOnly: false, semiSync: { waiting: 1 } });
});

test('a replica is attached while a probe reads its replication channel', async () => {
  await using server = await startTestMysqld();
  const login = { socket: server.socket, user: INTERNAL_ACCOUNTS.agent, password: TEST_AGENT_PASSWORD };
  const admin = new SqlMysqldAdmin(login, systemClock, silentLogger);
  onTestFinished(() => admin.reset());
  await admin.connect();
  // The channel only has to exist, so it points at the server's own port.
  const options = { self: { dump: server.port }, security: { clusterSecret: 'a secret' } };
  const context = { admin, options, watch: { probe: null, probeNow: async () => null } };

  const [before] = await Promise.all([admin.channel(), attach(context as never)]);
  expect(before).toBeNull();
  expect(await admin.channel()).toMatchObject({ applier: true });
});
