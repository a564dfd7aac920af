import { reasonOf } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { PreparedXaStatus } from '../../proto/binlogsvr-types.ts';
import type { LogSource } from '../log/log-source.ts';
import { knowsAllXa, type PreparedXa } from '../state/unresolved-xa.ts';

/** Whose coordinator is alive ends them within seconds: what is prepared for longer, people are told of. */
export const XA_ABANDONED_MS = 60_000;
/** That many are named, the oldest ones. */
export const XA_NAMED_MAX = 16;

/**
 * XA transactions that have been prepared for long. The log cannot be purged behind the oldest of them, beyond its cap too, and
 * MySQL never ends one by itself: an operator has to. When each was prepared is read from the log once: the time in its GTID
 * event, by the clock of the master it was prepared on.
 */
export class PreparedXaWatch {
  readonly #source: LogSource;
  readonly #clock: Clock;
  readonly #log: Logger;
  #preparedAt = new Map<string, number>();
  #looking = false;

  constructor(source: LogSource, clock: Clock, log: Logger) {
    this.#source = source;
    this.#clock = clock;
    this.#log = log;
  }

  /** Now and then; reads what it has not read before. */
  look(): void {
    const oldest = this.#oldest();
    if (this.#looking || oldest.every(({ gtid }) => this.#preparedAt.has(gtid))) return;
    this.#looking = true;
    this.#read(oldest)
      .catch((error: unknown) => this.#log.debug('cannot tell since when', { reason: reasonOf(error) }))
      .finally(() => {
        this.#looking = false;
      });
  }

  /** Oldest first. */
  status(): readonly PreparedXaStatus[] {
    const now = this.#clock.wall();
    return this.#oldest().flatMap(({ xid, gtid }) => {
      const at = this.#preparedAt.get(gtid);
      return at === undefined || now - at < XA_ABANDONED_MS ? [] : [{ xid, gtid, ms: now - at }];
    });
  }

  /** Prepared beside those `status` may name; some may not even be counted. */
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

  /** Wall ms: an event begins with its second as a u32. */
  async #timeOf(gtid: string, from: PreparedXa['from']): Promise<number | null> {
    const [entry] = await this.#source.readLog(from, 1);
    if (entry?.instance !== from || entry.value.kind !== 'append') return null;
    const part = entry.value.items.find((item) => item.kind === 'part' && item.first && item.gtid === gtid);
    if (part?.kind !== 'part' || part.events.length < 4) return null;
    return Buffer.from(part.events.buffer, part.events.byteOffset).readUInt32LE() * 1000;
  }
}
