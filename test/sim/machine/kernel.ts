// The simulator's event loop, with its virtual time and seeded randomness.

import { reasonOf } from '../../../base/errors.ts';
import { Prng } from '../../../base/prng.ts';
import { cancel, EventQueue } from './event-queue.ts';

/** The number of events per turn of the real event loop. Ctrl-C and IPC messages are handled between turns. */
const EVENTS_PER_TURN = 20_000;
/** Code that reads the clock more often than this within one event is taken to be in an endless loop. */
const LOOKS_MAX = 100_000;
/** This is enough for the whole trace of a seed. If a seed runs away, its last lines are kept. */
const TRACE_LINES_MAX = 1_000_000;

export type KernelOptions = Readonly<{
  /** Keeps trace lines. Without this option their text is never built. */
  trace?: boolean;
  /** The number of trace lines to keep. */
  traceLinesMax?: number;
  /** How microtasks are drained. The default is 'checkpoint' if this Node.js supports it, and 'turns' otherwise. */
  drain?: 'checkpoint' | 'turns';
}>;

/** A failure in a simulated world, with its true time in ms. */
export class SimFailure extends Error {
  override readonly name = 'SimFailure';
  readonly at: number;

  constructor(at: number, cause: unknown) {
    super(`at ${at.toFixed(3)} ms: ${reasonOf(cause)}`, { cause });
    this.at = at;
  }
}

/**
 * Provides the true time and the randomness of one simulated world. The same seed gives the same run.
 *
 * The kernel fires the earliest event, drains all microtasks, and then takes the next event. Time stands still while an
 * event runs. Events with equal times fire in the order in which they were created.
 */
export class Kernel {
  readonly seed: number;
  readonly random: Prng;
  readonly #queue = new EventQueue();
  readonly #tracing: boolean;
  readonly #traceLinesMax: number;
  #checkpoint: (() => void) | null;
  #checked = false;
  readonly #bits = new Uint32Array(2);
  readonly #time = new Float64Array(this.#bits.buffer);
  #trace: string[] = [];
  #now = 0;
  #fired = 0;
  #looks = 0;
  #digest = 0x811c9dc5;
  #failure: SimFailure | null = null;

  constructor(seed: number, options: KernelOptions = {}) {
    this.seed = seed;
    this.random = new Prng(seed);
    this.#tracing = options.trace ?? false;
    this.#traceLinesMax = options.traceLinesMax ?? TRACE_LINES_MAX;
    this.#checkpoint = options.drain === 'turns' ? null : microtaskCheckpoint();
  }

  /** The true time in fractional ms. The simulated processes cannot see it. */
  get now(): number {
    return this.#now;
  }

  /** Counts a clock read. Throws if there have been too many within one event. */
  looked(who: string): void {
    this.#looks += 1;
    if (this.#looks <= LOOKS_MAX) return;
    const error = new Error(`${who} goes round without letting any time pass`);
    this.fail(error);
    throw error;
  }

  get fired(): number {
    return this.#fired;
  }

  get tracing(): boolean {
    return this.#tracing;
  }

  /** A hash of the times of all fired events and of all noted facts. Equal runs have equal digests. */
  get digest(): string {
    return (this.#digest >>> 0).toString(16).padStart(8, '0');
  }

  /** Creates an independent random stream. Drawing from it does not affect the other streams. */
  fork(): Prng {
    return new Prng(this.random.next32());
  }

  /** Calls `fire` once, `ms` from now. The returned function cancels the call. */
  at(ms: number, fire: () => void): () => void {
    const event = this.#queue.add(this.#now + Math.max(ms, 0), fire);
    return () => cancel(event);
  }

  /** Works like at(), but cannot be cancelled. */
  post(ms: number, fire: () => void): void {
    this.#queue.add(this.#now + Math.max(ms, 0), fire);
  }

  trace(who: string, text: () => string): void {
    if (!this.#tracing) return;
    this.#trace.push(`${this.#now.toFixed(3).padStart(10)}  ${who.padEnd(12)} ${text()}`);
    if (this.#trace.length > 2 * this.#traceLinesMax) this.#trace = this.#trace.slice(-this.#traceLinesMax);
  }

  /** The last lines of the trace. */
  get traceLines(): readonly string[] {
    return this.#trace.slice(-this.#traceLinesMax);
  }

  /** Mixes a fact of the run into the digest. */
  note(fact: number): void {
    this.#digest = Math.imul(this.#digest ^ fact, 0x01000193);
  }

  /** Ends the run with an error from a checker or from code that must not throw. Only the first failure is kept. */
  fail(error: unknown): void {
    if (this.#failure === null) this.trace('FAILURE', () => reasonOf(error));
    this.#failure ??= error instanceof SimFailure ? error : new SimFailure(this.#now, error);
  }

  get failure(): SimFailure | null {
    return this.#failure;
  }

  /** Fires all events that are due up to the absolute `time`. @throws SimFailure for the first reported failure */
  async runUntil(time: number): Promise<void> {
    const onRejection = (reason: unknown): void => this.fail(reason);
    process.on('unhandledRejection', onRejection);
    try {
      await new Promise<void>((resolve) => this.#turn(time, resolve));
    } finally {
      process.off('unhandledRejection', onRejection);
    }
    if (this.#failure !== null) throw this.#failure;
    if (time > this.#now) this.#now = time;
  }

  /** Runs as a macrotask, because microtasks cannot be drained from inside a microtask. */
  #turn(time: number, done: () => void): void {
    setImmediate(() => {
      if (!this.#checked) this.#checkpoint = drains(this.#checkpoint) ? this.#checkpoint : null;
      this.#checked = true;
      const checkpoint = this.#checkpoint;
      for (let i = checkpoint === null ? 1 : EVENTS_PER_TURN; i > 0; i -= 1) {
        if (this.#failure !== null || !this.#fireNext(time)) {
          // Let Node.js report the unhandled rejections of the last events first.
          setImmediate(done);
          return;
        }
        checkpoint?.();
      }
      this.#turn(time, done);
    });
  }

  #fireNext(time: number): boolean {
    const event = this.#queue.take(time);
    if (event === null) return false;
    this.#now = event.at;
    this.#fired += 1;
    this.#looks = 0;
    this.#time[0] = event.at;
    this.note(this.#bits[0] as number);
    this.note(this.#bits[1] as number);
    try {
      event.fire();
    } catch (error) {
      this.fail(error);
    }
    return true;
  }
}

/**
 * Returns a function that runs all pending microtasks and ticks, as Node.js does between two callbacks, or null if this
 * Node.js has none. On Node 24 it takes 0.6 µs, whereas a turn of the event loop takes 4.6 µs.
 */
function microtaskCheckpoint(): (() => void) | null {
  const { _tickCallback } = process as unknown as { _tickCallback?: () => void };
  return typeof _tickCallback === 'function' ? () => _tickCallback.call(process) : null;
}

function drains(checkpoint: (() => void) | null): boolean {
  if (checkpoint === null) return false;
  let drained = false;
  const chain = async (): Promise<void> => {
    for (let i = 0; i < 3; i += 1) await null;
    drained = true;
  };
  void chain();
  checkpoint();
  return drained;
}
