// The scripted mysqld process.

import type { ProcessWork } from '../../../base/system/process-work.ts';
import type { LogSource } from '../../../binlogsvr/core/log/log-source.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import type { BusyWriter } from '../../../mysqld/stalls/busy-writers.ts';
import type { Kernel } from '../machine/kernel.ts';
import type { SimProcess } from '../machine/process.ts';
import { CommitPipeline } from './commit.ts';
import { ReplicaThreads } from './replication/replica-threads.ts';
import { ER_LOCK_WAIT_TIMEOUT, ER_READ_ONLY, SqlError } from './sql-error.ts';
import type { Writes } from './storage/binlog-bytes.ts';
import { BinlogLog } from './storage/binlog-log.ts';
import type { MysqldDisk } from './storage/disk.ts';
import type { MysqldTimes } from './times.ts';

export type MysqldOptions = Readonly<{
  kernel: Kernel;
  process: SimProcess;
  pid: number;
  serverId: number;
  disk: MysqldDisk;
  times: MysqldTimes;
  freshUuid: () => string;
  /** Returns the applied log of this host's binlogsvr, or null while that is down. */
  logSource: () => LogSource | null;
  onUp?: (mysqld: ScriptedMysqld) => void;
}>;

/** A session, as the server sees it. */
export type Attached = Readonly<{
  id: number;
  user: string;
  /** offline_mode does not end privileged sessions. */
  privileged: boolean;
  /** Ends the session from the server's side. */
  drop: () => void;
}>;

/**
 * One run of mysqld. It models only the behaviour of MySQL 9.7.4 that docs/SCHEDULES.md describes.
 *
 *   starting ──recovered, logins──► up ──SIGTERM──► stopping ──► (exit 0)
 *       └────────────── SIGKILL at any moment ──────────┴──────► (dead)
 *
 * Only what it has written to its disk survives the process.
 */
export class ScriptedMysqld {
  readonly process: SimProcess;
  readonly pid: number;
  readonly disk: MysqldDisk;
  readonly times: MysqldTimes;
  readonly kernel: Kernel;
  readonly binlog: BinlogLog;
  readonly commits: CommitPipeline;
  readonly replica: ReplicaThreads;
  /** The transactions that are running, each with the id of its client's session, or 0. */
  readonly writers = new Set<BusyWriter & { session: number }>();
  readonly shutdownListeners = new Set<() => void>();
  #writes = 0;
  readonly attached = new Map<number, Attached>();
  /** Dump streams that asked for semi-sync. */
  readonly dumps = new Set<Readonly<{ uuid: string; file: string; pump: () => void; end: () => void }>>();
  superReadOnly = true;
  readOnly = true;
  offlineMode = true;
  /** How long offline_mode takes to end the sessions, and how mysqld works meanwhile. */
  closing: Readonly<{ ms: number; cores: number; threadsPerS: number }> = { ms: 0, cores: 0, threadsPerS: 0 };
  #closingSince: number | null = null;
  eventScheduler = false;
  flushLog: 1 | 2 = 1;
  syncBinlog = 1;
  /** Pinned settings that were changed, by name. */
  readonly changed = new Map<string, string>();
  #phase: 'starting' | 'up' | 'stopping' = 'starting';
  #uuid = '';
  /** GTIDs that are in the binlog but not in the engine, for example because a file was wrongly marked as closed. */
  #binlogOnly = GtidSet.EMPTY;
  /** The number of running statements that write. */
  #active = 0;
  #quiet: (() => void)[] = [];
  /** Set while SET super_read_only waits. New writes queue behind it. */
  #readOnlyPending: Promise<void> | null = null;
  /**
   * The number of running statements such as CREATE USER. They block logins until their commit returns
   * (docs/SCHEDULES.md 13).
   */
  #aclLocks = 0;
  #aclWaiters: (() => void)[] = [];
  #nextSession = 10;

