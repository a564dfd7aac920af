// Starts and reaps the scripted mysqld of one node, and injects faults into it.

import { PhxError, reasonOf } from '../../../base/errors.ts';
import type { Prng } from '../../../base/prng.ts';
import type { LogSource } from '../../../binlogsvr/core/log/log-source.ts';
import { uuidFromBytes } from '../../../mysql/gtid/gtid.ts';
import type { MysqldExit, MysqldProcess } from '../../../mysqld/mysqld-host.ts';
import type { ConnectSource } from '../../../sync/source-connection.ts';
import type { Kernel } from '../machine/kernel.ts';
import type { SimProcess } from '../machine/process.ts';
import { ClientSession } from './client.ts';
import { Connection } from './connection.ts';
import { ScriptedMysqld } from './mysqld.ts';
import { SimSource } from './replication/source.ts';
import { SqlError } from './sql-error.ts';
import type { CutTransaction } from './storage/binlog-bytes.ts';
import { MysqldDisk } from './storage/disk.ts';
import { type MysqldTimes, usualTimes } from './times.ts';

export type MysqldNodeOptions = Readonly<{
  kernel: Kernel;
  /** A random stream that nothing else uses. */
  random: Prng;
  /** The node's id, from which names and server ids are derived. */
  id: number;
  /** Creates a process on this node's machine. mysqld runs in a process of its own. */
  spawn: (name: string) => SimProcess;
  logSource: () => LogSource | null;
  times?: Partial<MysqldTimes>;
}>;

/**
 * Holds one node's MySQL disk, which outlives all processes, and its running mysqld. It also plays mysqld's parent,
 * which reaps it and notifies the agent. Each of its three users gets an interface bound to its own process: the agent
 * uses SimMysqldServer, sync uses sourceFor(), and a client uses connect().
 *
 * Faults are injected with kill, orphan, terminate, freeze, stallDisk, powerCut, change and persist, and with snapshot
 * and restore on `disk`.
 */
export class MysqldNode {
  readonly kernel: Kernel;
  readonly disk = new MysqldDisk();
  readonly socket: string;
  /** All running mysqlds, by pid. */
  readonly alive = new Map<number, ScriptedMysqld>();
  readonly times: MysqldTimes;
  /**
   * Hooks for checkers, which keep their own copy of the log. `onCut` gets the transactions that a binlog truncation is
   * about to remove, and is called again if the truncation is repeated. `onUp` gets each mysqld that starts to listen.
   */
  onCut: ((taken: readonly CutTransaction[]) => void) | null = null;
  onUp: ((mysqld: ScriptedMysqld) => void) | null = null;
  readonly #o: MysqldNodeOptions;
  readonly #exitListeners = new Set<(exit: MysqldExit) => void>();
  #child: MysqldProcess | null = null;
  #nextPid: number;

  constructor(options: MysqldNodeOptions) {
    this.#o = options;
    this.kernel = options.kernel;
    this.times = { ...usualTimes(options.random), ...options.times };
    this.socket = `/sim/${options.id}/mysqld.sock`;
    this.#nextPid = 1_000 * options.id;
  }

  /** The mysqld process that the parent knows of, or null once it has been reaped. */
  get child(): MysqldProcess | null {
    return this.#child;
  }

  /** The running mysqld, which may still be starting. */
  get mysqld(): ScriptedMysqld | null {
    return [...this.alive.values()].at(-1) ?? null;
  }

  get listening(): ScriptedMysqld | null {
    const { mysqld } = this;
    return mysqld?.accepting === true ? mysqld : null;
  }

  sourceFor(binlogsvr: SimProcess): ConnectSource {
    const down = (): Error => new PhxError('MYSQL_DOWN', 'mysqld closed the connection');
    const open = async (): Promise<SimSource> => {
      const mysqld = await binlogsvr.io('connect to mysqld', this.times.net(), () => this.listening);
      if (mysqld === null) throw new PhxError('MYSQL_DOWN', 'log in to mysqld: connection refused');
      try {
        const user = { name: 'phxsql_sync', privileged: true };
        return new SimSource(await Connection.open(mysqld, binlogsvr, user, down));
      } catch (error) {
        if (!(error instanceof SqlError)) throw error;
        throw new PhxError('MYSQL_AUTH', `log in to mysqld: ${reasonOf(error)}`, { cause: error });
      }
    };
    return (socketPath, signal) => {
      if (socketPath !== this.socket) return Promise.reject(new PhxError('MYSQL_DOWN', `no socket ${socketPath}`));
      return new Promise((resolve, reject) => {
        const abort = (): void => reject(new PhxError('TIMEOUT', 'log in to mysqld: no answer in time'));
        if (signal.aborted) return abort();
        signal.addEventListener('abort', abort, { once: true });
        open().then((source) => {
          signal.removeEventListener('abort', abort);
          if (signal.aborted) source.destroy();
          else resolve(source);
        }, reject);
      });
    };
  }

