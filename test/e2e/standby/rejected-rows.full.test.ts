// A standby follows a stock MySQL server past transactions that stop a stock replica.

import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createConnection } from 'mysql2/promise';
import { expect, onTestFinished, test } from 'vitest';
import { REJECTED_CASES, SESSION_CASES } from '../../support/differential/cases.ts';
import { contentsOf, differenceOf } from '../../support/differential/contents.ts';
import { contentsAt, countLogged, countRescues } from '../../support/differential/copies.ts';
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
  await standby.converged(120_000);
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
  // An application repeats its statements, and the standby must not stop for each one.
  const [schema, , shift] = REJECTED_CASES[0]!;
  await run(`USE ${schema}; ${`${shift}; FLUSH LOCAL BINARY LOGS; ${shift};`.repeat(100)}`);
  await untilItHas(standby, await source.executed());
  await standby.converged();
  expect(await countLogged(standby, 'rejected a transaction of the source')).toBeLessThan(cases.length + 10);
  for (const id of [1, 2]) {
    for (const [name] of cases) {
      const expected = await contentsOf((sql) => source.server.query(sql), name);
      expect(differenceOf(expected, await contentsAt(standby, id, name))).toBeNull();
    }
    const subject = "SELECT CAST(x509_subject AS CHAR) AS subject FROM mysql.user WHERE user = 'quoted'";
    expect(await standby.adminQuery(id, subject)).toEqual([{ subject: "/CN=it's" }]);
  }
  expect(await countRescues(standby)).toBe(rescues);

  await run(
    `USE ${schema}; SET sql_log_bin = 0; INSERT INTO t VALUES (-1, 0); SET sql_log_bin = 1; DELETE FROM t WHERE pos < 0`,
  );
  await eventually('the error', 60_000, async () =>
    /applier error 1032/.test((await statusOf(standby)).warnings.join()),
  );
  const promoted = await phxsql('promote', '--force', '--dir', standby.dir);
  expect(promoted.code, promoted.stderr).toBe(0);
  await standby.sql((await standby.master()).rw, `DELETE FROM ${schema}.t`);
});
