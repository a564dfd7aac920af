// Groups the records that wait for the disk into one synced write.

import type { Clock } from '../../../base/ports.ts';
import { ruleHolds } from '../../../base/rules.ts';
import type { LogMeters } from '../meters.ts';
import type { AcceptorRecord, Envelope } from '../paxos/types.ts';
import { afterBatch, FLIGHT_START, type InflightLimit } from './inflight-limit.ts';
import type { LogStore } from './store-port.ts';

/**
 * When to start a write if none is in progress.
 *
 * - 'now': before the caller goes on, so that its remaining work overlaps the write.
 * - 'after this frame': in a microtask, so that the messages of one frame share a write.
 */
export type WriteStart = 'now' | 'after this frame';

/**
 * Group commit for acceptor records. One synced write runs at a time and carries all records that are waiting. The
 * messages that depend on a write are sent when it completes.
 *
 *   add ──► pending ──(no write in progress)──► store.write ──► done(after, count) ──► pending again ...
 *
 * The queue is bounded, because the Paxos core hands out no records beyond its windows.
 */
export class StoreWriter {
  readonly #store: LogStore;
  readonly #done: (after: readonly Envelope[], upTo: number) => void;
  readonly #failed: (error: unknown) => void;
  readonly #clock: Clock;
  readonly #flight: (bytesMax: number) => void;
  readonly #meters: LogMeters | undefined;
  #bound: InflightLimit = FLIGHT_START;
  #records: AcceptorRecord[] = [];
  #after: Envelope[] = [];
  #written = 0;
  #used = false;
  #running: Promise<void> | null = null;
  #stopped = false;

  constructor(
    store: LogStore,
    done: (after: readonly Envelope[], upTo: number) => void,
    failed: (error: unknown) => void,
    clock: Clock,
    /** Receives each new limit on the bytes of binlog data in flight. */
    flight: (bytesMax: number) => void,
    meters?: LogMeters,
  ) {
    this.#store = store;
    this.#done = done;
    this.#failed = failed;
    this.#clock = clock;
    this.#flight = flight;
    this.#meters = meters;
  }

  /** True once any record has been queued for the store. */
  get used(): boolean {
    return this.#used;
  }

  add(records: readonly AcceptorRecord[], after: readonly Envelope[], start: WriteStart): void {
    if (this.#stopped || (records.length === 0 && after.length === 0)) return;
    if (records.length > 0) this.#used = true;
    for (const record of records) this.#records.push(record);
    for (const envelope of after) this.#after.push(envelope);
    this.#running ??= this.#run(start);
  }

  /** Waits for the write in progress. Records that were added after it began are dropped, as in a crash. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#running;
  }

  async #run(start: WriteStart): Promise<void> {
    // Without a write to wait for, `done` would be called from within add().
    if (start !== 'now' || this.#records.length === 0 || !ruleHolds('ack-after-fsync')) await null;
    while ((this.#records.length > 0 || this.#after.length > 0) && !this.#stopped) {
      const records = this.#records;
      const after = this.#after;
      this.#records = [];
      this.#after = [];
      if (records.length > 0) {
        try {
          const began = this.#clock.now();
          const write = this.#store.write(records);
          if (!ruleHolds('ack-after-fsync')) this.#done(after.splice(0), this.#written + records.length);
          await write;
          this.#measured(records, this.#clock.now() - began);
        } catch (error) {
          this.#stopped = true;
          this.#failed(error);
          break;
        }
        this.#written += records.length;
      }
      this.#done(after, this.#written);
    }
    this.#running = null;
  }

  #measured(records: readonly AcceptorRecord[], ms: number): void {
    let bytes = 0;
    for (const record of records) if (record.kind === 'accepted') bytes += record.entry.value.length;
    this.#meters?.wrote(bytes, ms);
    const before = this.#bound.bytesMax;
    this.#bound = afterBatch(this.#bound, { bytes, ms });
    if (this.#bound.bytesMax !== before) this.#flight(this.#bound.bytesMax);
  }
}
