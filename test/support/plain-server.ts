import { type ChildProcess, spawn } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import type { MysqlInstall } from '../../base/mysql-install.ts';
import { dyingWithUs, runCommand } from '../../base/system/run-command.ts';
import { mysqldEnv } from '../../mysqld/mysqld-command.ts';
import { createConnection } from './mysql-client.ts';
import { testMysqlInstall } from './mysqld.ts';
import { eventually } from './wait.ts';

/** A MySQL server outside PhxSQL. It has none of the cluster's settings, and root needs no password on its socket. */
export class PlainServer {
  readonly datadir: string;
  readonly #socket: string;
  readonly #common: readonly string[];
  #child: ChildProcess | null = null;

  private constructor(home: string, { command, baseArgs } = testMysqlInstall()) {
    this.datadir = join(home, 'data');
    this.#socket = join(home, 's');
    const user = process.getuid?.() === 0 ? ['--user=root'] : [];
    this.#common = dyingWithUs([...command, '--no-defaults', ...baseArgs, ...user, `--datadir=${this.datadir}`]);
  }

  static async make(home: string, install?: MysqlInstall): Promise<PlainServer> {
    mkdirSync(home, { recursive: true });
    const server = new PlainServer(home, install);
    const args = ['--initialize-insecure', '--innodb-redo-log-capacity=32M'];
    const { code, stderr } = await runCommand([...server.#common, ...args], { env: mysqldEnv(process.env) });
    if (code !== 0) throw new Error(`initialise: ${stderr.slice(-2000)}`);
    return server;
  }

  /** Returns a server whose data directory the caller puts at `home`/data. */
  static at(home: string): PlainServer {
    mkdirSync(home, { recursive: true });
    return new PlainServer(home);
  }

  get socket(): string {
    return this.#socket;
  }

  async start(settings: readonly string[]): Promise<void> {
    const [file, ...args] = [
      ...this.#common,
      `--socket=${this.#socket}`,
      `--pid-file=${this.#socket}.pid`,
      '--skip-networking',
      '--mysqlx=OFF',
      '--secure-file-priv=NULL',
      '--innodb-redo-log-capacity=32M',
      ...settings,
    ];
    const child = spawn(file as string, args, { stdio: 'ignore', env: mysqldEnv(process.env) });
    child.once('exit', () => {
      if (this.#child === child) this.#child = null;
    });
    this.#child = child;
    await eventually('the plain server answers', async () => {
      await this.query('SELECT 1');
      return true;
    });
  }

  /** Runs the statements in one session and returns the rows of the last one. */
  async query<Row = Record<string, unknown>>(...statements: readonly string[]): Promise<Row[]> {
    const connection = await createConnection({ socketPath: this.#socket, user: 'root' });
    try {
      let rows: unknown = [];
      for (const statement of statements) [rows] = await connection.query(statement);
      return rows as Row[];
    } finally {
      connection.destroy();
    }
  }

  /** Shuts down cleanly. */
  stop(): Promise<void> {
    return this.#end('SIGTERM');
  }

  kill(): Promise<void> {
    return this.#end('SIGKILL');
  }

  async #end(signal: NodeJS.Signals): Promise<void> {
    const child = this.#child;
    if (child === null) return;
    child.kill(signal);
    await eventually('the plain server ends', () => this.#child === null);
  }
}
