// Feeds the stall detector while this node is master, and reports what it finds.

import { atNextBeat } from '../../base/heartbeat.ts';
import { AGENT_BEAT_MS, ALERT_BEAT_MS } from '../../base/timing.ts';
import type { Probe } from '../../mysqld/mysqld-admin.ts';
import type { Stall, StallOptions } from '../../mysqld/stalls/stall-news.ts';
import type { Trouble } from '../../mysqld/troubles.ts';
import type { SyncStatus } from '../../proto/binlogsvr-types.ts';
import { oversizedRowFault } from '../../proto/oversized-row.ts';
import type { DiskProbe } from '../health/disk-probe.ts';
import { type Absence, PAUSE_MS_MIN, type Slowdown } from '../health/slowdown.ts';
import type { TaskContext } from '../shared/context.ts';
import { isSteady } from '../shared/steady.ts';
import { STALL_MS, StallDetector, type StallFacts } from './stall-detector.ts';

/** mysqld is asked for its sessions only when no transaction has completed for this long. */
const QUIET_MS = 150;
/** The intervals of that question, while some session writes and while none does. */
const WRITERS_MS = { busy: 150, idle: 400 } as const;

/** A busy host causes shorter stalls all the time. Only the journal records those. */
const SHOWN_AFTER_MS = 1_000;

/**
 * Counts what sync ships while the node is not steady. A steady node's view is up to half a second old, and the growth
 * since that view would look like progress after a stall has begun.
 */
class SyncProgress {
  appends = 0;
  shipped = 0;
  #last: SyncStatus | null = null;
  #isFresh = false;

  update(sync: SyncStatus | null, steady: boolean): void {
    if (this.#isFresh && !steady && sync !== null && this.#last !== null) {
      this.appends += sync.appends - this.#last.appends;
      this.shipped += sync.ackedTransactions - this.#last.ackedTransactions;
    }
    this.#isFresh = !steady && (this.#isFresh || sync !== this.#last);
    this.#last = sync;
  }
}

/** The state for one epoch. It begins anew after a switchover that was undone. */
type Term = {
  readonly epoch: number;
  readonly detector: StallDetector;
  readonly progress: SyncProgress;
  readonly startedAt: number;
  /** The newest absence of the agent that has been dealt with. */
  absence: Absence | null;
  writers: StallFacts['writers'];
  askedAt: number;
  /** These three are undefined until the first poll, whose result replaces what the previous agent reported. */
  told?: Stall | null;
  throttled?: boolean;
  refuses?: boolean;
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
  #term: Term | null = null;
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
    this.#term = { epoch, detector: new StallDetector(), progress: new SyncProgress(), ...times, writers: null };
    this.#beat(this.#term);
  }

  get troubles(): readonly Trouble[] {
    const stall = this.#term?.told;
    if (!stall || this.#context.clock.now() - stall.since < SHOWN_AFTER_MS) return [];
    return [{ kind: 'stall', facts: { kind: stall.kind, detail: stall.detail } }];
  }

  /** Called after each probe. */
  probed(): void {
    if (this.#term !== null) this.#poll(this.#term);
  }

  /** Reports nothing: a stall that is still going on ends when some master accepts writes. */
  stop(): void {
    this.#cancel();
    this.#term = null;
  }

  /** While nothing points at a stall, the polls that follow the probes are enough. */
  #beat(term: Term): void {
    const isAlert = !isSteady(this.#context) || term.told !== null || Boolean(term.writers?.list.length);
    this.#cancel = atNextBeat(this.#context.clock, isAlert ? ALERT_BEAT_MS : AGENT_BEAT_MS, () => this.#beat(term));
    if (isAlert) this.#poll(term);
  }

  #poll(term: Term): void {
    const { clock, watch } = this.#context;
    const absence = this.#slowdown.lastAbsence;
    const [now, at, { epoch }] = [clock.now(), clock.wall(), term];
    if (absence !== term.absence && absence !== null && absence.ms > PAUSE_MS_MIN) {
      const ended = at - (now - absence.endedAt);
      this.#tell({ kind: 'pause', epoch, at: ended, since: ended - absence.ms });
    }
    term.absence = absence;
    if (watch.probe === null) return;
    const { writers, askedAt, answeredAt } = watch.probe;
    if (writers !== undefined && askedAt > term.askedAt) {
      term.askedAt = askedAt;
      term.writers = { askedAt, answeredAt, list: writers };
    }
    term.progress.update(this.#context.views.lastView?.sync ?? null, isSteady(this.#context));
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
    const { agent, fullDisks = [] } = this.#context.views.lastView ?? {};
    const fullNodes = agent?.refusesWrites ? fullDisks : [];
    if (fullNodes.length > 0 !== term.refuses) {
      term.refuses = fullNodes.length > 0;
      this.#tell({ kind: 'refusal', epoch, at, fullNodes });
    }
    const everyMs = term.writers?.list.length ? WRITERS_MS.busy : WRITERS_MS.idle;
    if (now - term.detector.progressAt >= QUIET_MS && now - term.askedAt >= everyMs) void this.#askForWriters(term);
  }

  #facts(
    { startedAt, absence, writers, epoch, progress }: Term,
    { askedAt, answeredAt, semiSync }: Probe,
    now: number,
  ): StallFacts {
    const { watch, views } = this.#context;
    const sync = views.lastView?.sync;
    const isAttached = sync?.state === 'attached' && sync.epoch === epoch;
    return {
      now,
      awakeMs: now - Math.max(startedAt, absence?.endedAt ?? startedAt),
      mysqldSilentMs: watch.silentMs,
      binlogsvrSilentMs: views.silentMs,
      probe: { askedAt, answeredAt, acked: semiSync.acked, waiting: semiSync.waiting },
      writers,
      appends: progress.appends,
      shipped: progress.shipped,
      syncFault: oversizedRowFault(sync, epoch) ?? (isAttached ? null : (sync?.reason ?? '')),
      delayMs: sync?.delayMs ?? 0,
      closedBy: this.#closedBy(),
      diskMs: this.#disk.okAgeMs,
      diskError: this.#disk.error,
      diskWritesMs: this.#disk.writesAgeMs,
    };
  }

  /** A standby, and a master whose disks are nearly full, have read_only for reasons that the status knows. */
  #closedBy(): StallFacts['closedBy'] {
    const { probe, standby } = this.#context.watch;
    const { agent, fullDisks = [] } = this.#context.views.lastView ?? {};
    if (!agent?.servingWrites || agent.finishesPromotion || agent.stopping) return undefined;
    if (probe?.offlineMode) return 'offline_mode';
    return probe?.readOnly && !standby && !agent.refusesWrites && fullDisks.length === 0 ? 'read_only' : undefined;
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
