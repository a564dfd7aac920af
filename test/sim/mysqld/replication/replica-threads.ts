// The receiver and applier threads of the scripted mysqld.

import { LinkedAbort } from '../../../../base/async.ts';
import { reasonOf } from '../../../../base/errors.ts';
import { silentLogger } from '../../../../base/ports.ts';
import type { LogSource } from '../../../../binlogsvr/core/log/log-source.ts';
import { DumpFeed, type OnChange, type Waiting } from '../../../../binlogsvr/dump/feed.ts';
import { EventSplitter } from '../../../../mysql/binlog/event-splitter.ts';
import { TransactionAssembler } from '../../../../mysql/binlog/transaction-stream.ts';
import type { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';
import type { Kernel } from '../../machine/kernel.ts';
import type { SimProcess } from '../../machine/process.ts';
import type { CommitPipeline } from '../commit.ts';
import { decodeTransaction, INSERTED_KEY, type LoggedTransaction } from '../storage/binlog-bytes.ts';
import type { MysqldDisk } from '../storage/disk.ts';
import { asApplied } from '../storage/tables.ts';
import type { MysqldTimes } from '../times.ts';

const CONNECT_RETRY_MS = 1_000;
/** How often the receiver checks that its source is alive. A real one relies on heartbeats and socket errors. */
const SOURCE_POLL_MS = 250;
export const CONFLICT = 'error 1062: duplicate entry';
const DUMP_SERVER_ID = 0x7f00_0100;

/** What the replication threads need of their mysqld. */
type ReplicaHost = Readonly<{
  process: SimProcess;
  kernel: Kernel;
  disk: MysqldDisk;
  times: MysqldTimes;
  commits: CommitPipeline;
  executed: GtidSet;
  flushLog: 1 | 2;
}>;

/** The log, together with the information on who is waiting for this node's mysqld. */
export type DumpSource = LogSource & Readonly<{ waiting?: Waiting; onChange?: OnChange }>;

/** The connection to the source failed. Unlike an error that the source sends, this is retried for ever. */
class LostSource extends Error {}

/**
 * The receiver and the applier of the only channel, with GTID auto-position and log_replica_updates=OFF.
 *
 * The production DumpFeed turns the LogSource into the events that the dump server would send. The receiver assembles
 * them into transactions and adds those to the relay log. The applier commits them in the engine after some lag. RESET
 * REPLICA ALL discards the relay log.
 */
export class ReplicaThreads {
  readonly #mysqld: ReplicaHost;
  readonly #logSource: () => DumpSource | null;
  #configured = false;
  #receiver: 'ON' | 'OFF' | 'CONNECTING' = 'OFF';
  #applier = false;
  #error = '';
  /** The transaction at which the applier has last met a conflict. */
  stoppedAt = '';
  /** True if the receiver logged in as the user that asks for batches. */
  batched = false;
  #relay: LoggedTransaction[] = [];
  /** Stops the running receiver. */
  #stop: AbortController | null = null;
  #applying: Promise<void> = Promise.resolve();
  #wakeApplier: () => void = () => {};

  constructor(mysqld: ReplicaHost, logSource: () => DumpSource | null) {
    this.#mysqld = mysqld;
    this.#logSource = logSource;
  }

  get configured(): boolean {
    return this.#configured;
  }

  get receiver(): 'ON' | 'OFF' | 'CONNECTING' {
    return this.#receiver;
  }

  get applier(): boolean {
    return this.#applier;
  }

  get error(): string {
    return this.#error;
  }

  /** The number of transactions that were received but not yet applied. */
  get behind(): number {
    return this.#relay.length;
  }

  change(): void {
    this.#configured = true;
  }

  start(batched = false): void {
    if (!this.#configured) throw new Error('START REPLICA without CHANGE REPLICATION SOURCE');
    this.#error = '';
    if (this.#stop === null) {
      this.batched = batched;
      const stop = new AbortController();
      this.#stop = stop;
      void this.#receive(stop.signal);
    }
    if (!this.#applier) {
      this.#applier = true;
      this.#applying = this.#apply();
    }
  }

  /**
   * Resolves when both threads have ended. The applier finishes its transaction first, so this hangs if that does
   * (docs/SCHEDULES.md 14).
   */
  async stop(): Promise<void> {
    this.abandon();
    await this.#applying;
  }

  /** Tells both threads to stop without waiting for them, as when the server shuts down. */
  abandon(): void {
    this.stopReceiver();
    this.#applier = false;
    this.#wakeApplier();
  }

  stopReceiver(): void {
    this.#stop?.abort();
    this.#stop = null;
    this.#receiver = 'OFF';
  }

  reset(): void {
    this.#relay = [];
    this.#configured = false;
    this.#error = '';
  }

  async #receive(signal: AbortSignal): Promise<void> {
    const { process, times } = this.#mysqld;
    while (!signal.aborted) {
      this.#receiver = 'CONNECTING';
      const source = this.#logSource();
      try {
        if (source === null) throw new LostSource('cannot connect to the source');
        await process.io('connect to source', 2 * times.net(), () => {});
        await this.#dump(source, signal);
      } catch (error) {
        if (signal.aborted) return;
        this.#mysqld.kernel.trace(process.name, () => `receiver: ${reasonOf(error)}`);
        if (!(error instanceof LostSource)) {
          // The dump server reports this in an ERR packet, which stops the receiver (dump-session.ts).
          this.#error = `receiver error 1236: ${reasonOf(error)}`;
          this.#receiver = 'OFF';
          this.#stop = null;
          return;
        }
      }
      await this.#sleep(CONNECT_RETRY_MS, signal);
    }
  }

  async #dump(source: DumpSource, stopped: AbortSignal): Promise<void> {
    const { process, times } = this.#mysqld;
    using gone = new LinkedAbort(stopped);
    const { signal } = gone;
    const watch = (): void => {
      if (signal.aborted) return;
      if (this.#logSource() === source) process.clock.after(SOURCE_POLL_MS, watch);
      else gone.abort();
    };
    watch();
    // A source that died never answers.
    const lost = new Promise<never>((_, reject) => {
      const fail = (): void => reject(new LostSource('lost the connection to the source'));
      if (signal.aborted) fail();
      else signal.addEventListener('abort', fail, { once: true });
    });
    lost.catch(() => {});
    try {
      const has = this.#relay.reduce((set, { gtid }) => set.add(gtid), this.#mysqld.executed);
      const batches = this.batched
        ? {
            batches: {
              waiting: () => source.waiting ?? 'nobody',
              onChange: source.onChange,
            },
          }
        : {};
      const options = { serverId: DUMP_SERVER_ID, crc: true, clock: process.clock, log: silentLogger, ...batches };
      const stream = await Promise.race([DumpFeed.open(source, { kind: 'gtid', has }, options), lost]);
      this.#receiver = 'ON';
      const assembler = new TransactionAssembler();
      let parts: Uint8Array[] = [];
      for (;;) {
        const events = stream.events();
        for (;;) {
          const { done, value } = await Promise.race([events.next(), lost]);
          if (done === true) break;
          const received: LoggedTransaction[] = [];
          for (const item of value.flatMap((event) => assembler.push(event))) {
            if (item.kind !== 'part') continue;
            parts.push(item.events);
            if (!item.last) continue;
            received.push(decodeTransaction(new EventSplitter().push(Buffer.concat(parts))));
            parts = [];
          }
          if (received.length === 0) continue;
          await Promise.race([process.io('receive', times.net(), () => {}), lost]);
          this.#relay.push(...received);
          this.#wakeApplier();
        }
        await Promise.race([stream.wait(signal), lost]);
      }
    } finally {
      gone.abort();
    }
  }

  async #apply(): Promise<void> {
    const { process, times, disk, commits, kernel } = this.#mysqld;
    while (this.#applier) {
      const next = this.#relay[0];
      if (next === undefined) {
        await new Promise<void>((resolve) => {
          this.#wakeApplier = resolve;
        });
        continue;
      }
      if (!this.#mysqld.executed.contains(next.gtid)) {
        if (!Object.keys(next.writes).every(disk.fits)) {
          this.#error = CONFLICT;
          this.stoppedAt = next.gtid;
          this.#applier = false;
          return;
        }
        let applied = false;
        for (let lag = times.apply(); !applied; lag = times.commit()) {
          await commits.untilFree();
          applied = await process.io('apply', lag, () => {
            if (commits.busy) return false;
            const twice = Object.keys(next.writes).find(
              (key) => key.startsWith(INSERTED_KEY) && disk.engine.rows.has(key),
            );
            if (twice !== undefined)
              kernel.fail(new Error(`${process.name} applies '${twice}' twice, in ${next.gtid}`));
            disk.engine.commit({ ...next, writes: asApplied(next.writes) }, this.#mysqld.flushLog === 1, kernel.now);
            return true;
          });
        }
      }
      if (this.#relay[0] === next) this.#relay.shift();
    }
  }

  #sleep(ms: number, signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const cancel = this.#mysqld.process.clock.after(ms, resolve);
      const wake = (): void => {
        cancel();
        resolve();
      };
      signal.addEventListener('abort', wake, { once: true });
    });
  }
}
