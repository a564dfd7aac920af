import { type ChildProcess, execFileSync, type SpawnOptions, spawn } from 'node:child_process';
import { once } from 'node:events';
import { tmpdir } from 'node:os';
import { createInterface } from 'node:readline';
import { dyingWithUs } from '../../../base/system/run-command.ts';

export const LOOPBACK = '127.0.0.1';

/** A place to run servers: this machine's own network, or a network namespace. All hosts share the file system. */
export class Host implements AsyncDisposable {
  readonly address: string;
  /** Its servers make their directories in this one. */
  readonly dir: string;
  /** The file that stands for its network namespace. */
  readonly namespace: string | null;
  readonly #children = new Set<ChildProcess>();
  #isClosed = false;

  constructor(address: string = LOOPBACK, dir: string = tmpdir(), namespace: string | null = null) {
    this.address = address;
    this.dir = dir;
    this.namespace = namespace;
  }

  /**
   * Starts a program that ends with this process at the latest. It gets a process session of its own, as every process
   * of PhxSQL has. Linux's autogroup scheduling then shares the processors by server instead of by thread, so a
   * master's many threads cannot crowd out its replicas.
   */
  spawn(argv: readonly string[], options: SpawnOptions): ChildProcess {
    const [file, ...args] = this.#entering(dyingWithUs(argv));
    const child = spawn(file!, args, { ...options, detached: true });
    this.#children.add(child);
    child.once('exit', () => this.#children.delete(child));
    return child;
  }

  /** Runs a short command to its end, and throws if it fails. */
  run(...argv: readonly string[]): void {
    const [file, ...args] = this.#entering(argv);
    execFileSync(file!, args, { stdio: ['ignore', 'ignore', 'pipe'] });
  }

  /** Kills the programs that still run. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true;
    await Promise.all([...this.#children].map((child) => child.kill('SIGKILL') && once(child, 'exit')));
  }

  #entering(argv: readonly string[]): readonly string[] {
    if (this.#isClosed) throw new Error(`The host ${this.address} has been taken down.`);
    return this.namespace === null ? argv : ['nsenter', `--net=${this.namespace}`, '--', ...argv];
  }
}

export type Trio = readonly [Host, Host, Host];

export const loopbackTrio = (dir?: string): Trio => {
  const host = new Host(LOOPBACK, dir);
  return [host, host, host];
};

/** Returns a function that waits for the next line from a child, and throws if its output ends instead. */
export function linesOf(child: ChildProcess, what: string): () => Promise<string> {
  const lines = createInterface(child.stdout!)[Symbol.asyncIterator]();
  return async () => {
    const { done, value } = await lines.next();
    if (done) throw new Error(`${what} ended without an answer.`);
    return value;
  };
}
