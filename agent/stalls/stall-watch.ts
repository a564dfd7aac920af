// Feeds the stall detector while this node is master, and reports what it finds.

import type { Probe } from '../../mysqld/mysqld-admin.ts';
import type { Stall, StallOptions } from '../../mysqld/stalls/stall-news.ts';
import type { DiskProbe } from '../health/disk-probe.ts';
import { type Absence, PAUSE_MS_MIN, type Slowdown } from '../health/slowdown.ts';
import type { TaskContext } from '../shared/context.ts';
import { STALL_MS, StallDetector, type StallFacts } from './stall-detector.ts';

const POLL_MS = 100;
/** mysqld is asked for its sessions only when no transaction has completed for this long. */
const QUIET_MS = 200;
/** The intervals of that question, while some session writes and while none does. */
const WRITERS_MS = { busy: 150, idle: 400 } as const;

/** The state for one epoch. It begins anew after a switchover that was undone. */
type Term = {
  readonly epoch: number;
  readonly detector: StallDetector;
  readonly startedAt: number;
  /** The newest absence of the agent that has been dealt with. */
  absence: Absence | null;
  writers: StallFacts['writers'];
  askedAt: number;
  /** These two are undefined until the first poll, whose result replaces what the previous agent reported. */
  told?: Stall | null;
  throttled?: boolean;
};

/**
 * Watches for stalls while this node is master, and reports their starts and ends. It reads what the agent knows
 * anyway, and asks mysqld one more question only while no transaction completes, so it adds no work to a commit.
 */
export class StallWatch {
  readonly #context: TaskContext;
  readonly #disk: DiskProbe;
  readonly #slowdown: Slowdown;
  readonly #busyWriters: StallOptions['busyWriters'];
  readonly #tell: StallOptions['tell'];
  #cancel: () => void = () => {};

  constructor(context: TaskContext, disk: DiskProbe, slowdown: Slowdown, { busyWriters, tell }: StallOptions) {
    this.#context = context;
    this.#disk = disk;
    this.#slowdown = slowdown;
    this.#busyWriters = busyWriters;
    this.#tell = tell;
  }

  start(epoch: number): void {
    this.stop();
    const now = this.#context.clock.now();
    const times = { startedAt: now, absence: this.#slowdown.lastAbsence, askedAt: now };
    this.#poll({ epoch, detector: new StallDetector(), ...times, writers: null });
  }

  /** Reports nothing: a stall that is still going on ends when some master accepts writes. */
  stop(): void {
    this.#cancel();
  }

  #poll(term: Term): void {
    const { clock, watch } = this.#context;
    this.#cancel = clock.after(POLL_MS, () => this.#poll(term));
    const absence = this.#slowdown.lastAbsence;
    const [now, at, { epoch }] = [clock.now(), clock.wall(), term];
    if (absence !== term.absence && absence !== null && absence.ms > PAUSE_MS_MIN) {
      const ended = at - (now - absence.endedAt);
      this.#tell({ kind: 'pause', epoch, at: ended, since: ended - absence.ms });
    }
    term.absence = absence;
    if (watch.probe === null) return;
    const facts = this.#facts(term, watch.probe, now);
    const stall = term.detector.update(facts);
    if (stall !== term.told) {
      term.told = stall;
      this.#tell({ kind: 'stall', epoch, at, stall: stall && { ...stall, since: at - (now - stall.since) } });
    }
    const throttled = facts.delayMs >= (term.throttled ? 1 : STALL_MS);
    if (throttled !== term.throttled) {
      term.throttled = throttled;
      this.#tell({ kind: 'throttle', epoch, at, delayMs: throttled ? facts.delayMs : 0 });
    }
    const everyMs = term.writers?.list.length ? WRITERS_MS.busy : WRITERS_MS.idle;
    if (now - term.detector.progressAt >= QUIET_MS && now - term.askedAt >= everyMs) void this.#askForWriters(term);
  }

  #facts(
    { startedAt, absence, writers, epoch }: Term,
    { askedAt, answeredAt, semiSync }: Probe,
    now: number,
  ): StallFacts {
    const { watch, views } = this.#context;
    const sync = views.lastView?.sync;
    return {
      now,
      awakeMs: now - Math.max(startedAt, absence?.endedAt ?? startedAt),
      mysqldSilentMs: watch.silentMs,
      binlogsvrSilentMs: views.silentMs,
      probe: { askedAt, answeredAt, acked: semiSync.acked, waiting: semiSync.waiting },
      writers,
      appends: sync?.appends ?? 0,
      shipped: sync?.ackedTransactions ?? 0,
      syncFault: sync?.state === 'attached' && sync.epoch === epoch ? null : (sync?.reason ?? ''),
      delayMs: sync?.delayMs ?? 0,
      diskMs: this.#disk.okAgeMs,
      diskError: this.#disk.error,
      diskWritesMs: this.#disk.writesAgeMs,
    };
  }

  async #askForWriters(term: Term): Promise<void> {
    const { clock } = this.#context;
    const askedAt = clock.now();
    const asked = this.#busyWriters();
    if (asked === null) return;
    term.askedAt = askedAt;
    try {
      const list = await asked;
      term.writers = { askedAt, answeredAt: clock.now(), list };
    } catch {
      // The probes report a mysqld that does not answer.
    }
  }
}
