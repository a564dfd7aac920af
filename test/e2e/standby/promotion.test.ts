// Makes a standby of a stock MySQL server under load, and promotes it. move.full.test.ts is the long form.

import { copyFileSync, globSync, mkdtempDisposableSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { createAuthority } from '../../../config/pki/authority.ts';
import { lastComparedAt, sourceIn } from '../../../mysqld/standby-source.ts';
import { eventually } from '../../support/wait.ts';
import { Application } from './application.ts';
import { initStandby, StockSource, secretFile, statusOf, stopWith, untilItHas } from './site.ts';

const EVENTS = 'SELECT EVENT_NAME AS name, STATUS AS status FROM information_schema.EVENTS ORDER BY 1';

test('a promoted standby has every row of its source, and runs only the events that the source would', async () => {
  using home = mkdtempDisposableSync(join(tmpdir(), 'phx-e2e-promotion-'));
  await using cleanup = new AsyncDisposableStack();
  const source = await StockSource.make(home.path);
  cleanup.defer(() => source.server.kill());
  await source.start();
  await source.populate();
  await source.allowFollowing();
  // The copy has shop.once enabled. It runs on the source afterwards, and MySQL does not log that this disables it.
  await source.server.query(
    'SET GLOBAL event_scheduler = OFF',
    'CREATE TABLE shop.runs (name CHAR(9))',
    "CREATE EVENT shop.once ON SCHEDULE AT NOW() + INTERVAL 1 SECOND ON COMPLETION PRESERVE DO INSERT INTO shop.runs VALUES ('once')",
    "CREATE EVENT shop.off ON SCHEDULE EVERY 1 SECOND DISABLE DO INSERT INTO shop.runs VALUES ('off')",
  );
  const application = new Application(source.port, 4);
  cleanup.defer(() => application.stop());

  // The nodes do not need the file that the command was given.
  const authority = join(home.path, 'old-ca.pem');
  copyFileSync(join(source.server.datadir, 'ca.pem'), authority);
  const url = `mysql://mover@127.0.0.1:${source.port}?ssl-ca=${authority}`;
  await using standby = await initStandby(join(home.path, 'standby'), url, source.passwordFile);
  rmSync(authority);
  await source.server.query(
    'SET GLOBAL event_scheduler = ON',
    'ALTER EVENT shop.off RENAME TO shop.renamed',
    'CREATE EVENT shop.daily ON SCHEDULE EVERY 1 DAY DO DO 1',
  );
  await standby.resume();
  await eventually('the event has run', async () => (await source.server.query('TABLE shop.runs')).length > 0);
  await untilItHas(standby, await source.executed());
  const { id: master, rw, rpc } = await standby.master();
  await expect(standby.sql(rw, 'INSERT INTO shop.orders VALUES (-1, 0)')).rejects.toMatchObject({ errno: 1290 });

  const sawDeletion = async () => (await standby.cli(['events'])).includes('relay log was deleted');
  expect(await sawDeletion()).toBe(false);
  for (const file of globSync(`${standby.nodeDir(master)}/mysql/relay-*.0*`)) rmSync(file);
  await eventually('the deletion is noticed', sawDeletion);
  await expect.poll(async () => lastComparedAt(sourceIn(await standby.viewAt(rpc)))).toBe(0);
  const first = `${standby.nodeDir(master)}/mysql/relay-*.000001`;
  await eventually('a new relay log', () => globSync(first).length === 1);
  await untilItHas(standby, await source.executed());

  // The source shows a certificate of another authority, as a server that only poses as it would.
  const show = (certificate: string, key: string) =>
    source.server.query(`SET GLOBAL ssl_cert = '${certificate}', ssl_key = '${key}'`, 'ALTER INSTANCE RELOAD TLS');
  const stranger = await createAuthority('stranger', Date.now());
  const strangerFile = secretFile(home.path, 'stranger.pem', `${stranger.certificate}\n${stranger.key}`);
  await source.server.query(`SET GLOBAL ssl_ca = '${strangerFile}'`);
  await show(strangerFile, strangerFile);
  const dumps = "SELECT ID AS id FROM performance_schema.processlist WHERE COMMAND LIKE 'Binlog Dump%'";
  for (const { id } of await source.server.query(dumps)) await source.server.query(`KILL ${id}`);
  await expect.poll(async () => (await statusOf(standby)).standby?.error).toContain('certificate verify failed');
  expect(await standby.refused('verify', '--source')).toMatch(/Cannot log in .* certificate/);
  expect(await standby.refused('follow', source.url, '--password-file', source.passwordFile)).toContain('@@ssl_ca');
  await source.server.query("SET GLOBAL ssl_ca = 'ca.pem'");
  await show('server-cert.pem', 'server-key.pem');
  await untilItHas(standby, await source.executed());

  await source.server.query('REVOKE SELECT, SHOW VIEW, TRIGGER, EVENT, LOCK TABLES ON *.* FROM mover');
  expect(await standby.refused('verify', '--source')).toContain("GRANT SELECT, LOCK TABLES ON *.* TO 'mover'@'%'");
  await source.server.query('GRANT SELECT, LOCK TABLES ON *.* TO mover');
  expect(await standby.cli(['verify', '--source'])).toMatch(/Compared 2 tables .* and found no difference/);

  const gtid = await stopWith(standby, source, 'CREATE TABLE shop.old (id INT) ENGINE=MyISAM');
  expect(await standby.refused('config', 'set', 'div_precision_increment=9')).toContain('may be behind its source');
  expect(await standby.refused('skip-transaction', gtid)).toContain('again with --discard-its-changes');
  await standby.cli(['skip-transaction', gtid, '--discard-its-changes']);

  const promote = ['promote', '--stop-source-writes'];
  expect(await standby.refused(...promote)).toContain("GRANT SHOW VIEW, TRIGGER, EVENT ON *.* TO 'mover'@'%'");
  await source.server.query('GRANT SHOW VIEW, TRIGGER, EVENT ON *.* TO mover');
  expect(await standby.refused(...promote)).toContain('the table `shop`.`old` is missing on the standby');
  await source.server.query('DROP TABLE IF EXISTS shop.old');

  application.ports.push(rw.port);
  expect(await standby.cli(['promote', '--stop-source-writes'])).toContain(
    `It was told to skip 1 transaction of the source: ${gtid}\nIt has every other transaction of the source.`,
  );
  await eventually('writes on the cluster', () => (application.ackedAt.get(rw.port) ?? 0) > 100);
  await application.stop();
  const rows = await standby.sql<{ id: string }>(rw, "SELECT CONCAT(w, ':', n) AS id FROM shop.orders");
  expect(new Set(rows.map(({ id }) => id))).toEqual(application.acked);
  await eventually('the events have the states of the source', async () => {
    expect(await standby.sql(rw, EVENTS)).toEqual(await source.server.query(EVENTS));
    return true;
  });
  expect(await standby.sql(rw, 'TABLE shop.runs')).toEqual([{ name: 'once' }]);
});
