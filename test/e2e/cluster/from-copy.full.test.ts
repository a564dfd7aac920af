/** Snapshots of a busy replica, of a standby and of a whole cluster become clusters of their own. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { batchHoles } from '../../../mysql/gtid/batch-gtids.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { program, TestCluster } from '../../support/cluster.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { Writers } from '../../support/workloads/writers.ts';
import { authorityOf, initStandby, phxsql, statusOf, untilItHas } from '../standby/site.ts';
import { EVENT_STATES, initFromCopy, SHOP, snapshotOf, stateOf } from './copies.ts';

const SETTINGS = '[server]\npartial_revokes = true\n[mysqld]\nlower_case_table_names = 1';
const COUNT = 'SELECT COUNT(*) AS n FROM shop.orders';
const ALL_DISABLED = ['bill', 'off'].map((name) => ({ name, status: 'DISABLED' }));

describe.runIf(FULL)('init --from-copy', () => {
  let home = '';
  let original: TestCluster;

  beforeAll(async () => {
    home = mkdtempSync(join(tmpdir(), 'phx-e2e-copies-'));
    original = await TestCluster.start({ config: SETTINGS, longLease: true });
    await original.sql((await original.healthyMaster()).rw, SHOP);
  });
  afterAll(async () => {
    await original?.destroy();
    if (process.env['PHXSQL_TEST_KEEP'] !== '1') rmSync(home, { recursive: true, force: true });
  });

  test("a busy replica's data has no holes and no channel, and its events stay disabled on the next master", async () => {
    const { rw } = await original.healthyMaster();
    const [replica] = await original.replicas();
    await original.converged();
    const writers = await Writers.start(original, 8, [rw]);
    await eventually('many commits', async () => writers.acked.size > 1000);
    const snapshot = await snapshotOf(original.nodeDir(replica?.id ?? 0), join(home, 'replica')).finally(() =>
      writers.stop(),
    );
    const made = await initFromCopy(snapshot, join(home, 'of-replica'));
    await using copy = made.copy;
    expect(made.said).toContain('does not say which of its replicated events');
    await copy.resume();
    await copy.cli(['member', 'add']);
    const { gtid } = await copy.converged();
    expect(batchHoles(GtidSet.parse(gtid)).toString()).toBe('');
    await copy.cli(['switchover', '2']);
    const next = await copy.healthyMaster();
    expect(await copy.sql(next.rw, EVENT_STATES)).toEqual(ALL_DISABLED);
    await copy.cli(['switchover', '1']);
    const back = await copy.healthyMaster();
    expect(await copy.sql(back.rw, EVENT_STATES)).toEqual(ALL_DISABLED);
    expect(await copy.sql(back.rw, 'SELECT @@lower_case_table_names AS names, @@partial_revokes AS revokes')).toEqual([
      { names: 1, revokes: 1 },
    ]);
    const gaps = 'SELECT w FROM kills.acked GROUP BY w HAVING COUNT(*) <> MAX(n)';
    if (writers.errors.length === 0) expect(await copy.sql(back.rw, gaps)).toEqual([]);
  });

  test("a standby's data forgets its source, and takes writes", async () => {
    const { rw } = await original.healthyMaster();
    const url = `phxsql://${rw.host}:${rw.port}${authorityOf(original)}`;
    await using standby = await initStandby(join(home, 'standby'), url, join(original.dir, 'cluster.secret'));
    await standby.resume();
    await original.sql(rw, 'INSERT INTO shop.orders VALUES (4)');
    await untilItHas(standby, (await original.status()).gtid);
    await standby.adminQuery(1, 'FLUSH NO_WRITE_TO_BINLOG ENGINE LOGS');
    const snapshot = await snapshotOf(standby.nodeDir(1), join(home, 'standby-snapshot'));
    await standby.cli(['cluster', 'stop']);
    await original.sql(rw, 'INSERT INTO shop.orders VALUES (5)');
    await using copy = (await initFromCopy(join(snapshot, 'mysql'), join(home, 'of-standby'))).copy;
    await copy.resume();
    const master = await copy.healthyMaster();
    expect((await statusOf(copy)).standby ?? null).toBeNull();
    expect(await copy.adminQuery(1, 'SELECT Host FROM mysql.slave_master_info')).toEqual([]);
    await copy.sql(master.rw, 'INSERT INTO shop.orders VALUES (5)');
    expect(await copy.sql(master.rw, COUNT)).toEqual([{ n: 5 }]);
  });

  test('a prepared XA transaction is rolled back, and the first host of several gets the data', async () => {
    const { id, rw } = await original.healthyMaster();
    await original.sql(rw, "XA START 'x'; INSERT INTO shop.orders VALUES (6); XA END 'x'; XA PREPARE 'x'");
    await original.adminQuery(id, 'FLUSH NO_WRITE_TO_BINLOG ENGINE LOGS');
    const snapshot = await snapshotOf(original.nodeDir(id), join(home, 'with-xa'));
    await original.sql((await original.master()).rw, "XA ROLLBACK 'x'");

    const [out, dataDir] = [join(home, 'hosts'), join(home, 'host-data')];
    await phxsql('init', '--hosts', '127.0.0.1', '--data-dir', dataDir, '--out', out);
    const [config, secretFile] = [join(out, 'node-1', 'node.toml'), join(out, 'node-1', 'secret')];
    const run = () => phxsql('init', '--from-copy', snapshot, '--config', config, '--json');
    expect((await run()).stderr).toContain('Set lower_case_table_names = "1" for every node');
    const text = readFileSync(config, 'utf8').replace(/^\[mysqld\]$/m, '');
    writeFileSync(config, `${text}\n[mysqld]\nlower_case_table_names = 1\n`);
    const secret = readFileSync(secretFile);
    writeFileSync(secretFile, readFileSync(join(original.dir, 'cluster.secret')));
    expect((await run()).stderr).toContain("has the original's secret");
    writeFileSync(secretFile, secret);
    const { code, stdout, stderr } = await run();
    expect(code, stderr).toBe(0);
    expect(JSON.parse(stdout)).toMatchObject({ rolledBackXa: [expect.stringContaining('78')] });
    expect(existsSync(join(dataDir, 'mysql', 'shop', 'orders.ibd'))).toBe(true);
  });

  test('of a stopped cluster the newest node is taken, also after Ctrl-C, and nothing in it changes', async () => {
    if ((await original.healthyMaster()).id === 1) await original.cli(['switchover', '2']);
    await original.cli(['node', 'stop', '1']);
    const { rw } = await original.master();
    await original.sql(rw, 'INSERT INTO shop.orders VALUES (7)');
    const rows = await original.sql(rw, COUNT);
    await original.cli(['cluster', 'stop']);
    const untouched = stateOf(original.dir);

    const dir = join(home, 'of-all');
    const where = ['--dir', dir, '--port-offset', String(TestCluster.nextOffset())];
    const child = spawn(process.execPath, [program(), 'init', '--from-copy', original.dir, ...where]);
    let said = '';
    child.stderr.on('data', (chunk) => {
      said += chunk;
      if (said.includes('Starting MySQL') && !child.killed) child.kill('SIGINT');
    });
    expect((await once(child, 'close'))[0], said).toBe(130);
    expect(existsSync(dir)).toBe(false);

    const made = await initFromCopy(original.dir, dir);
    await using copy = made.copy;
    expect(made.said).toMatch(/Taking \S+node-[23]\/mysql, because/);
    expect(stateOf(original.dir)).toEqual(untouched);
    await copy.resume();
    expect(await copy.sql((await copy.healthyMaster()).rw, COUNT)).toEqual(rows);
  });
});
