// MySQL numbers the rows differently on the replicas when an ALTER replaces the AUTO_INCREMENT column.

import { existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { Found } from '../../../backup/archive/search.ts';
import { listBackups } from '../../../backup/catalog.ts';
import type { Manifest } from '../../../backup/manifest.ts';
import { DirectoryTarget } from '../../../backup/target/directory-target.ts';
import { TestCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/wait.ts';
import { json, phxsql } from '../backup/commands.ts';

describe('a statement that all replicas apply wrongly', () => {
  let cluster: TestCluster;
  const work = mkdtempSync(join(tmpdir(), 'phx-proof-'));
  const target = join(work, 'target');
  beforeAll(async () => {
    const config = `[backup]\ntarget = "${target}"\nschedule = "9999d"`;
    cluster = await TestCluster.start({ defaultCheck: true, config });
    cluster.expectDifferences(/^s\.customers_/);
    await write('CREATE DATABASE s; CREATE TABLE s.visits (id SERIAL)');
    await backups(1);
  });
  afterAll(async () => {
    await cluster?.destroy();
    rmSync(work, { recursive: true, force: true });
  });

  const backups = (count: number): Promise<readonly Manifest[]> =>
    eventually(`scheduled backup number ${count}`, async () => {
      const { complete } = await listBackups(new DirectoryTarget(target));
      return complete.length >= count && complete;
    });

  const write = async (sql: string) => cluster.sql((await cluster.master()).rw, sql);
  /** Only the master's counter knows of the insert that was rolled back. */
  const fill = (table: string) =>
    write(`CREATE TABLE ${table} (id INT AUTO_INCREMENT PRIMARY KEY, name CHAR(3));
      INSERT INTO ${table} (name) VALUES ('ann'), ('bob'); BEGIN; INSERT INTO ${table} (name) VALUES ('eve'); ROLLBACK`);
  const renumber = (table: string) => write(`ALTER TABLE ${table} MODIFY id INT, ADD n INT AUTO_INCREMENT UNIQUE`);
  const ids = (table: string) => `SELECT name, n FROM ${table} ORDER BY name`;
  const onAll = (table: string) => Promise.all([1, 2, 3].map((node) => cluster.adminQuery(node, ids(table))));
  const setAside = (node: number) => readdirSync(cluster.nodeDir(node)).filter((name) => name.includes('set-aside'));
  async function repaired(): Promise<void> {
    await cluster.untilCheck('the repairs', ({ differences, unproved }) => differences.length === 0 && !unproved);
    await cluster.converged();
  }

  test('makes a switchover wait for a repaired node, and clients go on reading what they have read', async () => {
    const first = await cluster.healthyMaster();
    await fill('s.customers_1');
    await renumber('s.customers_1');
    const read = await write(ids('s.customers_1'));
    const { code, text } = await cluster.exit(['switchover', '--dir', cluster.dir], true);
    expect([code, text]).toEqual([0, expect.stringContaining(`has taken over from node ${first.id}`)]);
    expect(text).toContain('in s.customers_1 (');
    expect(text).not.toContain('warning');
    expect(await write(ids('s.customers_1'))).toEqual(read);
    await repaired();
    expect(await onAll('s.customers_1')).toEqual([read, read, read]);
    expect([1, 2, 3].map((node) => setAside(node).length)).toEqual([1, 2, 3].map((node) => Number(node !== first.id)));
  });

  test('is followed by a backup, and a restore across it is refused or comes out right', async () => {
    const [before, after] = (await backups(2)) as [Manifest, Manifest];
    const read = await write(ids('s.customers_1'));
    const search = ['log', 'search', '--since', '1h', '--table', 's.customers_1', '--kind', 'ddl', '--from', target];
    const [create, alter] = await json<[Found, Found]>(...search);
    const dir = join(work, 'restored');
    const refused = await phxsql('restore', '--from', target, '--dir', dir, '--to-time', alter.committedAt);
    expect([refused.code, existsSync(dir)]).toEqual([1, false]);
    expect(refused.stderr).toMatch(new RegExp(`wrong data in s.customers_1.*Backup ${after.id} is right`, 's'));
    // The fault begins with the first statement that had not been proved yet.
    expect([create.gtid, alter.gtid]).toContain(/--before-gtid (\S+)\./.exec(refused.stderr)?.[1]);

    const restore = ['restore', '--table', 's.customers_1', '--into'];
    expect(await cluster.refused(...restore, 's.wrong', '--backup', before.id)).toContain(`With --backup ${after.id}`);
    await cluster.cli([...restore, 's.restored']);
    expect(await write(ids('s.restored'))).toEqual(read);
    // This replays the statement, and so shows that the refusals are needed.
    expect(await json('backup', 'verify', '--from', target, '--backup', after.id)).toMatchObject({
      wrongTables: [],
      comparison: { from: before.id, differences: [], known: [{ table: '`s`.`customers_1`' }] },
    });
    expect(await cluster.cli(['events', '--kind', 'check'])).toMatch(/s\.customers_1 .*new backup is needed/);
    await eventually('no backup is needed', async () => (await cluster.status()).backup?.wrongTables.length === 0);
    expect(await backups(2)).toHaveLength(2);
  });

  /** Kills the master right after the statement. Its successor runs `later`, and the first master then returns. */
  async function failOverAfterRenumbering(table: string, later: string) {
    const first = await cluster.healthyMaster();
    await fill(table);
    await repaired();
    // The check runs in the monitor, so nothing is compared before the crash.
    process.kill(first.pids.monitor as number, 'SIGSTOP');
    await renumber(table);
    const read = await write(ids(table));
    process.kill(cluster.managerPid, 'SIGSTOP');
    try {
      await cluster.killNode(first.id);
      await cluster.untilCheck('the tables', ({ unproved }) => unproved?.formerMasters.includes(first.id) === true);
      expect(await cluster.output('status')).toContain(`before it was compared with node ${first.id} in ${table}`);
      expect(await write(ids(table))).not.toEqual(read);
      await write(later);
    } finally {
      process.kill(cluster.managerPid, 'SIGCONT');
    }
    return { first: first.id, read };
  }

  test('delays no failover, and the first master gets its data through when it is back', async () => {
    const { first, read } = await failOverAfterRenumbering('s.customers_2', 'INSERT INTO s.visits VALUES ()');
    await eventually('the first master leads again', async () => (await cluster.status()).master === first);
    await repaired();
    expect(await onAll('s.customers_2')).toEqual([read, read, read]);
  });

  test('leaves the first master its data if a later write does not fit it, until an operator decides', async () => {
    const table = 's.customers_3';
    const { first, read } = await failOverAfterRenumbering(table, `INSERT INTO ${table} (id, name) VALUES (3, 'cat')`);
    const asideBefore = setAside(first);
    await eventually('the node keeps its data', async () => (await cluster.node(first)).keepsData);
    expect([await cluster.adminQuery(first, ids(table)), setAside(first)]).toEqual([read, asideBefore]);
    const { master } = await cluster.status();
    expect(await cluster.output('status')).toContain(
      `Decide which data is right. \`phxsql repair ${first} --from ${master}`,
    );
    await cluster.cli(['repair', String(first), '--from', String(master)]);
    await repaired();
    const chosen = await write(ids(table));
    expect(await onAll(table)).toEqual([chosen, chosen, chosen]);
  });

  test('also leaves it its data if an ordinary write has made the replicas differ', async () => {
    const table = 's.customers_4';
    const days = `SELECT id, CAST(day AS CHAR) AS day FROM ${table} ORDER BY id`;
    await write(`CREATE TABLE ${table} (id INT PRIMARY KEY, at TIMESTAMP, day DATE AS (DATE(at)) STORED UNIQUE)`);
    await repaired();
    const first = await cluster.healthyMaster();
    const asideBefore = setAside(first.id);
    process.kill(first.pids.monitor as number, 'SIGSTOP');
    // MySQL logs the zone only if the first write uses it, so the replicas get the day before.
    await write(`SET time_zone = '+14:00'; BEGIN; INSERT INTO s.visits VALUES ();
      INSERT INTO ${table} (id, at) VALUES (1, '2026-01-02 00:00'); COMMIT`);
    const read = await write(days);
    // A commit that is only in the redo log's buffer would be applied again after the crash, as on a replica.
    await cluster.adminQuery(first.id, 'FLUSH NO_WRITE_TO_BINLOG ENGINE LOGS');
    process.kill(cluster.managerPid, 'SIGSTOP');
    try {
      await cluster.killNode(first.id);
      await eventually('another node leads', async () => ![null, first.id].includes((await cluster.status()).master));
      expect(await write(days)).not.toEqual(read);
      await write(`INSERT INTO ${table} (id, at) VALUES (2, '2026-01-02 12:00')`);
    } finally {
      process.kill(cluster.managerPid, 'SIGCONT');
    }
    await eventually('the node keeps its data', async () => (await cluster.node(first.id)).keepsData);
    expect([await cluster.adminQuery(first.id, days), setAside(first.id)]).toEqual([read, asideBefore]);
    const { master } = await cluster.status();
    expect(await cluster.output('status')).toContain(`\`phxsql repair ${first.id} --from ${master}`);
    await cluster.cli(['repair', String(first.id), '--from', String(master)]);
    await repaired();
    expect(await cluster.adminQuery(first.id, days)).toEqual(await write(days));
  });
});
