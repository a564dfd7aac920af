/**
 * The differential test of schemas, with a stock MySQL 8.4 as the old server that a cluster keeps as its way back. If
 * that server stops, the status must say so. If the status says that it follows, its data must be equal.
 *
 * PHXSQL_SCHEMAS sets the number of schemas, and PHXSQL_SCHEMA_SEED the first seed.
 */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import type { TestCluster } from '../../support/cluster.ts';
import { contentsOf, differenceOf, WIDE } from '../../support/differential/contents.ts';
import { contentsAt } from '../../support/differential/copies.ts';
import { runSetup, runTransactions, type Scenario, scenarioOf } from '../../support/differential/scenario.ts';
import { readServerLists, type ServerLists } from '../../support/differential/wide/server-lists.ts';
import { wideScenarioOf } from '../../support/differential/wide/wide-scenario.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { noOtherMysql, otherMysql } from '../../support/mysql-versions.ts';
import { count } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { GTIDS, initStandby, phxsql, StockSource, statusOf, untilItHas } from './site.ts';

const OLD_VERSION = '8.4.2';
const FIRST_SEED = Number(process.env['PHXSQL_SCHEMA_SEED'] ?? 1);
const SCHEMAS = Number(process.env['PHXSQL_SCHEMAS'] ?? count(20, 3));
const SEEDS = Array.from({ length: SCHEMAS }, (_, i) => FIRST_SEED + i);

/**
 * A stock applier rejects some rows that a node has sent again in another form. And a function may give another result
 * in the older series, as QUARTER(1) does.
 */
const KNOWN_STOP = /Could not execute \w+_rows event .*Error_code: (1032|1062|145[12]|176[12])|Check constraint/;
const FULL_TEXT_WARNING = /(?<=a FULLTEXT index finds other rows in the copy of )\w+\.\w+/g;