  constructor(options: MysqldOptions) {
    const { kernel, process, pid, disk, times, serverId } = options;
    this.kernel = kernel;
    this.process = process;
    this.pid = pid;
    this.disk = disk;
    this.times = times;
    this.binlog = new BinlogLog(disk, serverId, () => Math.floor(process.clock.wall() / 1000));
    this.commits = new CommitPipeline({
      process,
      disk,
      binlog: this.binlog,
      times: { ...times, sync: () => times.sync() + Math.max(0, disk.stalledUntil - kernel.now) },
      now: () => kernel.now,
      uuid: () => this.#uuid,
      flushLog: () => this.flushLog,
      syncBinlog: () => this.syncBinlog === 1,
      executed: (gtid) => this.executed.contains(gtid),
      published: () => {
        for (const dump of this.dumps) dump.pump();
      },
    });
    this.replica = new ReplicaThreads(this, options.logSource);
    if (disk.holder !== null) {
      kernel.fail(new Error(`mysqld ${pid} was started on the data directory of mysqld ${disk.holder}`));
    }
    disk.holder = pid;
    process.onDeath(() => {
      if (disk.holder === pid) disk.holder = null;
      disk.engine.loseLogBuffer(kernel.now);
      for (const { drop } of [...this.attached.values()]) drop();
    });
    void this.#start(options.freshUuid).then(() => {
      if (this.accepting) options.onUp?.(this);
    });
  }

  get accepting(): boolean {
    return this.process.alive && this.#phase === 'up';
  }

  get stopping(): boolean {
    return this.#phase === 'stopping';
  }

  get uuid(): string {
    return this.#uuid;
  }

  get executed(): GtidSet {
    const { gtidSet } = this.disk.engine;
    return this.#binlogOnly.isEmpty ? gtidSet : gtidSet.union(this.#binlogOnly);
  }

  async #start(freshUuid: () => string): Promise<void> {
    const { process, disk, binlog, times } = this;
    await process.io('begin to start', times.start(), () => {
      disk.serverUuid ??= freshUuid();
      this.#uuid = disk.serverUuid;
    });
    const fine = await process.io('recover', times.sync(), () => {
      try {
        const found = new Map(binlog.recover().map(({ gtid, writes }) => [gtid, writes]));
        const { engine } = disk;
        for (const [gtid, writes] of found) {
          // A transaction that the engine lost in a power cut at flush=2 cannot be committed. Only its GTID remains.
          if (engine.prepared.has(gtid)) engine.commit({ gtid, writes }, true, this.kernel.now);
        }
        engine.prepared.clear();
        engine.flush();
        this.#binlogOnly = binlog.logged.subtract(engine.gtidSet);
        return true;
      } catch (error) {
        this.kernel.trace(process.name, () => `does not start: ${String(error)}`);
        return false;
      }
    });
    if (!fine) return process.kill('cannot start');
    await process.io('open binlog', times.sync(), () => binlog.openNext());
    this.#phase = 'up';
    this.kernel.trace(process.name, () => `is up, executed ${this.executed.toString()}`);
  }

  /** Logs a client in. It waits while an ACL statement is running. */
  async logIn(user: string, privileged: boolean, drop: () => void): Promise<Attached> {
    while (this.#aclLocks > 0) await new Promise<void>((resolve) => this.#aclWaiters.push(resolve));
    if (!this.accepting) throw new SqlError(1053, 'Server shutdown in progress');
    if (this.offlineMode && !privileged) throw new SqlError(3032, 'The server is currently in offline mode');
    this.#nextSession += 1;
    const session = { id: this.#nextSession, user, privileged, drop };
    this.attached.set(session.id, session);
    return session;
  }

  get aclLocked(): boolean {
    return this.#aclLocks > 0;
  }

  /**
   * Runs one transaction, from its first statement until its COMMIT returns. With `through`, super_read_only does not
   * stop it (docs/SCHEDULES.md 14). With `acl`, it blocks logins until it ends.
   */
  async write(
    writes: Writes,
    kind: Readonly<{ through?: boolean; acl?: boolean; alive?: () => boolean; session?: number }> = {},
  ): Promise<void> {
    while (this.#readOnlyPending !== null && kind.through !== true) await this.#readOnlyPending;
    if (this.superReadOnly && kind.through !== true) throw new SqlError(ER_READ_ONLY, 'super_read_only is on');
    const isClient = kind.alive !== undefined;
    if (this.readOnly && isClient) throw new SqlError(ER_READ_ONLY, 'read_only is on');
    if (this.stopping) throw new SqlError(1053, 'Server shutdown in progress');
    this.#active += 1;
    this.#writes += 1;
    const writer = {
      statement: String(this.#writes),
      phase: 'write' as BusyWriter['phase'],
      session: kind.session ?? 0,
    };
    this.writers.add(writer);
    if (kind.acl === true) this.#aclLocks += 1;
    try {
      await this.process.io('statement', this.times.statement(), () => {});
      if (kind.alive?.() === false || this.stopping) throw new SqlError(1317, 'Query execution was interrupted');
      writer.phase = 'commit';
      await this.commits.submit(writes, kind.session);
    } finally {
      this.#active -= 1;
      this.writers.delete(writer);
      if (kind.acl === true) this.#aclLocks -= 1;
      if (this.#aclLocks === 0) for (const wake of this.#aclWaiters.splice(0)) wake();
      if (this.#active === 0) for (const wake of this.#quiet.splice(0)) wake();
    }
  }

  read(key: string): string | undefined {
    return this.disk.engine.rows.get(key);
  }

  /**
   * Waits for running writes, including commits that wait for an ack. New writes queue behind it. It fails after
   * `lockWaitMs`, unless that is null (docs/SCHEDULES.md 9.5, 15).
   */
  async setReadOnly(lockWaitMs: number | null, isSuper = true): Promise<void> {
    if (this.superReadOnly) return;
    const done = Promise.withResolvers<void>();
    this.#readOnlyPending = done.promise;
    try {
      const quiet = this.#active === 0 ? Promise.resolve() : new Promise<void>((resolve) => this.#quiet.push(resolve));
      await this.#within(lockWaitMs, quiet);
      this.superReadOnly ||= isSuper;
      this.readOnly = true;
    } finally {
      this.#readOnlyPending = null;
      done.resolve();
    }
  }

  #within(ms: number | null, work: Promise<void>): Promise<void> {
    if (ms === null) return work;
    return new Promise((resolve, reject) => {
      const late = new SqlError(ER_LOCK_WAIT_TIMEOUT, 'Lock wait timeout exceeded; try restarting transaction');
      const cancel = this.process.clock.after(ms, () => reject(late));
      void work.then(() => {
        cancel();
        resolve();
      });
    });
  }

  setOfflineMode(on: boolean): Promise<void> | undefined {
    this.offlineMode = on;
    if (!on) return;
    for (const session of [...this.attached.values()]) if (!session.privileged) this.killSession(session.id);
    if (this.closing.ms === 0) return;
    this.#closingSince = this.kernel.now;
    return this.process.io('end the sessions', this.closing.ms, () => {});
  }

  /** What the kernel counts. The model has no work but that of `closing`. */
  get work(): ProcessWork {
    const { ms, cores, threadsPerS } = this.closing;
    const doneMs = Math.min(ms, this.kernel.now - (this.#closingSince ?? this.kernel.now));
    const threads = Math.ceil(((ms - doneMs) * threadsPerS) / 1000);
    return { processorMs: cores * doneMs, diskBytes: 0, sleeps: 0, threads };
  }

  /** The client loses its connection at once, but a waiting commit keeps waiting (docs/SCHEDULES.md 9.5). */
  killSession(id: number): void {
    const session = this.attached.get(id);
    this.attached.delete(id);
    session?.drop();
  }

  /** Changes a pinned variable. Switching semi-sync off lets all waiting commits through (docs/SCHEDULES.md 9.7). */
  change(name: string, value: string): void {
    this.kernel.trace(this.process.name, () => `SET GLOBAL ${name} = ${value}`);
    if (name === 'sync_binlog') this.syncBinlog = Number(value);
    else this.changed.set(name, value);
    if (name === 'rpl_semi_sync_source_enabled' && value === 'OFF') this.commits.semiSync.giveUp();
  }

  /**
   * Handles SIGTERM or SHUTDOWN. Waiting transactions commit, and their clients lose their connections. That is harder on
   * recovery than a real shutdown, which keeps them waiting unless semi-sync is turned off (docs/SCHEDULES.md 9.6).
   */
  async shutDown(): Promise<void> {
    if (this.#phase === 'stopping') return;
    if (this.#phase === 'starting') return this.process.kill('stopped while it started');
    this.#phase = 'stopping';
    for (const listener of this.shutdownListeners) listener();
    const { process, times, binlog, commits, disk } = this;
    this.kernel.trace(process.name, () => `shuts down, ${commits.semiSync.waiting} wait`);
    for (const { id } of [...this.attached.values()]) this.killSession(id);
    for (const dump of [...this.dumps]) dump.end();
    this.replica.abandon();
    commits.semiSync.giveUp();
    await commits.untilIdle();
    await process.io('shut down', times.sync() + 1, () => {
      binlog.stop();
      disk.engine.flush();
    });
    process.kill('has shut down');
  }
}
