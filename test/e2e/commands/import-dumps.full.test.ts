/** Imports what MySQL 5.7, MariaDB and phpMyAdmin have written of test/fixtures/dumps/source.sql. The tests depend on their order. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { TestCluster } from '../../support/cluster.ts';
import { FULL } from '../../support/tier.ts';
import { phxsql } from '../backup/commands.ts';

const dump = (name: string): string => fileURLToPath(new URL(`../../fixtures/dumps/${name}.sql`, import.meta.url));

describe.runIf(FULL)('dumps of other servers and tools', () => {
  let dir: string;
  let cluster: TestCluster;

  const sql = async (text: string) => cluster.sql((await cluster.master()).rw, text);
  const load = async (...args: string[]) => JSON.parse(await cluster.cli(['import', ...args, '--json']));

  beforeAll(async () => {
    dir = mkdtempSync(join(tmpdir(), 'phx-dumps-'));
    cluster = await TestCluster.start();
  });
  afterAll(async () => {
    await cluster?.destroy();
    rmSync(dir, { recursive: true, force: true });
  });

  async function expectTheSourcesMeaning(): Promise<void> {
    expect(await sql('SELECT name, mood, old, twice FROM shop.people ORDER BY id')).toEqual([
      { name: 'bob', mood: '🐬', old: 'größer', twice: 6 },
      { name: 'Strauss', mood: "a,b)'(", old: null, twice: 14 },
      { name: 'Strauß', mood: null, old: null, twice: 12 },
    ]);
    expect(await sql("SELECT id, shop.id_of('bob ') AS found FROM shop.bobs")).toEqual([{ id: 1, found: 1 }]);
  }

  async function expectMariadbsDefaults(): Promise<void> {
    await sql('INSERT INTO shop.notes () VALUES ()');
    const row = { id: 36, body: "it's größer", hasDay: 1, doc: '{}', n: -1 };
    expect(await sql('SELECT LENGTH(id) AS id, body, day > 0 AS hasDay, doc, n FROM shop.notes')).toEqual([row, row]);
  }

  it('refuses a dump of 5.7 in which an emoji has become a question mark', async () => {
    expect(await cluster.refused('import', dump('mysql-5.7-utf8'))).toMatch(
      /shop.people has text in utf8mb4, but was dumped in utf8.*--default-character-set=utf8mb4.*Nothing was imported/s,
    );
  });

  it('keeps the collation of 5.7', async () => {
    const { changes, warnings, notTried } = await load(dump('mysql-5.7'));
    expect([changes.collations, warnings, notTried]).toEqual([['utf8mb4 became utf8mb4_general_ci'], [], null]);
    await expectTheSourcesMeaning();
  });

  it("loads MariaDB's tables and accounts, and reports what a dry run has announced", async () => {
    const announced = await load(dump('mariadb-all'), '--replace', '--dry-run');
    const report = await load(dump('mariadb-all'), '--replace');
    expect(report).toEqual(announced);
    expect(report.changes).toMatchObject({
      uuidColumns: ['shop.notes.id'],
      accountsCreated: ['reader@%', 'app@%'],
      privilegesLeftOut: ['app@%: SUPER, BINLOG ADMIN'],
    });
    await expectTheSourcesMeaning();
    await expectMariadbsDefaults();
    expect((await sql('SHOW GRANTS FOR app USING reader')).flatMap(Object.values)).toEqual([
      'GRANT PROCESS ON *.* TO `app`@`%`',
      'GRANT SELECT ON `shop`.* TO `app`@`%`',
      'GRANT INSERT ON `shop`.`orders` TO `app`@`%`',
      'GRANT `reader`@`%` TO `app`@`%`',
    ]);
    expect(JSON.stringify(await sql('SHOW CREATE USER app'))).toMatch(
      /DEFAULT ROLE `reader`@`%` REQUIRE SSL WITH MAX_USER_CONNECTIONS 5/,
    );
  });

  it('lists all that MySQL lacks at once, with a cluster and without one', async () => {
    const { gtid } = await cluster.converged();
    const alone = await phxsql('import', dump('mariadb-odd'), '--dry-run', '--dir', join(dir, 'none'));
    for (const said of [alone.stderr, await cluster.refused('import', dump('mariadb-odd'))]) {
      expect(said).toMatch(
        /has 3 faults.*odd.hosts.*odd.prices.*MySQL lacks this syntax.*odd.words.*--collation OLD=NEW/s,
      );
    }
    expect((await cluster.converged()).gtid).toBe(gtid);
    const replacing = ['--dry-run', '--collation', 'utf8mb4_uca1400_ai_ci=utf8mb4_unicode_520_ci'];
    expect(await cluster.refused('import', dump('mariadb-odd'), ...replacing)).toMatch(/has 2 faults/);
  });

  it("replaces tables with phpMyAdmin's dump, which drops none itself", async () => {
    const args = [dump('phpmyadmin'), '--database', 'shop'];
    expect(await cluster.refused('import', ...args)).toMatch(/would drop shop.people.*--replace/s);
    const { warnings } = await load(...args, '--replace');
    expect(warnings).toEqual([expect.stringMatching(/^shop.notes names no character set/)]);
    await expectTheSourcesMeaning();
    await expectMariadbsDefaults();
  });

  it("refuses phpMyAdmin's dump if it ends before its keys", async () => {
    const whole = readFileSync(dump('phpmyadmin'), 'utf8');
    writeFileSync(join(dir, 'cut.sql'), whole.slice(0, whole.indexOf('ALTER TABLE')));
    expect(await cluster.refused('import', join(dir, 'cut.sql'), '--database', 'cut')).toMatch(
      /cut short.*Nothing was imported/s,
    );
  });

  it("shows MySQL's warnings, and adds rows to a table that only the cluster has", async () => {
    writeFileSync(
      join(dir, 'rows.sql'),
      "SET sql_mode = '';\nINSERT INTO shop.people (name, mood) VALUES ('al', 'much too long');\n",
    );
    expect((await load(join(dir, 'rows.sql'))).warnings).toEqual([
      "MySQL warning 1265 in line 2 (shop.people): Data truncated for column 'mood' at row 1",
    ]);
  });
});
