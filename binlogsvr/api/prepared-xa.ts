// Finds XA transactions that have been prepared for so long that an operator should be told.

import { runTask } from '../../base/background.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { PreparedXaStatus } from '../../proto/binlogsvr-types.ts';
import type { LogSource } from '../core/log/log-source.ts';
import { knowsAllXa, type PreparedXa } from '../core/state/unresolved-xa.ts';

/**
 * A working coordinator resolves its XA transactions within seconds. Those prepared for longer than this are reported.
 */
export const XA_ABANDONED_MS = 60_000;
/** The status names at most this many transactions, starting with the oldest. */
export const XA_NAMED_MAX = 16;

/**
 * Watches for XA transactions that stay prepared for long. The log cannot be purged past the oldest one, even if it
 * exceeds its size cap. MySQL never resolves one by itself, so an operator has to. The time of each XA PREPARE is read
 * once from its GTID event in the log, and is by the clock of the master that prepared it.
 */
export class PreparedXaWatch {
  readonly #source: LogSource;
  readonly #clock: Clock;
  readonly #log: Logger;
  #preparedAt = new Map<string, number>();
  #polling = false;

  constructor(source: LogSource, clock: Clock, log: Logger) {
    this.#source = source;
    this.#clock = clock;
    this.#log = log;
  }

  /** Reads the prepare times that are not known yet. The owner calls this periodically. */
  poll(): void {
    const oldest = this.#oldest();
    if (this.#polling || oldest.every(({ gtid }) => this.#preparedAt.has(gtid))) return;
    this.#polling = true;
    void runTask({ clock: this.#clock, log: this.#log }, 'xa_age', () => this.#read(oldest)).then(() => {
      this.#polling = false;
    });
  }

  /** Returns the transactions that look abandoned, oldest first. */
  status(): readonly PreparedXaStatus[] {
    const now = this.#clock.wall();
    return this.#oldest().flatMap(({ xid, gtid }) => {
      const at = this.#preparedAt.get(gtid);
      return at === undefined || now - at < XA_ABANDONED_MS ? [] : [{ xid, gtid, ms: now - at }];
    });
  }

  /** The number of prepared transactions beyond those that status() can name. The true number may be higher. */
  get more(): number {
    const { xa } = this.#source.state;
    const beyond = Math.max(0, xa.prepared.length - XA_NAMED_MAX) + xa.beyond;
    return beyond === 0 && !knowsAllXa(xa) ? 1 : beyond;
  }

  #oldest(): readonly PreparedXa[] {
    return this.#source.state.xa.prepared.slice(0, XA_NAMED_MAX);
  }

  async #read(oldest: readonly PreparedXa[]): Promise<void> {
    const preparedAt = new Map<string, number>();
    for (const { gtid, from } of oldest) {
      const at = this.#preparedAt.get(gtid) ?? (await this.#timeOf(gtid, from));
      if (at !== null) preparedAt.set(gtid, at);
    }
    this.#preparedAt = preparedAt;
  }

  /** Returns the transaction's wall-clock time in milliseconds. An event starts with its time in seconds as a u32. */
  async #timeOf(gtid: string, from: PreparedXa['from']): Promise<number | null> {
    const [entry] = await this.#source.readLog(from, 1);
    if (entry?.instance !== from || entry.value.kind !== 'append') return null;
    const part = entry.value.items.find((item) => item.kind === 'part' && item.first && item.gtid === gtid);
    if (part?.kind !== 'part' || part.events.length < 4) return null;
    return Buffer.from(part.events.buffer, part.events.byteOffset).readUInt32LE() * 1000;
  }
}
