import { execFile } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { BIN, TestCluster } from '../../support/cluster.ts';
import { PlainServer } from '../../support/plain-server.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';

const ROWS = 10_000;
const GTIDS = ['--gtid-mode=ON', '--enforce-gtid-consistency=ON'];
const run = promisify(execFile);

describe('an existing server becomes node 1 of a cluster', () => {
  let home = '';
  let server: PlainServer;
  let cluster: TestCluster | null = null;

  beforeAll(async () => {
    home = mkdtempSync(join(tmpdir(), 'phx-e2e-adopt-'));
    server = await PlainServer.make(home);
  });
  afterAll(async () => {
    await server?.kill();
    await cluster?.destroy();
    rmSync(home, { recursive: true, force: true });
  });

  const equal = () => eventually('equal checksums', async () => new Set(await cluster!.checksums('shop')).size === 1);

  const adopt = async (): Promise<string> => {
    const offset = TestCluster.nextOffset();
    const dir = join(home, 'cluster');
    const args = ['init', '--adopt', '--datadir', server.datadir, '--dir', dir, '--port-offset', String(offset)];
    const { stderr } = await run(process.execPath, [BIN, ...args], { timeout: 200_000 });
    cluster = TestCluster.at(dir, offset);
    return stderr;
  };
  /** Returns the refusal, and checks that nothing is left behind and that the server is unchanged. */
  const refused = async (): Promise<string> => {
    const before = readdirSync(server.datadir).filter((name) => /binlog|auto\.cnf/.test(name));
    const { code, stderr } = await adopt().then(
      (said) => ({ code: 0, stderr: said }),
      (error: { code: number; stderr: string }) => error,
    );
    expect(code, stderr).toBe(1);
    expect(existsSync(join(home, 'cluster'))).toBe(false);
    expect(readdirSync(server.datadir).filter((name) => /binlog|auto\.cnf|phxsql/.test(name))).toEqual(before);
    return stderr;
  };

  test('a server that is running or was not shut down cleanly is refused with a hint', async () => {
    await server.start(GTIDS);
    await server.query('CREATE DATABASE shop', 'CREATE TABLE shop.old (id INT PRIMARY KEY) ENGINE=MyISAM');
    expect(await refused()).toMatch(
      /its server is still running \(process \d+\)[\s\S]*hint: shut it down cleanly first/,
    );
    await server.kill();
    expect(await refused()).toMatch(/it was not shut down cleanly[\s\S]*hint: start it with its own configuration/);
  });

  test('a table that is not InnoDB is refused with a hint', async () => {
    await server.start(GTIDS);
    await server.stop();
    expect(await refused()).toMatch(
      /not InnoDB: shop\.old \(MyISAM\)[\s\S]*hint: convert each of them with ALTER TABLE/,
    );
  });

  test('a server with gtid_mode OFF is refused with a hint', async () => {
    await server.start(['--gtid-mode=OFF_PERMISSIVE', '--enforce-gtid-consistency=ON']);
    await server.query('ALTER TABLE shop.old ENGINE=InnoDB');
    await server.stop();
    expect(await refused()).toMatch(/a transaction without GTID[\s\S]*hint: turn GTIDs on/);
  });

  test('data of another MySQL series than the local mysqld is refused with a hint', async () => {
    const history = join(server.datadir, 'mysql_upgrade_history');
    const before = readFileSync(history, 'utf8');
    writeFileSync(history, before.replace(/"version"\s*:\s*"[\d.]+/, '"version":"8.4.3'));
    expect(await refused()).toMatch(
      /its data was written by MySQL 8\.4\.3, but the mysqld found here is[\s\S]*hint: .*PHXSQL_MYSQLD/,
    );
    rmSync(history); // MySQL 8.0 does not record its version.
    expect(await refused()).toContain('its data was written by MySQL 8.0, but the mysqld found here is');
    writeFileSync(history, before);
  });

  test(`a server with ${ROWS} rows is adopted: the rows are there, and its accounts work but cannot bypass the log`, async () => {
    await server.start(GTIDS);
    await server.query(
      'USE shop',
      'SET SESSION cte_max_recursion_depth = 100000',
      'CREATE TABLE shop.t (id INT PRIMARY KEY, v VARCHAR(64))',
      `INSERT INTO shop.t WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${ROWS})
         SELECT i, SHA2(i, 224) FROM n`,
      'CREATE EVENT shop.off ON SCHEDULE EVERY 1 SECOND DISABLE DO DELETE FROM shop.t',
      'CREATE EVENT shop.replicated ON SCHEDULE EVERY 1 SECOND DISABLE ON SLAVE DO DELETE FROM shop.t',
      "CREATE USER root@'%' IDENTIFIED BY 'test root password'",
      "GRANT ALL ON *.* TO root@'%' WITH GRANT OPTION",
      'CREATE USER app',
      'GRANT SELECT ON `sh%`.* TO app',
    );
    const [own] = await server.query<{ gtids: string; uuid: string }>(
      'SELECT @@gtid_executed AS gtids, @@server_uuid AS uuid',
    );
    await server.stop();
    writeFileSync(join(server.datadir, 'phxsql_history'), 'of another cluster\n');
    const said = await adopt();
    expect(existsSync(join(home, 'cluster', 'node-1', 'mysql', 'phxsql_history'))).toBe(false);
    expect(said).toMatch(/revoking from 'root'@'%' the privileges that could bypass the log: .*SUPER/);
    expect(said).toContain('should run: shop.replicated. They are paused.');
    expect(existsSync(server.datadir)).toBe(false);
    expect(readdirSync(join(home, 'cluster', 'node-1', 'adopted-binlogs'))).toContain('binlog.index');

    await cluster!.resume();
    const { nodes, master, gtid } = await cluster!.converged();
    expect({ master, nodes: nodes.length }).toEqual({ master: 1, nodes: 1 });
    await eventually('the warning', async () =>
      (await cluster!.status()).warnings.join().includes('paused 1 scheduled event (shop.replicated)'),
    );
    await cluster!.cli(['scheduler', 'resume', '--except', 'shop.replicated']);
    // The cluster begins with the server's own GTIDs and a marker, which no other server has.
    const start = own!.gtids.replaceAll('\n', '');
    expect(gtid).not.toBe(start);
    expect(gtid.startsWith(start.split(':')[0]!)).toBe(true);
    const [row] = await cluster!.sql(nodes[0]!.rw, 'SELECT COUNT(*) AS n, @@server_uuid AS uuid FROM shop.t');
    expect(row).toEqual({ n: ROWS, uuid: own!.uuid });
    await cluster!.sql(nodes[0]!.rw, 'INSERT INTO shop.t VALUES (0, ?)', ['by a client of the cluster']);
    const app = await cluster!.connect(nodes[0]!.rw, 'shop', { user: 'app', password: '' });
    await app.query('SELECT * FROM t LIMIT 1').finally(() => app.destroy());
    for (const statement of ['SET SESSION sql_log_bin=0', 'SHUTDOWN', 'DROP USER phxsql_agent@localhost']) {
      await expect(cluster!.sql(nodes[0]!.rw, statement), statement).rejects.toThrow(/denied/i);
    }
  });

  test.runIf(FULL)('two joining nodes clone its data by themselves and end up equal', async () => {
    for (const id of [2, 3]) {
      await cluster!.cli(['member', 'add', '--timeout', '150']);
      await cluster!.converged();
      const [row] = await eventually(`the rows of node ${id}`, () =>
        cluster!.adminQuery<{ n: number }>(id, 'SELECT COUNT(*) AS n FROM shop.t'),
      );
      expect(row?.n).toBe(ROWS + 1);
    }
    await equal();
    // This must mark the event on the replicas as not running there, and not as disabled everywhere.
    await cluster!.sql((await cluster!.master()).rw, "ALTER EVENT shop.off COMMENT 'of last year'");
    await cluster!.converged();
    // The cluster survives the loss of the adopted server.
    await cluster!.killNode(1);
    const master = await cluster!.master();
    await cluster!.sql(master.rw, 'INSERT INTO shop.t VALUES (-1, ?)', ['after it']);
    await eventually('the event has its state', async () => {
      const [event] = await cluster!.adminQuery<{ status: string }>(
        master.id,
        "SELECT STATUS AS status FROM information_schema.EVENTS WHERE EVENT_NAME = 'off'",
      );
      expect(event?.status).not.toBe('ENABLED');
      return event?.status === 'DISABLED';
    });
    await cluster!.converged();
    await equal();
  });
});
