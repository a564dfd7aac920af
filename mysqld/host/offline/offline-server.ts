// Runs a private mysqld on a data directory that no node is using.

import { randomBytes } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Connection } from 'mysql2/promise';
import { delay } from '../../../base/async.ts';
import { PhxError, reasonOf } from '../../../base/errors.ts';
import type { MysqlInstall } from '../../../base/mysql-install.ts';
import type { Clock } from '../../../base/ports.ts';
import { connectToMysql } from '../../../base/system/mysql-connection.ts';
import { type CommandResult, dyingWithUs, runCommand } from '../../../base/system/run-command.ts';
import { TemporaryFolder } from '../../../base/system/temporary-folder.ts';
import type { Row } from '../../mysqld-admin.ts';
import { mysqldEnv } from '../../mysqld-command.ts';
import { requireUnhindered } from '../files/confinement.ts';
import { complaintsIn, KILLED_HINT } from './mysqld-complaint.ts';

/** Crash recovery of a large server takes minutes; one that was stopped in order opens in seconds. */
const START_MS_MAX = 600_000;
const POLL_MS = 50;
/** The account for `withGrantTables`. It exists only while the server runs. */
const USER = 'phxsql_offline';

export type OfflineServerOptions = Readonly<{
  install: MysqlInstall;
  datadir: string;
  /** More options, in addition to those for the socket and for keeping others out. */
  args: readonly string[];
  clock: Clock;
  /** Only with its grant tables does mysqld know the functions of components, such as MD5(). The binlog must be off. */
  withGrantTables?: boolean;
  /** An account with all privileges that the data has already. With it, mysqld uses its grant tables too. */
  account?: Readonly<{ user: string; password: string }>;
}>;

export type Login = Readonly<{ socketPath: string; user: string; password?: string }>;

/**
 * Runs a mysqld on an existing data directory, reachable only through a socket in a private folder. By default it skips
 * the grant tables until FLUSH PRIVILEGES. It dies with this process, and `stop` shuts it down cleanly.
 */
export class OfflineServer implements AsyncDisposable {
  readonly #work: TemporaryFolder;
  readonly login: Login;
  readonly #connection: Connection;
  readonly #ended: Promise<CommandResult>;
  readonly #abort: AbortController;
  #stopped = false;

  private constructor(
    work: TemporaryFolder,
    login: Login,
    connection: Connection,
    ended: Promise<CommandResult>,
    abort: AbortController,
  ) {
    this.#work = work;
    this.login = login;
    this.#connection = connection;
    this.#ended = ended;
    this.#abort = abort;
  }

  /** Throws MYSQL_UNSUITABLE with mysqld's first errors. Its cause is all that mysqld said. */
  static async start({
    install,
    datadir,
    args,
    clock,
    withGrantTables = false,
    account,
  }: OfflineServerOptions): Promise<OfflineServer> {
    const work = new TemporaryFolder(join(tmpdir(), 'phxsql-offline-'));
    const socket = join(work.path, 's');
    const initFile = join(work.path, 'init.sql');
    const login = {
      socketPath: socket,
      ...(withGrantTables ? await writeAccount(initFile) : (account ?? { user: 'root' })),
    };
    const abort = new AbortController();
    const argv = dyingWithUs([
      ...install.command,
      '--no-defaults',
      ...install.baseArgs,
      ...(process.getuid?.() === 0 ? ['--user=root'] : []),
      `--datadir=${datadir}`,
      `--socket=${socket}`,
      `--pid-file=${join(work.path, 'pid')}`,
      '--skip-networking',
      ...(account === undefined ? [withGrantTables ? `--init-file=${initFile}` : '--skip-grant-tables'] : []),
      '--secure-file-priv=NULL',
      '--loose-mysqlx=OFF',
      '--skip-replica-start',
      '--persisted-globals-load=OFF',
      '--log-error-verbosity=2',
      ...args,
    ]);
    const ended = runCommand(argv, { env: mysqldEnv(process.env), signal: abort.signal });
    ended.catch(() => {}); // The error is reported where `ended` is awaited.
    let result: CommandResult | null = null;
    void ended.then(
      (end) => {
        result = end;
      },
      () => {},
    );
    const deadline = clock.now() + START_MS_MAX;
    try {
      for (;;) {
        const connection = await connectToMysql(login).catch(() => null);
        if (connection !== null) return new OfflineServer(work, login, connection, ended, abort);
        if (result !== null) {
          for (const folder of [datadir, work.path]) await requireUnhindered(install, { folder });
          throw refused(datadir, result);
        }
        if (clock.now() > deadline) throw new PhxError('TIMEOUT', `open ${datadir}: mysqld does not answer`);
        await delay(clock, POLL_MS);
      }
    } catch (error) {
      abort.abort();
      await ended.catch(() => {});
      work.remove();
      throw error;
    }
  }

  async query(statement: string): Promise<readonly Row[]> {
    const [rows] = await this.#connection.query(statement);
    return Array.isArray(rows) ? (rows as Row[]) : [];
  }

  /** Runs a statement on a connection of its own, while `query` is busy. */
  async queryAside(statement: string): Promise<readonly Row[]> {
    const connection = await connectToMysql(this.login);
    const [rows] = await connection.query(statement).finally(() => connection.destroy());
    return rows as Row[];
  }

  /** Shuts down cleanly, so that the data files are complete. Throws MYSQL_UNSUITABLE if that fails. */
  async stop(): Promise<void> {
    if (this.#stopped) return;
    this.#stopped = true;
    // A session keeps its global privileges when its account is dropped.
    if (this.login.user === USER) await this.#connection.query(`DROP USER ${USER}@localhost`);
    await this.#connection.query('SHUTDOWN');
    this.#connection.destroy();
    const { code, signal, stderr } = await this.#ended;
    this.#work.remove();
    if (code !== 0) {
      throw new PhxError(
        'MYSQL_UNSUITABLE',
        `stop mysqld: it ended with ${signal ?? `status ${code}`}: ${stderr.slice(-500)}`,
      );
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#stopped) return;
    await this.stop().catch(() => this.kill());
  }

  /** Ends the server at once, for data that is thrown away. */
  async kill(): Promise<void> {
    this.#stopped = true;
    this.#connection.destroy();
    this.#abort.abort();
    await this.#ended.catch((error: unknown) => reasonOf(error));
    this.#work.remove();
  }
}

/** Writes the statements that create an account with all privileges, and returns its login. */
async function writeAccount(initFile: string): Promise<Readonly<{ user: string; password: string }>> {
  // The beginning satisfies the validate_password component, which the data may have installed.
  const password = `Aa1-${randomBytes(24).toString('base64url')}`;
  const statements = [
    `CREATE USER ${USER}@localhost IDENTIFIED WITH caching_sha2_password BY '${password}';`,
    `GRANT ALL ON *.* TO ${USER}@localhost;`,
  ];
  await writeFile(initFile, `${statements.join('\n')}\n`, { mode: 0o600 });
  return { user: USER, password };
}

function refused(datadir: string, { code, signal, stderr }: CommandResult): PhxError {
  return new PhxError(
    'MYSQL_UNSUITABLE',
    `open ${datadir}: mysqld ended with ${signal ?? `status ${code}`}: ${complaintsIn(stderr)}`,
    {
      cause: stderr,
      hint:
        signal === 'SIGKILL'
          ? KILLED_HINT
          : 'MySQL fixes some settings when it creates a data directory (lower_case_table_names, innodb_page_size, …). Put the values of this server into [mysqld] of the node configuration, and pass it with --config FILE. Give a container the same options as the old one.',
    },
  );
}
