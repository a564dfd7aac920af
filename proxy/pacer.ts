import { readFileSync } from 'node:fs';
import type { Clock } from '../base/ports.ts';

/** The load is judged again after this long. */
const PERIOD_MS = 200;
/** While the worker is not pacing, it looks at the clock once in this many requests. */
const REQUESTS_PER_LOOK = 128;
/** A turn comes this often in the time between two requests of a session, so seven in eight sessions never wait for us. */
const TURNS_PER_ROUND = 8;
/** A pause is only worth its latency if it gathers this many requests, and as many answers. */
const REQUESTS_PER_TURN_MIN = 1.5;
/** The machine counts as saturated while its processors are idle for no more than this share of their time. */
const IDLE_SHARE_MAX = 0.05;
/** Linux wakes a sleeping thread this much later than it asked for (the default timer slack). */
const WAKES_LATE_MS = 0.05;

/** Time of all processors since the machine started, in any one unit. */
export type CpuTimes = Readonly<{ idle: number; total: number }>;

export type PacerOptions = Readonly<{
  clock: Clock;
  /** It is read again in each period. 0 switches pacing off. */
  limits: Readonly<{ pauseMicrosMax: number }>;
  /** Null if they are not known. */
  cpuTimes?: () => CpuTimes | null;
  /** Blocks the whole thread. */
  sleep?: (ms: number) => void;
}>;

/** A session. The pacer notes in it the last period in which it has counted the session. */
export type Paced = { pacedIn: number };

/**
 * Spaces out the turns of the event loop while the machine is saturated, as a network card moderates its interrupts.
 *
 * A worker that is woken for every packet costs up to twice the processor time of one that finds several packets each time, and it
 * interrupts mysqld and the clients as often. When no processor is idle, requests queue for one anyway, so a short pause
 * between two turns costs no throughput. With idle processors, few busy sessions or a low rate there is never a pause.
 */
export class Pacer {
  readonly #options: Required<PacerOptions>;
  #period = 1;
  #periodFrom: number;
  #requests = 0;
  #sessions = 0;
  /** At the beginning of the period, if the one before it was busy enough for pacing. */
  #cpu: CpuTimes | null = null;
  /** From the beginning of one turn to that of the next. 0 while the worker is not pacing. */
  #turnMs = 0;
  #turnFrom = 0;

  constructor(options: PacerOptions) {
    this.#options = { cpuTimes, sleep, ...options };
    this.#periodFrom = options.clock.now();
  }

  /** A client has sent something. */
  noteRequest(session: Paced): void {
    if (session.pacedIn !== this.#period) {
      session.pacedIn = this.#period;
      this.#sessions += 1;
    }
    this.#requests += 1;
    if (this.#turnMs > 0 || this.#requests % REQUESTS_PER_LOOK !== 0) return;
    this.#turnFrom = this.#options.clock.now();
    this.#judge(this.#turnFrom);
    if (this.#turnMs > 0) this.#options.clock.soon(this.#endTurn);
  }

  /** Runs when everything that was ready has been read and passed on. The turns go on until a period finds no need for them. */
  readonly #endTurn = (): void => {
    const { clock, sleep } = this.#options;
    const now = clock.now();
    this.#judge(now);
    if (this.#turnMs === 0) return;
    const leftMs = this.#turnMs - (now - this.#turnFrom) - WAKES_LATE_MS;
    if (leftMs > 0) sleep(leftMs);
    this.#turnFrom = clock.now();
    clock.soon(this.#endTurn);
  };

  #judge(now: number): void {
    const elapsedMs = now - this.#periodFrom;
    if (elapsedMs < PERIOD_MS) return;
    const perMs = this.#requests / elapsedMs;
    const roundMs = perMs === 0 ? 0 : this.#sessions / perMs;
    const turnMs = Math.min(roundMs / TURNS_PER_ROUND, this.#options.limits.pauseMicrosMax / 1000);
    const worthIt = turnMs > WAKES_LATE_MS && turnMs * perMs >= REQUESTS_PER_TURN_MIN;
    const before = this.#cpu;
    this.#cpu = worthIt ? this.#options.cpuTimes() : null;
    this.#turnMs = before !== null && this.#cpu !== null && isSaturated(before, this.#cpu) ? turnMs : 0;
    this.#period += 1;
    this.#periodFrom = now;
    this.#requests = 0;
    this.#sessions = 0;
  }
}

function isSaturated(before: CpuTimes, after: CpuTimes): boolean {
  const total = after.total - before.total;
  return total > 0 && after.idle - before.idle <= total * IDLE_SHARE_MAX;
}

/** The first line of /proc/stat has user, nice, system, idle, iowait, irq, softirq and steal. Waiting for a disk is idle too. */
export function cpuTimes(): CpuTimes | null {
  try {
    const ticks = readFileSync('/proc/stat', 'latin1').split(/\s+/, 9).slice(1).map(Number);
    return { idle: ticks[3]! + ticks[4]!, total: ticks.reduce((sum, each) => sum + each, 0) };
  } catch {
    return null; // A sandbox may hide the file. The worker then never pauses.
  }
}

const neverChanged = new Int32Array(new SharedArrayBuffer(4));

/** Node's timers count whole milliseconds, which is too long. */
function sleep(ms: number): void {
  Atomics.wait(neverChanged, 0, 0, ms);
}
