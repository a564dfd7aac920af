// Tries to promote a standby whose source gets its transactions from a primary, as a replica and in Group Replication.

import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { TestCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/wait.ts';
import { Application } from './application.ts';
import { GTIDS, initStandby, MOVER_PASSWORD, StockSource, statusOf, untilItHas } from './site.ts';

const home = mkdtempSync(join(tmpdir(), 'phx-e2e-replica-source-'));
const LOGIN = `SOURCE_USER = 'mover', SOURCE_PASSWORD = ${JSON.stringify(MOVER_PASSWORD)}`;
let primary: StockSource;
let source: StockSource;
let standby: TestCluster;
let rows = 0;

const insert = (): Promise<unknown> => primary.server.query(`INSERT INTO shop.orders VALUES (-1, ${++rows})`);
const refusal = (...flags: string[]): Promise<string> => standby.refused('promote', '--timeout', '3', ...flags);
const caughtUp = async (): Promise<void> => untilItHas(standby, await primary.executed());

function freeze({ server }: StockSource): Disposable {
  const pid = Number(readFileSync(`${server.socket}.pid`, 'utf8'));
  process.kill(pid, 'SIGSTOP');
  return { [Symbol.dispose]: () => void process.kill(pid, 'SIGCONT') };
}

beforeAll(async () => {
  [primary, source] = await Promise.all([StockSource.make(join(home, 'a')), StockSource.make(join(home, 'b'))]);
  const settings = [...GTIDS, '--report-host=127.0.0.1', '--replica-net-timeout=12'];
  await Promise.all([primary, source].map((each, i) => each.start([...settings, `--server-id=${701 + i}`])));
  await primary.populate();
  await primary.allowFollowing();
  await source.server.query(
    "INSTALL PLUGIN clone SONAME 'mysql_clone.so'",
    `CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1', SOURCE_PORT = ${primary.port}, ${LOGIN},
       SOURCE_AUTO_POSITION = 1, SOURCE_SSL = 1, SOURCE_CONNECT_RETRY = 1, SOURCE_HEARTBEAT_PERIOD = 0.2`,
    'START REPLICA',
    'SET GLOBAL super_read_only = ON',
    `DO WAIT_FOR_EXECUTED_GTID_SET('${await primary.executed()}', 60)`,
  );
  standby = await initStandby(join(home, 'standby'), source.url, source.passwordFile);
  await standby.resume();
  await caughtUp();
});

afterAll(async () => {
  await Promise.all([standby?.destroy(), primary?.server.kill(), source?.server.kill()]);
  rmSync(home, { recursive: true, force: true });
});

test.each([
  ['SQL_THREAD', 'its applier is stopped'],
  ['IO_THREAD', 'its receiver is not connected'],
])('promote refuses a replica whose %s is stopped', async (thread, why) => {
  await source.server.query(`STOP REPLICA ${thread}`);
  await insert();
  const refusals = await Promise.all([refusal(), refusal('--stop-source-writes'), refusal('--when-read-only')]);
  for (const each of refusals) expect(each).toContain(why);
  await source.server.query('START REPLICA');
  await caughtUp();
});

test('promote refuses a replica whose applier lags', async () => {
  const delayBy = (seconds: number): Promise<unknown> =>
    source.server.query(
      'STOP REPLICA SQL_THREAD',
      `CHANGE REPLICATION SOURCE TO SOURCE_DELAY = ${seconds}`,
      'START REPLICA',
    );
  await delayBy(3600);
  await insert();
  expect(await refusal()).toContain('the source has yet to apply 1 transaction from its primary');
  await delayBy(0);
  await caughtUp();
});

test('promote refuses a replica that has not noticed yet that its primary is silent', async () => {
  using _frozen = freeze(primary);
  expect(await refusal()).toContain('its receiver is not connected');
});

test('the lag of a standby grows while its source is silent', async () => {
  const { http } = await standby.master();
  const metric = async (name: string): Promise<number> => {
    const text = await (await fetch(`http://${http.host}:${http.port}/metrics`)).text();
    return Number(new RegExp(`^phxsql_standby_${name} (.*)$`, 'm').exec(text)?.[1]);
  };
  {
    using _frozen = freeze(source);
    await eventually('the silence is noticed', async () => (await metric('following')) === 0);
    expect(await metric('lag_seconds')).toBeGreaterThanOrEqual(4);
    await eventually('status has no lag', async () => (await statusOf(standby)).standby?.lagMs === null);
  }
  await eventually('no lag', async () => (await metric('following')) === 1 && (await metric('lag_seconds')) === 0);
});

test('promote refuses a secondary of Group Replication while the primary writes, and takes the primary', async () => {
  await source.server.query('STOP REPLICA', 'RESET REPLICA ALL', 'SET GLOBAL super_read_only = OFF');
  for (const each of [primary, source]) {
    await each.server.query(
      "INSTALL PLUGIN group_replication SONAME 'group_replication.so'",
      "SET GLOBAL group_replication_group_name = 'aaaaaaaa-bbbb-cccc-dddd-eeeeeeeeeeee'",
      "SET GLOBAL group_replication_communication_stack = 'XCOM'",
      `SET GLOBAL group_replication_local_address = '127.0.0.1:${each.port + 1}'`,
      `SET GLOBAL group_replication_group_seeds = '127.0.0.1:${primary.port + 1}'`,
      `SET GLOBAL group_replication_bootstrap_group = ${each === primary}, GLOBAL group_replication_recovery_use_ssl = ON`,
      `CHANGE REPLICATION SOURCE TO ${LOGIN} FOR CHANNEL 'group_replication_recovery'`,
      'START GROUP_REPLICATION',
    );
  }
  const online = "SELECT 1 FROM performance_schema.replication_group_members WHERE MEMBER_STATE = 'ONLINE'";
  await eventually('the group', async () => (await source.server.query(online)).length === 2);

  await primary.server.query('REVOKE SELECT ON *.* FROM mover');
  await caughtUp();
  const denied = await refusal('--stop-source-writes');
  expect(denied).toContain('may not read the state of the group');
  for (const [table] of denied.matchAll(/performance_schema\.\w+/g))
    await primary.server.query(`GRANT SELECT ON ${table} TO mover`);
  await caughtUp();

  expect(await refusal('--stop-source-writes')).toContain('GRANT SELECT ON *.* TO');
  await primary.server.query('GRANT SELECT ON *.* TO mover');
  await caughtUp();

  await using cleanup = new AsyncDisposableStack();
  const application = new Application(primary.port, 1);
  cleanup.defer(() => application.stop());
  await eventually('a refusal that is not about lag', async () =>
    (await refusal('--stop-source-writes')).includes('the source replicates from a server that may still take writes'),
  );

  await source.server.query('STOP GROUP_REPLICATION');
  expect(await refusal('--stop-source-writes')).toContain('is not online in a majority of its group');

  await standby.cli(['follow', primary.url, '--password-file', primary.passwordFile]);
  expect(await refusal('--stop-source-writes', '--keep-source')).toContain('the source uses Group Replication');
  expect(await standby.cli(['promote', '--stop-source-writes'])).toContain('It has every transaction of the source.');
  expect(await primary.server.query('TABLE performance_schema.persisted_variables')).toEqual([]);
  await application.stop();
  const all = 'SELECT w, n FROM shop.orders ORDER BY w, n';
  expect(await standby.sql((await standby.master()).rw, all)).toEqual(await primary.server.query(all));
});