  /** Connects an application or the proxy. Rejects with LostConnection, or with SqlError if the login is refused. */
  async connect(client: SimProcess): Promise<ClientSession> {
    const mysqld = await client.io('connect to mysqld', this.times.net(), () => this.listening);
    if (mysqld === null) throw new SqlError(2002, 'connection refused');
    return await ClientSession.open(mysqld, client);
  }

  /** Starts mysqld as a child of the parent process. */
  start(): MysqldProcess {
    if (this.#child !== null) throw new PhxError('BUSY', `start mysqld: pid ${this.#child.pid} runs already`);
    const { kernel, spawn, id, logSource } = this.#o;
    this.#nextPid += 1;
    const pid = this.#nextPid;
    const process = spawn(`mysqld ${pid}`);
    const mysqld = new ScriptedMysqld({
      kernel,
      process,
      pid,
      serverId: 1000 + id,
      disk: this.disk,
      times: this.times,
      freshUuid: () => this.freshUuid(),
      logSource,
      onUp: (up) => this.onUp?.(up),
    });
    this.alive.set(pid, mysqld);
    this.#child = { pid, startedAt: process.clock.now() };
    process.onDeath(() => {
      this.alive.delete(pid);
      kernel.post(this.times.reap(), () =>
        this.#reap({ pid, code: mysqld.stopping ? 0 : null, signal: mysqld.stopping ? null : 'SIGKILL' }),
      );
    });
    return this.#child;
  }

  signal(pid: number, signal: 'SIGKILL' | 'SIGTERM'): void {
    const mysqld = this.alive.get(pid);
    if (mysqld === undefined) return;
    if (signal === 'SIGKILL') this.kernel.post(this.times.kill(), () => mysqld.process.kill('SIGKILL'));
    else mysqld.process.deliver(() => void mysqld.shutDown());
  }

  onExit(listener: (exit: MysqldExit) => void): () => void {
    this.#exitListeners.add(listener);
    return () => this.#exitListeners.delete(listener);
  }

  freshUuid(): string {
    return uuidFromBytes(this.#o.random.bytes(16));
  }

  // --- faults ------------------------------------------------------------------------------------------------------

  /** Kills mysqld at once, like an external kill -9. */
  kill(): void {
    for (const { process } of [...this.alive.values()]) process.kill('SIGKILL');
  }

  /** The parent dies and mysqld keeps running. Nothing reaps it or reports its exit (docs/SCHEDULES.md 12). */
  orphan(): void {
    this.#child = null;
  }

  /** Stops mysqld, like an external SIGTERM or SHUTDOWN. */
  terminate(): void {
    const { mysqld } = this;
    if (mysqld !== null) this.signal(mysqld.pid, 'SIGTERM');
  }

  freeze(ms: number): void {
    for (const { process } of this.alive.values()) process.freeze(ms);
  }

  /** Blocks all syncs and disk probes for `ms`. */
  stallDisk(ms: number): void {
    this.disk.stalledUntil = Math.max(this.disk.stalledUntil, this.kernel.now + ms);
  }

  /** Cuts the power of mysqld and its disk. The caller kills the node's other processes. */
  powerCut(): void {
    this.kill();
    this.#child = null;
    this.disk.powerCut(this.#o.random, this.kernel.now);
  }

  /** Runs SET GLOBAL on a pinned variable, as a privileged user could. */
  change(name: string, value: string): void {
    const { listening } = this;
    listening?.process.deliver(() => listening.change(name, value));
  }

  /** Runs SET PERSIST_ONLY. */
  persist(name: string): void {
    if (!this.disk.persisted.includes(name)) this.disk.persisted.push(name);
  }

  #reap(exit: MysqldExit): void {
    if (this.#child?.pid !== exit.pid) return;
    this.#child = null;
    for (const listener of [...this.#exitListeners]) listener(exit);
  }
}
