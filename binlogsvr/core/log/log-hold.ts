// Pauses the stream to the local mysqld at one position, so that the nodes' data can be compared.

import { unlessAborted } from '../../../base/async.ts';
import type { InstanceId } from '../../../base/brands.ts';
import { PhxError } from '../../../base/errors.ts';
import type { Clock } from '../../../base/ports.ts';
import type { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import type { ReplicatedState } from '../state/state-types.ts';
import type { Judged, LogSource } from './log-source.ts';

/** The longest hold. A caller that needs more time takes a new hold. */
export const HOLD_MS_MAX = 15_000;

export type LogHoldOptions = Readonly<{
  source: LogSource;
  clock: Clock;
  /** This node is about to take over as master. That is false while it has yet to be compared, which needs a hold. */
  takesOver?: () => boolean;
  /** Calls the listener when the epoch or `takesOver` may have changed. */
  onChange: (listener: () => void) => () => void;
}>;

type Place = Readonly<{ epoch: number; at: InstanceId; appendSeq: number }>;
type Hold = Place & Readonly<{ id: number; ended: Promise<void>; end: () => void }>;

/**
 * A view of the log for this node's MySQL that can be paused briefly at a given position. Consensus and elections know
 * nothing of a hold: it only delays a reader, as a slow network would. A hold ends on request, on its timeout, or at
 * once when its epoch closes or its node takes over, because a held replica could not execute what a master needs.
 *
 *   free ──hold(epoch, at, ms)──► held ──end(id) | ms over | epoch closed──► free
 */
export class LogHold implements LogSource {
  readonly #options: LogHoldOptions;
  #hold: Hold | null = null;
  #ids = 0;

  constructor(options: LogHoldOptions) {
    this.#options = options;
  }

  /**
   * Holds the log at `at` and returns the id of the hold. `appendSeq` is the number of appends accepted up to `at`.
   * The hold with the id `replaces` ends in the same step, so that nothing slips through between the two.
   * @throws PhxError BUSY if another hold is active or the log has advanced; WRONG_EPOCH if the epoch is over
   */
  hold(where: Place, ms: number, replaces = 0): number {
    const { clock, onChange } = this.#options;
    const before = this.#hold;
    if (before !== null && before.id !== replaces) throw new PhxError('BUSY', 'hold the log: another hold is active');
    if (!this.#isCurrent(where.epoch)) throw new PhxError('WRONG_EPOCH', 'hold the log: the master has changed');
    // Entries after that position may already have been sent to MySQL.
    if ((before ?? this.state).appendSeq > where.appendSeq)
      throw new PhxError('BUSY', 'hold the log: it has already advanced past that position');
    before?.end();
    const { promise: ended, resolve } = Promise.withResolvers<void>();
    const stop = [
      clock.after(Math.min(ms, HOLD_MS_MAX), () => hold.end()),
      onChange(() => {
        if (!this.#isCurrent(where.epoch)) hold.end();
      }),
    ];
    this.#ids += 1;
    const hold: Hold = {
      id: this.#ids,
      ...where,
      ended,
      end: () => {
        if (this.#hold !== hold) return;
        this.#hold = null;
        for (const each of stop) each();
        resolve();
      },
    };
    this.#hold = hold;
    return hold.id;
  }

  /** Ends the hold. Returns true if it was still in effect. */
  end(id: number): boolean {
    if (this.#hold?.id !== id) return false;
    const held = this.#isCurrent(this.#hold.epoch);
    this.#hold.end();
    return held;
  }

  #isCurrent(epoch: number): boolean {
    return this.state.open && this.state.epoch === epoch && this.#options.takesOver?.() !== true;
  }

  // --- LogSource ---

  get state(): ReplicatedState {
    return this.#options.source.state;
  }

  async readLog(...[from, maxBytes]: Parameters<LogSource['readLog']>): ReturnType<LogSource['readLog']> {
    const entries = await this.#options.source.readLog(from, maxBytes);
    const at = this.#hold?.at;
    return at === undefined ? entries : entries.filter(({ instance }) => instance <= at);
  }

  judgedAt(instance: InstanceId): Judged | undefined {
    return this.#options.source.judgedAt?.(instance);
  }

  waitApplied(beyond: InstanceId, signal: AbortSignal): Promise<void> {
    if (this.#hold === null || beyond < this.#hold.at) return this.#options.source.waitApplied(beyond, signal);
    return unlessAborted(signal, 'wait cancelled', this.#hold.ended).then(() => this.waitApplied(beyond, signal));
  }

  formatDescriptionOf(file: NonNullable<ReplicatedState['file']>): Promise<Uint8Array> {
    return this.#options.source.formatDescriptionOf(file);
  }

  sampleFor(set: GtidSet | null): Promise<Readonly<{ state: ReplicatedState }>> {
    return this.#options.source.sampleFor(set);
  }

  sampleWhile(holds: (state: ReplicatedState) => boolean): Promise<ReplicatedState | null> {
    return this.#options.source.sampleWhile(holds);
  }
}
