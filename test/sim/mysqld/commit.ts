import type { BinlogPosition } from '../../../sync/dump-reader.ts';
import type { SimProcess } from '../machine/process.ts';
import { SemiSync } from './replication/semi-sync.ts';
import type { Writes } from './storage/binlog-bytes.ts';
import type { BinlogLog } from './storage/binlog-log.ts';
import type { MysqldDisk } from './storage/disk.ts';
import type { MysqldTimes } from './times.ts';

type Commit = { readonly writes: Writes; readonly connectionId: number; readonly committed: () => void; gtid: string };

export type CommitOptions = Readonly<{
  process: SimProcess;
  disk: MysqldDisk;
  binlog: BinlogLog;
  times: MysqldTimes;
  now: () => number;
  uuid: () => string;
  /** Returns innodb_flush_log_at_trx_commit. */
  flushLog: () => 1 | 2;
  syncBinlog: () => boolean;
  executed: (gtid: string) => boolean;
  /** Called when the dump threads have new bytes to send. */
  published: () => void;
}>;

/**
 * Models group commit with AFTER_SYNC semi-sync. Submitted transactions pass three stages:
 *
 * 1. FLUSH assigns GTIDs, prepares the transactions and writes them to the binlog.
 * 2. SYNC syncs the binlog if sync_binlog is 1. After that the dump threads may send them.
 * 3. COMMIT takes one batch at a time, waits for the ack of its last transaction, and commits in binlog order.
 */
export class CommitPipeline {
  readonly semiSync = new SemiSync();
  readonly #o: CommitOptions;
  #queue: Commit[] = [];
  #flushed: (Commit & { end: BinlogPosition })[] = [];
  #flushing = false;
  #committing = false;
  #rotation: (() => void)[] = [];
  #idle: (() => void)[] = [];
  #free: (() => void)[] = [];
  #nextGno = 1;
  readonly #owned = new Set<string>();

  constructor(options: CommitOptions) {
    this.#o = options;
  }

  /** True if no transaction is in any stage. */
  get idle(): boolean {
    return this.#queue.length === 0 && !this.#flushing && !this.#committing && this.#flushed.length === 0;
  }

  /** True while a batch holds the commit stage, either waiting for its ack or committing in the engine. */
  get busy(): boolean {
    return this.#committing;
  }

  /** Resolves when the engine has committed. Without an ack it never resolves. */
  submit(writes: Writes, connectionId = 0): Promise<void> {
    return new Promise((resolve) => {
      this.#queue.push({ writes, connectionId, committed: resolve, gtid: '' });
      void this.#flush();
    });
  }

  /** Models FLUSH BINARY LOGS, which waits for the commits that wait for an ack (docs/SCHEDULES.md 9.5). */
  rotate(): Promise<void> {
    return new Promise((resolve) => {
      this.#rotation.push(resolve);
      void this.#flush();
    });
  }

  untilIdle(): Promise<void> {
    return this.idle ? Promise.resolve() : new Promise((resolve) => this.#idle.push(resolve));
  }

  /** Resolves when the commit stage is free. Appliers pass through that stage too. */
  untilFree(): Promise<void> {
    return this.busy ? new Promise((resolve) => this.#free.push(resolve)) : Promise.resolve();
  }

  async #flush(): Promise<void> {
    if (this.#flushing) return;
    this.#flushing = true;
    const { process, binlog, times, disk, uuid, flushLog, published } = this.#o;
    while (this.#queue.length > 0 || this.#rotation.length > 0) {
      if (this.#rotation.length > 0) {
        // LOCK_log is held until everything written has been committed.
        while (this.#committing || this.#flushed.length > 0) await this.untilFree();
        await process.io('rotate binlog', times.sync(), () => {
          disk.engine.flush();
          binlog.rotate();
        });
        for (const done of this.#rotation.splice(0)) done();
        published();
        continue;
      }
      let group: (Commit & { end: BinlogPosition })[] = [];
      await process.io('flush binlog', times.flush(), () => {
        group = this.#queue.splice(0).map((commit) => {
          const gno = this.#number();
          const gtid = `${uuid()}:${gno}`;
          disk.engine.prepare({ gtid, writes: commit.writes }, flushLog() === 1);
          const position = binlog.append(uuid(), gno, commit.writes, commit.connectionId);
          return { ...commit, gtid, end: { file: binlog.name, position } };
        });
      });
      if (this.#o.syncBinlog()) await process.io('sync binlog', times.sync(), () => binlog.file.sync());
      binlog.file.sendable = binlog.file.length;
      published();
      this.#flushed.push(...group);
      void this.#commit();
    }
    this.#flushing = false;
    this.#poll();
  }

  async #commit(): Promise<void> {
    if (this.#committing) return;
    this.#committing = true;
    const { process, disk, times, now } = this.#o;
    while (this.#flushed.length > 0) {
      const batch = this.#flushed.splice(0);
      const last = batch.at(-1);
      if (last !== undefined) await this.semiSync.wait(last.end);
      for (const { gtid, writes, committed } of batch) {
        await process.io('commit', times.commit(), () => {
          disk.engine.commit({ gtid, writes }, false, now());
          this.#owned.delete(gtid);
        });
        committed();
      }
    }
    this.#committing = false;
    for (const free of this.#free.splice(0)) free();
    this.#poll();
  }

  /** Returns the smallest unused transaction number of this server's UUID. */
  #number(): number {
    const { uuid, executed } = this.#o;
    while (executed(`${uuid()}:${this.#nextGno}`) || this.#owned.has(`${uuid()}:${this.#nextGno}`)) this.#nextGno += 1;
    this.#owned.add(`${uuid()}:${this.#nextGno}`);
    return this.#nextGno;
  }

  #poll(): void {
    if (this.idle) for (const idle of this.#idle.splice(0)) idle();
  }
}
