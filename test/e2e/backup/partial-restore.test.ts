// Restores tables from their own pieces of a backup, and compares them with those of the full restore.

import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { TableName } from '../../../backup/archive/table-names.ts';
import { planRestore, type RestorePlan } from '../../../backup/restore/plan.ts';
import { withScratchRestore, withScratchTables } from '../../../backup/restore/scratch-restore.ts';
import { openTarget } from '../../../backup/target/open-target.ts';
import { quotedName } from '../../../mysql/sql/quoted-name.ts';
import type { OfflineServer } from '../../../mysqld/host/offline/offline-server.ts';
import { sqlText } from '../../../mysqld/sql-text.ts';
import { runSetup, runTransactions } from '../../support/differential/scenario.ts';
import { archiveBinlogs, binlogsIn, LIKE_A_MASTER, logFacts } from '../../support/fixtures/archive-binlogs.ts';
import { backUpPlainServer, executedBy, WITH_CLONE } from '../../support/fixtures/plain-backup.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { testMysqlInstall } from '../../support/mysqld.ts';
import { PlainServer } from '../../support/plain-server.ts';
import { count, EXTRA } from '../../support/tier.ts';
import { PARTIAL, randomCase, WHOLE } from './table-cases.ts';

const FIRST_SEED = Number(process.env['PHXSQL_SCHEMA_SEED'] ?? 4);
const SCHEMAS = Number(process.env['PHXSQL_SCHEMAS'] ?? count(20, 2));
const RANDOM = Array.from({ length: SCHEMAS }, (_, i) => randomCase(FIRST_SEED + i));
const FIXED = [...PARTIAL, ...WHOLE.map(([each]) => each)];
/** A transaction on this table is open during the backup. In the full tier, its rollback can outlast the backup. */
const UNCOMMITTED = { schema: 'uncommitted', table: 't' };
const UNCOMMITTED_ROWS = count(500_000, 1000);

const home = mkdtempSync(join(tmpdir(), 'phx-partial-'));
const scratch = join(home, 'scratch');
const expected = new Map<TableName, unknown>();
let master: PlainServer;
let plan: RestorePlan;

async function contentsOf(server: OfflineServer, { schema, table }: TableName): Promise<unknown> {
  const read = async (sql: string) => (await server.query(sql)).map((row) => JSON.stringify(row)).sort();
  const tables = (await server.query(`SHOW TABLES FROM ${quotedName(schema)}`)).flatMap(Object.values);
  const contents: unknown[] = [];
  for (const each of tables.filter((name) => table === '*' || name === table)) {
    const name = `${quotedName(schema)}.${quotedName(each)}`;
    const [definition = ''] = await read(`SHOW CREATE TABLE ${name}`);
    contents.push(definition, await read(`TABLE ${name}`), await read(`CHECK TABLE ${name}`));
    contents.push(
      await read(`SELECT COLUMN_NAME, HISTOGRAM -> '$.buckets' FROM information_schema.COLUMN_STATISTICS
      WHERE SCHEMA_NAME = ${sqlText(schema)} AND TABLE_NAME = ${sqlText(each)}`),
    );
    if (definition.includes('FULLTEXT'))
      contents.push(await read(`SELECT id FROM ${name} WHERE MATCH (s) AGAINST ('cherry damson' IN BOOLEAN MODE)`));
  }
  return contents;
}

/** Returns why the whole backup was restored, and the files that were unpacked. */
async function restoreAndCompare(tables: readonly TableName[]) {
  const said: string[] = [];
  const watched = { say: (line: string) => said.push(line) };
  const result = await withScratchTables(
    plan,
    tables,
    testMysqlInstall(),
    scratch,
    watched,
    async (server, rebuilt) => {
      for (const each of tables) expect(await contentsOf(server, each), each.schema).toEqual(expected.get(each) ?? []);
      return { reason: rebuilt.wholeBackupReason, files: readdirSync(scratch, { recursive: true }).join('\n') };
    },
  );
  expect(said.some((line) => line.startsWith('The whole backup has to be restored'))).toBe(result.reason !== null);
  expect(result.files.includes('ancestors/other.ibd')).toBe(result.reason !== null);
  expect(readdirSync(scratch)).toEqual([]);
  return result;
}

beforeAll(async () => {
  const archive = { target: await openTarget(join(home, 'target')), key: null };
  master = await PlainServer.make(join(home, 'master'));
  await master.start([...LIKE_A_MASTER, WITH_CLONE, '--loose-innodb-native-foreign-keys=ON']);
  const connect = () => createConnection({ socketPath: master.socket, user: 'root' });
  for (const { schema, before } of FIXED)
    await master.query(`CREATE DATABASE ${quotedName(schema)}`, `USE ${quotedName(schema)}`, ...before);
  for (const { schema, scenario } of RANDOM) await runSetup(connect, schema, scenario);
  await master.query('CREATE DATABASE uncommitted', 'CREATE TABLE uncommitted.t (id INT PRIMARY KEY)');
  const open = await connect();
  await open.query(`SET autocommit = 0, cte_max_recursion_depth = ${UNCOMMITTED_ROWS}`);
  await open.query(`INSERT INTO uncommitted.t WITH RECURSIVE s (n) AS
    (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < ${UNCOMMITTED_ROWS}) SELECT n FROM s`);
  await backUpPlainServer(master, { ...archive, datadir: join(home, 'copy'), pieceBytes: 1_000_000 });
  open.destroy();

  for (const { schema, scenario } of RANDOM) await runTransactions(connect, schema, scenario);
  for (const { schema, after } of FIXED) await master.query(`USE ${quotedName(schema)}`, ...after);
  await archiveBinlogs(archive, binlogsIn(master.datadir), logFacts(String(await executedBy(master))));
  await master.kill();
  plan = await planRestore({ ...archive, stop: { kind: 'end' } });
  await withScratchRestore(plan, testMysqlInstall(), scratch, {}, async (server) => {
    for (const each of [...FIXED, ...RANDOM, UNCOMMITTED]) expected.set(each, await contentsOf(server, each));
  });
  for (const each of FIXED) expect(expected.get(each), each.schema).not.toEqual([]);
});

afterAll(async () => {
  await master?.kill();
  rmSync(home, { recursive: true, force: true });
});

test('Tables of every kind are restored without the files of other tables.', async () => {
  const { reason, files } = await restoreAndCompare([...PARTIAL, UNCOMMITTED]);
  expect(reason).toBeNull();
  expect(files).not.toContain('other.ibd');
  expect(files.match(/fts_\w+_config/g)).toHaveLength(1);
});

test('Random tables equal those of the full restore, whether or not they need the whole backup.', async () => {
  const reasons: (string | null)[] = [];
  for (const each of RANDOM) {
    reasons.push((await restoreAndCompare([each])).reason);
    console.log(`${each.schema}.${each.table}: ${reasons.at(-1) ?? 'restored from its own pieces'}`);
  }
  expect(reasons).toContain(null);
  expect(reasons).toContainEqual(expect.stringContaining('is DDL that may change'));
});

test.each(WHOLE)('The table in $schema needs the whole backup.', EXTRA, async (each, reason) => {
  expect((await restoreAndCompare([each])).reason).toMatch(reason);
});

test('A mistyped name does not cost the whole backup.', EXTRA, async () => {
  expect((await restoreAndCompare([{ schema: 'ancestors', table: 'typo' }])).reason).toBeNull();
});
