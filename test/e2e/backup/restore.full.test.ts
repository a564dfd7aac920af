/**
 * One cluster is backed up under load, fails over, loses a table, and is destroyed. The later tests restore it from the
 * target alone.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import type { Manifest } from '../../../backup/manifest.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { TestCluster } from '../../support/cluster.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { Writers } from '../../support/workloads/writers.ts';
import { json, NEW_ROOT, PROGRAM, phxsql } from './commands.ts';

const APP = { user: 'app', password: 'the password of app' };

describe.runIf(FULL)('backup and restore', () => {
  const work = FULL ? mkdtempSync(join(tmpdir(), 'phx-backup-')) : '';
  const target = join(work, 'target');
  const keyFile = join(work, 'backup.key');
  const to = ['--to', target, '--key-file', keyFile];
  const from = ['--from', target, '--key-file', keyFile];
  /** What the first test leaves for the others. */
  const old = {
    first: '',
    second: '',
    drop: '',
    orders: new Set<string>(),
    others: new Set<string>(),
    othersBeforeDrop: new Set<string>(),
  };
  afterAll(() => rmSync(work, { recursive: true, force: true }));

  const states = async (): Promise<string[]> =>
    (await json<{ state: string }[]>('backup', 'list', '--from', target)).map(({ state }) => state);

  it('backs up a cluster under load, across a failover and a DROP TABLE', async () => {
    writeFileSync(keyFile, 'k'.repeat(64));
    await using cluster = await TestCluster.start();
    const { nodes } = await cluster.healthy();
    const ports = nodes.map(({ rw }) => rw);
    const master = await cluster.master();
    await cluster.sql(
      master.rw,
      `CREATE DATABASE shop; CREATE TABLE shop.notes (note VARCHAR(20) PRIMARY KEY);
       CREATE USER app IDENTIFIED BY '${APP.password}'; GRANT ALL ON shop.* TO app;
       CREATE EVENT shop.runs ON SCHEDULE EVERY 1 DAY STARTS NOW() + INTERVAL 1 DAY DO DO 1;
       CREATE EVENT shop.rests ON SCHEDULE EVERY 1 DAY STARTS NOW() + INTERVAL 1 DAY DISABLE DO DO 1;
       XA START 'done'; INSERT INTO shop.notes VALUES ('before'); XA END 'done'; XA PREPARE 'done'; XA COMMIT 'done';
       XA START 'open'; INSERT INTO shop.notes VALUES ('across'); XA END 'open'; XA PREPARE 'open'`,
    );
    const orders = await Writers.start(cluster, 3, ports, 'shop.orders', 10);
    const others = await Writers.start(cluster, 3, ports, 'shop.others', 10);
    try {
      await orders.firstAckAfter(Date.now(), 30_000);
      const first = await json<Manifest>('backup', 'create', ...to, '--dir', cluster.dir);
      expect(first.node).not.toBe(master.id);
      expect(readdirSync(join(cluster.nodeDir(first.node), 'backup-copy'))).toEqual([]);
      await cluster.sql(master.rw, "XA COMMIT 'open'");

      await cluster.killNode(master.id);
      const successor = await eventually('another master', async () => {
        const { epoch, master: id, nodes: all } = await cluster.status();
        return epoch > 1 && all.find((node) => node.id === id);
      });
      await orders.firstAckAfter(Date.now(), 60_000);
      await orders.stop();
      const othersBeforeDrop = new Set(others.acked);
      await cluster.sql(successor.rw, 'DROP TABLE shop.orders');
      old.orders = orders.acked;
      old.othersBeforeDrop = othersBeforeDrop;
      await others.firstAckAfter(Date.now(), 30_000);

      await cluster.healthy();
      const onMaster = ['--config', join(cluster.nodeDir((await cluster.master()).id), 'node.toml')];
      const second = await json<Manifest>('backup', 'create', ...to, ...onMaster, '--scratch', join(work, 'scratch'));
      expect(second.node).not.toBe((await cluster.master()).id);
      expect(readdirSync(join(work, 'scratch'))).toEqual([]);
      Object.assign(old, { first: first.id, second: second.id });
      await others.firstAckAfter(Date.now(), 30_000);
    } finally {
      await Promise.all([orders.stop(), others.stop()]);
    }
    old.others = others.acked;

    const slow = [PROGRAM, 'backup', 'create', ...to, '--dir', cluster.dir, '--node', '1', '--max-bandwidth', '1'];
    const interrupted = spawn(process.execPath, slow, { stdio: 'ignore' });
    const copy = join(cluster.nodeDir(1), 'backup-copy', 'data');
    await eventually('the copy begins', () => existsSync(copy));
    expect((await phxsql(...slow.slice(1))).stderr).toContain('Another backup is running on node 1.');
    interrupted.kill('SIGINT');
    expect((await once(interrupted, 'exit'))[0]).toBe(130);
    expect(existsSync(copy)).toBe(false);
    expect(await states()).toEqual(['complete', 'complete']);

    await cluster.converged();
    await cluster.cli(['backup', 'archive', ...to]);
  });

  it('undoes the DROP TABLE with nothing else lost, without the old cluster', async () => {
    const search = await phxsql(
      'log',
      'search',
      ...from,
      '--since',
      '1h',
      '--table',
      'shop.orders',
      '--kind',
      'ddl',
      '--json',
    );
    old.drop = /"gtid": ?"([^"]+)"[^{}]*DROP TABLE/.exec(search.stdout)?.[1] ?? search.stderr;

    const offset = TestCluster.nextOffset();
    const [dir, before] = [join(work, 'restored'), join(work, 'before-drop')];
    const atEnd = await json<{ backup: string }>('restore', ...from, '--dir', dir, '--port-offset', String(offset));
    expect(atEnd.backup).toBe(old.second);
    const beforeOffset = TestCluster.nextOffset();
    const flags = ['--dir', before, '--port-offset', String(beforeOffset), '--before-gtid', old.drop];
    const undone = await json<{ backup: string; gtidSet: string }>('restore', ...from, ...flags);
    expect(undone.backup).toBe(old.first);
    expect(GtidSet.parse(undone.gtidSet).contains(old.drop)).toBe(false);

    const rowsOf = async (cluster: TestCluster, table: string): Promise<Set<string>> =>
      new Set(
        (await cluster.adminQuery<{ w: number; n: number }>(1, `SELECT w, n FROM ${table}`)).map(
          ({ w, n }) => `${w}:${n}`,
        ),
      );
    {
      await using cluster = TestCluster.at(dir, offset);
      await cluster.resume();
      expect(old.others.difference(await rowsOf(cluster, 'shop.others'))).toEqual(new Set());
      expect(await cluster.adminQuery(1, "SHOW TABLES IN shop LIKE 'orders'")).toEqual([]);
    }
    await using cluster = TestCluster.at(before, beforeOffset);
    await cluster.resume();
    expect(old.orders.size).toBeGreaterThan(20);
    expect(old.orders.difference(await rowsOf(cluster, 'shop.orders'))).toEqual(new Set());
    expect(old.othersBeforeDrop.difference(await rowsOf(cluster, 'shop.others'))).toEqual(new Set());
    expect(await cluster.adminQuery(1, 'SELECT note FROM shop.notes')).toEqual([
      { note: 'across' },
      { note: 'before' },
    ]);
    expect(JSON.parse(await cluster.cli(['scheduler', 'resume', '--json'])).resumed).toEqual(['shop.runs']);
    const events = 'SELECT EVENT_NAME AS name, STATUS AS status FROM information_schema.EVENTS ORDER BY 1';
    await expect
      .poll(() => cluster.adminQuery(1, events))
      .toEqual([
        { name: 'rests', status: 'DISABLED' },
        { name: 'runs', status: 'ENABLED' },
      ]);

    const { rw } = await cluster.master();
    for (const user of [APP, NEW_ROOT]) {
      const session = await cluster.connect(rw, 'shop', user);
      await session.query('INSERT INTO notes VALUES (?)', [user.user]);
      session.destroy();
    }
    await cluster.cli(['member', 'add']);
    expect(await cluster.cli(['verify'])).toContain('no difference');
    expect(await cluster.refused('backup', 'create', ...to)).toMatch(/another cluster/);
    expect(await cluster.refused('restore', ...from)).toContain('there is a cluster in it');
  });

  it('a restore that fails names the cause and leaves nothing behind', async () => {
    const copy = join(work, 'damaged');
    const dir = join(work, 'refused');
    const refused = async (...args: string[]): Promise<string> => {
      const ports = ['--port-offset', String(TestCluster.nextOffset())];
      const { code, stderr } = await phxsql('restore', '--from', copy, '--dir', dir, ...ports, ...args);
      expect([code, existsSync(dir)], stderr).toEqual([1, false]);
      return stderr;
    };
    expect(await refused()).toContain(`The directory ${copy} does not exist.`);
    mkdirSync(copy);
    expect(await refused()).toContain(`There is no complete backup in ${copy}.`);
    cpSync(target, copy, { recursive: true });
    expect(await refused()).toContain('is encrypted, and no key was given');
    const piece = join(copy, 'backups', old.second, 'data-000001.zst.enc');
    const bytes = readFileSync(piece);
    writeFileSync(piece, bytes.with(100, (bytes[100] as number) ^ 1));
    expect(await refused('--key-file', keyFile)).toContain(`${piece} is damaged`);
    rmSync(piece);
    expect(await refused('--key-file', keyFile)).toContain(`${piece} is missing`);

    mkdirSync(dir);
    writeFileSync(join(dir, 'precious'), '');
    expect((await phxsql('restore', ...from, '--dir', dir)).stderr).toContain('it contains precious');
    expect(readdirSync(dir)).toEqual(['precious']);
  });

  it('prunes the first backup, and verifies the second', async () => {
    expect(await json('backup', 'prune', ...from, '--keep', '1', '--dry-run')).toMatchObject({ removed: [old.first] });
    expect(await states()).toEqual(['complete', 'complete']);
    expect(await json('backup', 'prune', ...from, '--keep', '1')).toMatchObject({
      removed: [old.first],
      kept: [old.second],
    });
    expect((await phxsql('backup', 'list', '--from', target)).stdout).toMatch(
      new RegExp(`^ *${old.second} +complete`, 'm'),
    );
    const scratch = join(work, 'scratch');
    const { code, stdout, stderr } = await phxsql('backup', 'verify', ...from, '--scratch', scratch);
    expect(code, stderr).toBe(0);
    expect(stdout).toMatch(
      new RegExp(`^Backup ${old.second} and [1-9]\\d* archived transactions? were restored, and all \\d+ tables`),
    );
    expect(readdirSync(scratch)).toEqual([]);
  });
});
