import { type ChildProcess, spawn } from 'node:child_process';
import { copyFileSync, readdirSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { INTERNAL_ACCOUNTS, internalPassword } from '../../../base/accounts.ts';
import { dyingWithUs } from '../../../base/system/run-command.ts';
import type { NodePaths } from '../../../mysqld/host/files/node-paths.ts';
import { mysqldCommand, mysqldEnv } from '../../../mysqld/mysqld-command.ts';
import { createConnection } from '../mysql-client.ts';
import { testMysqlInstall } from '../mysqld.ts';
import { eventually } from '../wait.ts';

/**
 * A mysqld on a node's data directory that the node did not start, like an orphan or one started by hand. It dies with
 * the test.
 */
export class StrayMysqld {
  readonly pid: number;
  readonly #paths: NodePaths;
  readonly #password: string;
  #ended = false;

  private constructor(child: ChildProcess, paths: NodePaths, password: string) {
    this.pid = child.pid as number;
    this.#paths = paths;
    this.#password = password;
    child.once('exit', () => {
      this.#ended = true;
    });
  }

  /**
   * Starts it. No other mysqld may be using the data. `cnf` is either the node's own option file, by which the node
   * recognizes its mysqlds, or a path to which that file is copied. `secret` is the cluster secret.
   */
  static start(paths: NodePaths, secret: string, cnf = paths.myCnf): StrayMysqld {
    if (cnf !== paths.myCnf) copyFileSync(paths.myCnf, cnf);
    // The socket's lock file still names the mysqld that was killed.
    rmSync(`${paths.socket}.lock`, { force: true });
    const { file, args } = mysqldCommand(testMysqlInstall(), cnf);
    const [launcher, ...rest] = dyingWithUs([file, ...args]);
    const child = spawn(launcher as string, rest, { env: mysqldEnv(process.env), cwd: paths.datadir, stdio: 'ignore' });
    return new StrayMysqld(child, paths, internalPassword(secret, 'agent'));
  }

  get ended(): boolean {
    return this.#ended;
  }

  /** Runs a statement and returns once it is in the binlog. The statement then waits for an ack that never comes. */
  async write(statement: string): Promise<void> {
    const login = { socketPath: this.#paths.socket, user: INTERNAL_ACCOUNTS.agent, password: this.#password };
    const writer = await eventually('the stray mysqld answers', () => createConnection(login));
    writer.on('error', () => {});
    await writer.query('SET GLOBAL super_read_only = OFF');
    const before = this.binlogBytes();
    writer.query(statement).catch(() => {});
    await eventually('it is in the binlog', () => this.binlogBytes() > before);
  }

  /** Returns the total size of its binlog files. */
  binlogBytes(): number {
    const { datadir } = this.#paths;
    const files = readdirSync(datadir).filter((name) => /^binlog\.\d+$/.test(name));
    return files.reduce((sum, name) => sum + statSync(join(datadir, name)).size, 0);
  }

  async kill(): Promise<void> {
    if (!this.#ended) process.kill(this.pid, 'SIGKILL');
    await eventually('the stray mysqld ended', () => this.#ended);
  }
}
