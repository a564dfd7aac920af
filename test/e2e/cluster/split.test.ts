import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { Connection, RowDataPacket } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { withMariadbCluster, withMariadbConnector } from '../../../examples/mariadb-connector.ts';
import { withMysql2 } from '../../../examples/mysql2.ts';
import { type Ports, withSequelize } from '../../../examples/sequelize.ts';
import { withTypeOrm } from '../../../examples/typeorm.ts';
import { type HostPort, runToEnd, TestCluster } from '../../support/cluster.ts';
import { count, EXTRA } from '../../support/tier.ts';
import { eventually, FAILOVER_MS, promisedWithin } from '../../support/wait.ts';

const run = promisify(execFile);
const ROOT_PASSWORD = 'test root password';

/** The statement-aware port of a real cluster. */
describe('the statement-aware port of a cluster', () => {
  let cluster: TestCluster;
  const at = (node: number): HostPort => ({ host: '127.0.0.1', port: 54323 + cluster.offset + 10 * (node - 1) });
  const connect = (node = 1, database = 'd'): Promise<Connection> => cluster.connect(at(node), database);
  /** The node whose mysqld ran a read of this session. */
  const readAt = async (connection: Connection): Promise<number> => {
    const [rows] = await connection.query<RowDataPacket[]>('/*phxsql:slave*/ SELECT @@server_id AS id');
    return idOf.get(Number(rows[0]?.['id'])) ?? 0;
  };
  const writeAt = async (connection: Connection): Promise<number> => {
    const [rows] = await connection.query<RowDataPacket[]>('SELECT @@server_id AS id');
    return idOf.get(Number(rows[0]?.['id'])) ?? 0;
  };
  /** Maps each server_id to its node. */
  const idOf = new Map<number, number>();

  beforeAll(async () => {
    // Sessions that block an applier are not killed, because a test below stalls a replica by locking a row.
    cluster = await TestCluster.start({ config: '[flow]\nkill_blockers_after_ms = 0\n[split]\nreads = "replicas"\n' });
    const { nodes } = await cluster.healthy();
    for (const { id } of nodes) {
      const [row] = await cluster.adminQuery<{ id: number }>(id, 'SELECT @@server_id AS id');
      idOf.set(Number(row!.id), id);
    }
    const connection = await cluster.connect(at(2));
    await connection.query(
      'CREATE DATABASE d; CREATE TABLE d.t (id INT PRIMARY KEY, v INT); INSERT INTO d.t VALUES (1, 0)',
    );
    await connection.end();
  });
  afterAll(() => cluster?.destroy());

  it('reads its own writes at replicas, from every node, while others write', async () => {
    const writers = [1, 2, 3].map(async (node) => {
      const connection = await connect(node);
      try {
        let atReplicas = 0;
        for (let i = 1; i <= count(500, 60); i += 1) {
          await connection.query('REPLACE INTO t VALUES (?, ?)', [100 + node, i]);
          const [rows] = await connection.query<RowDataPacket[]>('SELECT v, ? AS n FROM t WHERE id = ?', [
            i,
            100 + node,
          ]);
          expect(rows[0]?.['v'], `node ${node}`).toBe(i);
          const [replicaRow] = await connection.query<RowDataPacket[]>(
            '/*phxsql:slave*/ SELECT v, @@server_id AS id FROM t WHERE id = ?',
            [100 + node],
          );
          expect(replicaRow[0]?.['v'], `node ${node}`).toBe(i);
          const { master } = await cluster.status();
          if (idOf.get(Number(replicaRow[0]?.['id'])) !== master) atReplicas += 1;
        }
        return atReplicas;
      } finally {
        await connection.end();
      }
    });
    for (const atReplicas of await Promise.all(writers)) expect(atReplicas).toBeGreaterThan(0);
  });

  describe('in full', EXTRA, () => {
    it('a replica whose applier is stalled does not serve the read', async () => {
      const { master } = await cluster.healthy();
      const local = (await cluster.replicas())[0]!.id;
      const connection = await connect(local);
      expect(await readAt(connection)).toBe(local);
      const holder = await cluster.admin(local);
      await holder.query('BEGIN');
      await holder.query('SELECT * FROM d.t WHERE id BETWEEN 190 AND 210 FOR SHARE');
      try {
        await connection.query('REPLACE INTO t VALUES (200, 1)');
        const [there] = await cluster.adminQuery<{ n: number }>(local, 'SELECT COUNT(*) AS n FROM d.t WHERE id = 200');
        expect(Number(there!.n)).toBe(0); // A read on this replica would miss the row.
        const [rows] = await connection.query<RowDataPacket[]>('SELECT v FROM t WHERE id = 200');
        expect(rows).toHaveLength(1);
        expect(await readAt(connection)).toBe(master);
      } finally {
        holder.destroy();
      }
      await eventually('the replica to be read from again', async () => (await readAt(connection)) === local);
      await connection.end();
    });

    it('an idle session survives a failover, and other sessions get an error that gives the reason', async () => {
      const { master } = await cluster.healthy();
      const local = (await cluster.replicas())[0]!.id;
      const [calm, prepared, inside, fragile] = await Promise.all([1, 2, 3, 4].map(() => connect(local)));
      await calm!.query("SET SESSION time_zone = '+05:00', group_concat_max_len = 4096");
      await calm!.query('REPLACE INTO t VALUES (300, 1)');
      const statement = await prepared!.prepare('REPLACE INTO t VALUES (?, ?)');
      await statement.execute([301, 1]);
      await inside!.beginTransaction();
      await inside!.query('REPLACE INTO t VALUES (302, 1)');
      await fragile!.query('SET @a = 1');
      const heard = new Promise<Error>((resolve) => fragile!.on('error', resolve as never));
      await cluster.killMysqld(master!);
      expect((await heard).message).toMatch(/phxsql: session closed|closed state|lost/);
      await expect(inside!.commit()).rejects.toMatchObject({ errno: 1213, message: expect.stringMatching(/was lost/) });
      const next = await promisedWithin(FAILOVER_MS, 'another master', async () => {
        const status = await cluster.status();
        return status.master !== null && status.epoch > 0 && status.master !== master && status.master;
      });
      await calm!.query('REPLACE INTO t VALUES (300, 2)');
      expect(await writeAt(calm!)).toBe(next);
      const [zone] = await calm!.query<RowDataPacket[]>(
        'SELECT @@time_zone AS z, @@group_concat_max_len AS n, DATABASE() AS d',
      );
      expect(zone[0]).toEqual({ z: '+05:00', n: 4096, d: 'd' });
      await statement.execute([301, 2]);
      const [rows] = await calm!.query<RowDataPacket[]>(
        'SELECT id, v FROM t WHERE id BETWEEN 300 AND 302 ORDER BY id FOR UPDATE',
      );
      expect(rows).toEqual([
        { id: 300, v: 2 },
        { id: 301, v: 2 },
      ]);
      for (const connection of [calm, prepared, inside]) await connection!.end();
      await cluster.healthy();
    });

    it('no acknowledged write is lost and none runs twice over failovers', async () => {
      const acknowledged: number[] = [];
      let unknown = 0;
      let stop = false;
      const setup = await connect(1);
      await setup.query('CREATE TABLE IF NOT EXISTS journal (n INT, KEY (n))');
      await setup.end();
      const write = async (node: number): Promise<void> => {
        let connection: Connection | null = null;
        for (let i = 0; !stop; i += 1) {
          const n = node * 1_000_000 + i;
          try {
            if (connection === null) {
              connection = await connect(node);
              connection.on('error', () => {});
            }
            await connection.query('INSERT INTO journal VALUES (?)', [n]);
            acknowledged.push(n);
          } catch {
            unknown += 1;
            connection?.destroy();
            connection = null;
          }
        }
        connection?.destroy();
      };
      const writers = [1, 2, 3].map(write);
      for (let i = 0; i < 2; i += 1) {
        const before = acknowledged.length;
        await eventually('writes', () => acknowledged.length > before + 50);
        const { master } = await cluster.status();
        if (i === 0) await cluster.killMysqld(master!);
        else await cluster.cli(['switchover']);
        await cluster.healthy();
      }
      stop = true;
      await Promise.all(writers);
      const reader = await connect(1);
      const [rows] = await reader.query<RowDataPacket[]>('SELECT n, COUNT(*) AS c FROM journal GROUP BY n FOR UPDATE');
      const counts = new Map(rows.map((row) => [Number(row['n']), Number(row['c'])]));
      expect(acknowledged.filter((n) => counts.get(n) !== 1)).toEqual([]);
      expect([...counts.values()].filter((count) => count > 1)).toEqual([]);
      expect(counts.size).toBeLessThanOrEqual(acknowledged.length + unknown);
      await reader.end();
    });

    it('sysbench runs through every port, with and without prepared statements', async () => {
      const { nodes } = await cluster.healthy();
      const { rw, ro } = nodes[0]!;
      const args = (what: string, port: number, command: string, mode: string): string[] => [
        ...[what, '--mysql-host=127.0.0.1', `--mysql-port=${port}`, '--mysql-user=root'],
        ...[`--mysql-password=${ROOT_PASSWORD}`, '--mysql-db=d', '--tables=2', '--table-size=500', '--threads=4'],
        ...['--time=5', `--db-ps-mode=${mode}`, '--mysql-ignore-errors=1213,1205,1020', command],
      ];
      await runToEnd('sysbench', args('oltp_read_write', rw.port, 'prepare', 'disable'), 120_000);
      // The replica that serves the reads must have the last row that was written.
      await eventually('the tables at the replicas', async () => {
        const reader = await cluster.connect(ro, 'd');
        const [[row]] = await reader.query<RowDataPacket[]>('SELECT COUNT(*) AS n FROM sbtest2').catch(() => [[]]);
        reader.destroy();
        return row?.['n'] === 500;
      });
      for (const mode of ['disable', 'auto']) {
        for (const [what, port] of [
          ['oltp_read_write', rw.port],
          ['oltp_read_write', at(1).port],
          ['oltp_read_only', ro.port],
        ] as const) {
          const output = await runToEnd('sysbench', args(what, port, 'run', mode), 60_000);
          expect(output).toMatch(/reconnects:\s+0 /);
          expect(Number(/transactions:\s+(\d+)/.exec(output)?.[1])).toBeGreaterThan(0);
        }
      }
      await runToEnd('sysbench', args('oltp_read_write', rw.port, 'cleanup', 'disable'), 60_000);
    });

    describe('the programs in examples/ work unchanged', () => {
      const user = { host: '127.0.0.1', user: 'root', password: ROOT_PASSWORD, database: 'd' };
      const ports = async (): Promise<Ports> => {
        const { nodes } = await cluster.healthy();
        return { ...user, rw: nodes[0]!.rw.port, ro: nodes.map(({ ro }) => ro.port) };
      };

      it('mysql2 works with a pool for each port', async () => {
        expect(await withMysql2(await ports())).toEqual({ written: 150, read: 150, balance: 80 });
      });

      it("MariaDB's connector works with a pool for each port", async () => {
        expect(await withMariadbCluster(await ports())).toEqual({ written: 3, read: 3 });
      });

      it("MariaDB's connector works with this port alone", async () => {
        expect(await withMariadbConnector({ ...user, split: at(1).port })).toEqual({ mine: 1, batch: 4 });
      });

      it('Sequelize works with its own read replication', async () => {
        expect(await withSequelize(await ports())).toEqual({ written: 150, read: 150, inTransaction: 2 });
      });

      it('TypeORM works with its own read replication', async () => {
        const { written, read } = await withTypeOrm(await ports());
        expect(written).toBeGreaterThanOrEqual(2);
        expect(read).toBe(written);
      });
    });

    it('mysqldump piped into mysql works from and to every port', async () => {
      const { nodes } = await cluster.healthy();
      const { rw, ro } = nodes[0]!;
      const client = (port: number): string =>
        quote(['--no-defaults', '-h127.0.0.1', `-P${port}`, '-uroot', `-p${ROOT_PASSWORD}`]);
      for (const [name, from, to] of [
        ['copy1', at(1).port, at(2).port],
        ['copy2', ro.port, rw.port],
        ['copy3', rw.port, at(1).port],
      ] as const) {
        const setup = await connect(1);
        await setup.query(`DROP DATABASE IF EXISTS ${name}`);
        await setup.query(`CREATE DATABASE ${name}`);
        await setup.end();
        const dump = `mysqldump ${client(from)} --no-tablespaces --single-transaction d t`;
        await run('sh', ['-c', `${dump} | mysql ${client(to)} ${name}`]);
        const check = await cluster.connect(rw, 'd');
        const [rows] = await check.query<RowDataPacket[]>(
          `SELECT COUNT(*) AS n FROM ${name}.t UNION ALL SELECT COUNT(*) FROM d.t`,
        );
        expect(rows[0]?.['n'], name).toBe(rows[1]?.['n']);
        expect(rows[0]?.['n'], name).toBeGreaterThan(0);
        await check.end();
      }
    });
  });
});

const quote = (args: readonly string[]): string => args.map((arg) => `'${arg}'`).join(' ');
