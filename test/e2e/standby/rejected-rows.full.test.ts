// A standby follows a stock MySQL server past transactions that stop a stock replica.

import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { OPTIMIZE_BESIDE_XA, REJECTED_CASES, SESSION_CASES } from '../../support/differential/cases.ts';
import { contentsOf, differenceOf } from '../../support/differential/contents.ts';
import { contentsAt, countLogged, countRescues } from '../../support/differential/copies.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { GTIDS, initStandby, phxsql, StockSource, statusOf, untilItHas } from './site.ts';

test.runIf(FULL)('a standby repairs what its applier rejects, and stops at a row that it really lacks', async () => {
  using home = mkdtempDisposableSync(join(tmpdir(), 'phx-e2e-rejected-'));
  const source = await StockSource.make(home.path);
  onTestFinished(() => source.server.kill());
  await source.start(GTIDS);
  await source.populate();
  await source.allowFollowing();
  await using standby = await initStandby(join(home.path, 'standby'), source.url, source.passwordFile);
  await standby.resume();
  await standby.cli(['member', 'add']);
  // The relay log then has many files, and a transaction can span several.
  await standby.cli(['config', 'set', 'max_relay_log_size=65536']);
  await standby.converged();
  const rescues = await countRescues(standby);
  const run = async (sql: string): Promise<void> => {
    const session = await createConnection({
      socketPath: source.server.socket,
      user: 'root',
      multipleStatements: true,
    });
    await session.query(sql).finally(() => session.destroy());
  };

  const cases = [...REJECTED_CASES, ...SESSION_CASES.filter(([name]) => name.endsWith('shift'))];
  for (const [schema, tables, statement] of cases)
    await run(`CREATE DATABASE ${schema}; USE ${schema}; ${tables}; ${statement}`);
  await run("FLUSH BINARY LOGS; CREATE USER quoted REQUIRE SUBJECT '/CN=it''s'");
  await untilItHas(standby, await source.executed());

  const [schema, , shift] = REJECTED_CASES[0]!;
  /** The standby's applier waits for a table until all of `sql` has arrived. */
  const runAsBacklog = async (sql: string): Promise<void> => {
    const { id } = await standby.master();
    const lock = await standby.admin(id);
    await lock.query(`LOCK TABLES ${schema}.t READ`);
    await run(`USE ${schema}; ${sql}`);
    const gtids = await source.executed();
    const arrived = `SELECT 1 FROM performance_schema.replication_connection_status
      WHERE GTID_SUBSET('${gtids}', CONCAT(RECEIVED_TRANSACTION_SET, ',', @@gtid_executed))`;
    await eventually('the backlog arrives', async () => (await standby.adminQuery(id, arrived)).length === 1);
    lock.destroy();
    await untilItHas(standby, gtids);
    await standby.converged();
  };
  const countRepairs = (): Promise<number> => countLogged(standby, 'rejected a transaction of the source');
  expect(await countRepairs()).toBeLessThan(cases.length + 10);

  // An application repeats its statements, and the standby must not stop for each one.
  const repairs = await countRepairs();
  await runAsBacklog(`${shift}; FLUSH LOCAL BINARY LOGS; ${shift};`.repeat(100));
  expect(await countRepairs()).toBe(repairs + 1);
  for (const id of [1, 2]) {
    for (const [name] of cases) {
      const expected = await contentsOf((sql) => source.server.query(sql), name);
      expect(differenceOf(expected, await contentsAt(standby, id, name))).toBeNull();
    }
    const subject = "SELECT CAST(x509_subject AS CHAR) AS subject FROM mysql.user WHERE user = 'quoted'";
    expect(await standby.adminQuery(id, subject)).toEqual([{ subject: "/CN=it's" }]);
  }

  // mysqld truncates the newest relay log file at the second use of an XID.
  const xa = (n: number): string =>
    `XA START 'x'; INSERT INTO shop.orders VALUES (0, ${n}); XA END 'x'; XA PREPARE 'x'; XA COMMIT 'x'`;
  await runAsBacklog([shift, xa(1), xa(2), xa(3)].join('; '));
  expect(await standby.adminQuery(2, 'SELECT n FROM shop.orders')).toEqual([{ n: 1 }, { n: 2 }, { n: 3 }]);

  // This OPTIMIZE gets into the repaired file of the rejected transaction before it.
  const [name, tables, optimize] = OPTIMIZE_BESIDE_XA;
  await runAsBacklog(`${shift}; CREATE DATABASE ${name}; USE ${name}; ${tables}; ${optimize}`);
  for (const id of [1, 2]) {
    expect(await standby.adminQuery(id, `SELECT * FROM ${name}.t`)).toEqual([{ id: 1 }, { id: 2 }]);
  }
  expect(await countRescues(standby)).toBe(rescues);

  await run(
    `USE ${schema}; SET sql_log_bin = 0; INSERT INTO t VALUES (-1, 0); SET sql_log_bin = 1; DELETE FROM t WHERE pos < 0`,
  );
  await eventually('the error', async () => /applier error 1032/.test((await statusOf(standby)).warnings.join()));
  const promoted = await phxsql('promote', '--force', '--dir', standby.dir);
  expect(promoted.code, promoted.stderr).toBe(0);
  await standby.sql((await standby.master()).rw, `DELETE FROM ${schema}.t`);
});