describe.runIf(noOtherMysql() === '')('random schemas with MySQL 8.4 as the old server', () => {
  let home = '';
  let source: StockSource;
  let cluster: TestCluster;
  let lists: ServerLists;
  /** The schemas that the old server has followed to their end. */
  const followed: string[] = [];

  const sql = async (...statements: string[]) => await cluster.sql((await cluster.master()).rw, statements.join(';'));
  const verify = () => phxsql('verify', '--source', '--load', '100', '--dir', cluster.dir);
  const atCluster = async (schema: string) => await contentsAt(cluster, (await cluster.master()).id, schema);
  const lacking = async (): Promise<GtidSet> =>
    GtidSet.parse((await cluster.status()).gtid).subtract(
      GtidSet.parse((await source.executed()).replaceAll('\n', '')),
    );

  async function differenceIn(schema: string): Promise<string | null> {
    const connection = await createConnection({ socketPath: source.server.socket, user: 'root' });
    const query = async (text: string) => (await connection.query(text))[0] as Record<string, unknown>[];
    const atOldServer = await contentsOf(query, schema).finally(() => connection.destroy());
    return differenceOf(await atCluster(schema), atOldServer);
  }

  /** Waits until the old server follows and has everything, or the status has its applier's error, which is returned. */
  const outcome = (): Promise<string> =>
    eventually('the old server has all, or the status says why not', async () => {
      const { wayBack } = await statusOf(cluster);
      if (wayBack?.state === 'stopped' && wayBack.error?.startsWith('its applier has stopped: ')) return wayBack.error;
      expect([wayBack?.state, String(await lacking())], JSON.stringify(wayBack)).toEqual(['following', '']);
      return 'follows';
    });

  async function expectRefusalOver(name: string): Promise<void> {
    const refusal = await cluster.refused('swap');
    const causes = refusal.match(/(?<= {2}- ).*(?=\. Fix)/g) ?? [refusal];
    for (const cause of causes) expect(cause).toMatch(new RegExp(`^the (table \`|trigger )${name}`));
  }

  /** Skips all that the old server lacks, and makes no equivalent change. */
  async function skipTheRest(): Promise<void> {
    const prepared = await source.server.query('XA RECOVER');
    await source.server.query(
      'SET GLOBAL super_read_only = OFF',
      'SET sql_log_bin = 0',
      ...prepared.map(({ data }) => `XA ROLLBACK '${data}'`),
      `SET GLOBAL gtid_purged = '+${await lacking()}'`,
      'SET GLOBAL super_read_only = ON',
    );
    await cluster.cli(['way-back', 'resume']);
    await expect.poll(async () => (await statusOf(cluster)).wayBack?.state).toBe('following');
  }

  async function run(schema: string, scenario: Scenario): Promise<void> {
    const { id, mysql } = await cluster.master();
    // The old server has root, which thus defines the triggers. Some settings of the transactions need an administrator.
    const asRoot = () => cluster.connect(mysql);
    await runSetup(asRoot, schema, scenario);
    const { rows } = await runTransactions(scenario.isWide ? asRoot : () => cluster.admin(id), schema, scenario);
    expect(rows).toBeGreaterThan(0);
  }

  async function judge(schema: string): Promise<void> {
    const stop = await outcome();
    if (stop === 'follows') {
      expect(await differenceIn(schema)).toBeNull();
      followed.push(schema);
      return;
    }
    console.log(`In schema ${schema}, ${stop}`);
    expect(stop).toMatch(KNOWN_STOP);
    expect(await cluster.refused('swap')).toContain('its applier has stopped');
    await skipTheRest();
    if ((await differenceIn(schema)) !== null) await expectRefusalOver(schema);
    await sql(`DROP DATABASE ${schema}`);
  }

  beforeAll(async () => {
    home = mkdtempSync(join(tmpdir(), 'phx-e2e-old-schemas-'));
    source = await StockSource.make(home, await otherMysql(OLD_VERSION));
    await source.start();
    await source.populate();
    await source.server.query(
      'GRANT ALL ON *.* TO mover',
      "CREATE USER root@'%' IDENTIFIED BY 'test root password'",
      "GRANT ALL ON *.* TO root@'%' WITH GRANT OPTION",
      'CREATE DATABASE alike',
      'CREATE TABLE alike.t (a VARCHAR(9), b VARCHAR(9), c INT)',
      "INSERT INTO alike.t VALUES ('x', '', 0), ('', 'x', 0)",
    );
    cluster = await initStandby(join(home, 'cluster'), source.url, source.passwordFile, '--logical');
    cluster.expectDifferences(/./, 'fulltext');
    await cluster.resume();
    await untilItHas(cluster, await source.executed());
    await cluster.cli(['promote', '--stop-source-writes', '--keep-source', '--cluster-ca', 'none']);
    const { mysql } = await cluster.master();
    lists = await readServerLists(() => cluster.connect(mysql));
  });

  afterAll(async () => {
    await cluster?.destroy();
    await source?.server.kill();
    if (process.env['PHXSQL_TEST_KEEP'] !== '1') rmSync(home, { recursive: true, force: true });
  });

  test.each(SEEDS)(
    'the old server has equal data, or the status says that it has stopped, with seed %d',
    async (seed) => {
      const isRestarted = seed === SEEDS.at(-1);
      if (isRestarted) await source.server.stop();
      await run(`seed${seed}`, scenarioOf(seed, OLD_VERSION));
      // This server runs with --no-defaults, so it does not load what is persisted.
      if (isRestarted) await source.start([...GTIDS, '--super-read-only=ON']);
      await judge(`seed${seed}`);
      await run(`${WIDE}${seed}`, wideScenarioOf(seed, lists));
      await judge(`${WIDE}${seed}`);
    },
  );

  test('verify --source finds no difference, and warns only of FULLTEXT indexes that lack rows', async () => {
    expect(await outcome()).toBe('follows');
    const { code, stdout } = await verify();
    expect([code, stdout]).toEqual([0, expect.stringContaining('found no difference')]);
    for (const table of stdout.match(FULL_TEXT_WARNING) ?? []) {
      const { indexFaults } = await atCluster(table.replace(/\..*/, ''));
      expect(indexFaults.join()).toContain(` of ${table}, read with MATCH`);
      await sql(`ALTER TABLE ${table} FORCE`);
    }
    expect(await verify()).toMatchObject({ code: 0, stdout: expect.not.stringMatching(FULL_TEXT_WARNING) });
  });

  test('the status warns of MySQL bug 101828, and a row that it has changed refuses the swap', async () => {
    await sql("UPDATE alike.t SET c = 1 WHERE a = ''");
    expect(await outcome()).toBe('follows');
    expect(await differenceIn('alike')).toContain('the rows of alike.t differ');
    const warnings = async () => (await statusOf(cluster)).warnings.join('\n');
    await expect.poll(warnings).toMatch(/without a primary key: alike\.t.*the old server can update the wrong row/);
    await expectRefusalOver('alike');
    await sql('DROP DATABASE alike');
  });

  test('the swap goes back to equal data', async () => {
    // The comparison would prove little if most schemas had stopped the old server.
    expect(followed.length).toBeGreaterThanOrEqual(SCHEMAS);
    expect(await cluster.cli(['swap'])).toContain('takes the writes now');
    for (const schema of followed) expect(await differenceIn(schema)).toBeNull();
  });
});
