// Interrupts the backup commands, restores and imports at each of their steps, and repeats them.

import { cpSync, existsSync, globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { listBackups } from '../../../backup/catalog.ts';
import { DirectoryTarget } from '../../../backup/target/directory-target.ts';
import type { MysqlInstall } from '../../../base/mysql-install.ts';
import { TestCluster } from '../../support/cluster.ts';
import { interruptions } from '../../support/interruptions.ts';
import { insert, TABLE } from '../history/disks.ts';

const ROOT_SESSIONS = "SELECT ID FROM performance_schema.processlist WHERE USER = 'root'";
const home = mkdtempSync(join(tmpdir(), 'phx-e2e-backup-'));
/** It has a backup, and rows after it in the archive. */
const target = join(home, 'target');
let cluster: TestCluster;
let where: readonly string[];

const sql = async <T>(text: string) => await cluster.sql<T>((await cluster.master()).rw, text);
const statesIn = async (dir: string) => (await listBackups(new DirectoryTarget(dir))).entries.map(({ state }) => state);

beforeAll(async () => {
  cluster = await TestCluster.start({ longLease: true });
  where = ['--dir', cluster.dir];
  await sql(TABLE);
  await cluster.converged();
  await cluster.cli(['backup', 'create', '--to', target]);
  await insert(cluster, 1, 5);
  await cluster.converged();
  await cluster.cli(['backup', 'archive', '--to', target]);
});
afterAll(async () => {
  await cluster?.destroy();
  rmSync(home, { recursive: true, force: true });
});

test('backup create leaves no copy, no CLONE and no backup that looks complete', async () => {
  const { id } = await cluster.master();
  const to = join(home, 'created');
  const left = `SELECT @@clone_max_data_bandwidth AS bandwidth,
    (SELECT COUNT(*) FROM performance_schema.processlist WHERE INFO LIKE 'CLONE%') AS clones`;
  const before = await cluster.adminQuery(id, left);
  let finished = 0;
  // The master has its mysqld copy a replica, which takes more steps than a replica's copy of itself.
  const args = ['backup', 'create', '--to', to, '--node', String(id), '--max-bandwidth', '900', ...where];
  for await (const { said, isLeft } of interruptions(args)) {
    finished += Number(!isLeft);
    expect(await cluster.adminQuery(id, left), said).toEqual(before);
    expect(globSync(`${cluster.dir}/node-*/backup-copy/*`), said).toEqual([]);
    expect(
      (await statesIn(to)).filter((state) => state === 'complete'),
      said,
    ).toHaveLength(finished);
  }
});

test('backup archive continues without a gap', async () => {
  const to = join(home, 'archived');
  cpSync(target, to, { recursive: true });
  const args = ['backup', 'archive', '--to', to];
  await insert(cluster, 100, 1);
  await cluster.converged();
  for await (const { said, at } of interruptions([...args, ...where])) {
    const { gtid } = await cluster.status();
    expect(JSON.parse(await cluster.cli([...args, '--json'])), said).toMatchObject({ gtidSet: gtid, lost: '' });
    await insert(cluster, 100 + at, 1);
    await cluster.converged();
  }
  expect(await cluster.cliAt(['backup', 'verify', '--from', to])).toContain('are intact');
});

test('backup prune keeps the newest backup, and removes the rest when it is repeated', async () => {
  const [both, pruned] = [join(home, 'both'), join(home, 'pruned')];
  cpSync(target, both, { recursive: true });
  await cluster.cli(['backup', 'create', '--to', both]);
  const args = ['backup', 'prune', '--from', pruned, '--keep', '1'];
  cpSync(both, pruned, { recursive: true });
  const results = new Set<string>();
  for await (const { said } of interruptions(args)) {
    expect((await statesIn(pruned)).at(-1), said).toBe('complete');
    await cluster.cliAt(args);
    expect(await statesIn(pruned), said).toEqual(['complete']);
    results.add(globSync('**/*.*', { cwd: pruned }).sort().join());
    cpSync(both, pruned, { recursive: true });
  }
  expect(results.size).toBe(1);
});

test('import finishes with --replace, and leaves no account without its grants', async () => {
  const { id } = await cluster.master();
  const dump = join(home, 'dump.sql');
  writeFileSync(
    dump,
    `CREATE USER 'app'@'%'; GRANT SELECT ON shop.* TO 'app'@'%'; GRANT INSERT ON shop.* TO 'app'@'%';
     CREATE TABLE t (id INT PRIMARY KEY); INSERT INTO t VALUES (1); INSERT INTO t VALUES (2);
     CREATE VIEW v AS SELECT id FROM t; CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET @a = 1;`,
  );
  // With --force there is no scratch server, whose steps `upgrade check` has too.
  const args = ['import', dump, '--database', 'shop', '--force'];
  for await (const { said, isLeft } of interruptions([...args, ...where])) {
    // The master finishes a statement that it has received.
    await expect.poll(() => cluster.adminQuery(id, ROOT_SESSIONS)).toEqual([]);
    if (isLeft) await cluster.cli([...args, '--replace']);
    expect(await sql('TABLE shop.v'), said).toEqual([{ id: 1 }, { id: 2 }]);
    expect(await sql('SHOW TRIGGERS FROM shop'), said).toHaveLength(1);
    expect(JSON.stringify(await sql('SHOW GRANTS FOR app')), said).toContain('SELECT, INSERT ON `shop`');
    await sql('DROP DATABASE shop; DROP USER app');
  }
});

test('restore leaves nothing, or has finished', async () => {
  const dir = join(home, 'restored');
  const args = ['restore', '--from', target, '--dir', dir, '--port-offset', String(TestCluster.nextOffset())];
  for await (const { said, isLeft } of interruptions(args)) {
    expect([dir, join(dir, 'cluster.json')].map(existsSync), said).toEqual([!isLeft, !isLeft]);
    rmSync(dir, { recursive: true, force: true });
  }
});

test('restore --table adds the whole table, or none', async () => {
  const args = ['restore', '--from', target, '--table', 'd.ledger', '--into', 'd.past', ...where];
  for await (const { said, isLeft } of interruptions(args)) {
    const tables = (await sql<object>('SHOW TABLES FROM d')).flatMap(Object.values);
    expect(tables, said).toEqual(isLeft ? ['ledger'] : ['ledger', 'past']);
    if (!isLeft) expect(await sql('TABLE d.past'), said).toEqual(await sql('TABLE d.ledger'));
    await sql('DROP TABLE IF EXISTS d.past');
  }
});

test.each(['backup verify', 'upgrade check'])('%s removes its scratch server', async (name) => {
  const { root, command } = JSON.parse(readFileSync(join(cluster.dir, 'mysql.json'), 'utf8')) as MysqlInstall;
  const flags = name === 'backup verify' ? ['--from', target] : ['--mysqld', root ?? command.join(''), ...where];
  for await (const { said, isLeft } of interruptions([...name.split(' '), ...flags]))
    expect(said).toMatch(isLeft ? /The check has not finished/ : /are intact|opens all/);
});
