/** What the tests of a standby cluster share: a stock MySQL server as the source, and a standby made from a source. */
import { execFile } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect } from 'vitest';
import type { MysqlInstall } from '../../../base/mysql-install.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import type { ClusterStatus } from '../../../observe/status/status.ts';
import { program, TestCluster } from '../../support/cluster.ts';
import { PlainServer } from '../../support/plain-server.ts';
import { eventually } from '../../support/wait.ts';

export const MOVER_PASSWORD = "the mover's \\password";
export const APP = { user: 'app', password: 'app password' };
export const GTIDS = ['--gtid-mode=ON', '--enforce-gtid-consistency=ON'];

export type Ran = Readonly<{ code: number; stdout: string; stderr: string }>;

export function phxsql(...args: string[]): Promise<Ran> {
  const env = { ...process.env, PHXSQL_ROOT_PASSWORD: 'test root password' };
  return promisify(execFile)(process.execPath, [program(), ...args], { env, timeout: 200_000 }).then(
    (output) => ({ code: 0, ...output }),
    (error: Ran) => error,
  );
}

export function secretFile(home: string, name: string, text: string): string {
  const file = join(home, name);
  writeFileSync(file, `${text}\n`, { mode: 0o600 });
  return file;
}

/** A MySQL server outside PhxSQL that listens on loopback. */
export class StockSource {
  readonly server: PlainServer;
  readonly port = 3306 + TestCluster.nextOffset();
  readonly url: string;
  readonly passwordFile: string;

  private constructor(server: PlainServer, passwordFile: string) {
    this.server = server;
    this.url = `mysql://mover@127.0.0.1:${this.port}?ssl-ca=${server.datadir}/ca.pem`;
    this.passwordFile = passwordFile;
  }

  static async make(home: string, install?: MysqlInstall): Promise<StockSource> {
    const server = await PlainServer.make(join(home, 'source'), install);
    return new StockSource(server, secretFile(home, 'mover.password', MOVER_PASSWORD));
  }

  start(settings: readonly string[] = GTIDS): Promise<void> {
    return this.server.start(['--skip-networking=OFF', '--bind-address=127.0.0.1', `--port=${this.port}`, ...settings]);
  }

  /** Creates the account of the standby, without privileges, and an application with one table. */
  async populate(): Promise<void> {
    await this.server.query(
      `CREATE USER mover IDENTIFIED BY ${JSON.stringify(MOVER_PASSWORD)}`,
      `CREATE USER app IDENTIFIED BY '${APP.password}'`,
      'CREATE DATABASE shop',
      'GRANT ALL ON shop.* TO app',
      'CREATE TABLE shop.orders (w INT, n INT, PRIMARY KEY (w, n))',
    );
  }

  async allowFollowing(): Promise<void> {
    await this.server.query(
      "INSTALL PLUGIN clone SONAME 'mysql_clone.so'",
      'GRANT REPLICATION SLAVE, REPLICATION CLIENT, BACKUP_ADMIN, SYSTEM_VARIABLES_ADMIN ON *.* TO mover',
      'GRANT SELECT, SHOW VIEW, TRIGGER, EVENT, LOCK TABLES ON *.* TO mover',
    );
  }

  async executed(): Promise<string> {
    const [row] = await this.server.query<{ gtids: string }>('SELECT @@gtid_executed AS gtids');
    return row?.gtids ?? '';
  }
}

/** Returns the end of a URL that names this cluster. */
export const authorityOf = ({ dir }: Pick<TestCluster, 'dir'>): string => `?ssl-ca=${dir}/ca/ca.pem`;

/** Runs `init --follow`, and returns a cluster of one node that has not been started. */
export async function initStandby(
  dir: string,
  url: string,
  passwordFile: string,
  ...more: string[]
): Promise<TestCluster> {
  const offset = TestCluster.nextOffset();
  const where = ['--dir', dir, '--port-offset', String(offset)];
  const { code, stderr } = await phxsql('init', '--follow', url, '--password-file', passwordFile, ...where, ...more);
  expect(code, stderr).toBe(0);
  return TestCluster.at(dir, offset);
}

export const statusOf = async (cluster: TestCluster): Promise<ClusterStatus> =>
  (await cluster.status()) as unknown as ClusterStatus;

/** Waits until the standby has a master, and its log has `gtids`. */
export async function untilItHas(standby: TestCluster, gtids: string): Promise<void> {
  await eventually('the standby has the transactions of the source', async () => {
    const { gtid, master, standby: state, nodes } = await statusOf(standby);
    const lacks = GtidSet.parse(gtids.replaceAll('\n', '')).subtract(GtidSet.parse(gtid));
    const why = JSON.stringify([state, nodes.map(({ reason }) => reason)]);
    expect({ lacks: lacks.toString(), hasMaster: master !== null }, why).toEqual({ lacks: '', hasMaster: true });
    return true;
  });
}

/** Runs `sql` on the source, and returns its GTID once the standby has stopped at it. */
export async function stopWith(standby: TestCluster, source: StockSource, sql: string): Promise<string> {
  await source.server.query(sql);
  return await eventually('the standby stops', async () => {
    const error = (await statusOf(standby)).standby?.error ?? '';
    expect(error).toContain('applier error');
    return /in transaction (\S+)/.exec(error)?.[1] ?? '';
  });
}

/** Lists the files below `dir` that contain `text`. */
export function filesWith(dir: string, text: string): readonly string[] {
  return readdirSync(dir, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .filter((file) => readFileSync(file).includes(text));
}
