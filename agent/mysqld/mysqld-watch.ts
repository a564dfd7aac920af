// Probes the running mysqld periodically, and remembers what the probes have shown.

import type { MonoMs } from '../../base/brands.ts';
import type { Attached } from '../../base/check/proof.ts';
import { reasonOf } from '../../base/errors.ts';
import { atNextBeat } from '../../base/heartbeat.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { ruleHolds } from '../../base/rules.ts';
import { AGENT_BEAT_MS, ALERT_BEAT_MS, CALM_BEAT_MS, PROBE_OVERDUE_MS } from '../../base/timing.ts';
import { batchHoles } from '../../mysql/gtid/batch-gtids.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { type Channel, type MysqldAdmin, type Probe, sqlErrno } from '../../mysqld/mysqld-admin.ts';
import type { XaView } from '../../proto/binlogsvr-types.ts';
import { XaJudge, type XaVerdict, xaDifference } from './xa.ts';

/** How mysqld's executed GTIDs compare with those in the local store. */
export type Relation = 'equal' | 'behind' | 'extra' | 'unknown';

export type MysqldFacts =
  | Readonly<{ state: 'none' }>
  | Readonly<{
      state: 'running';
      pid: number;
      /** The agent has decided to kill it, and no longer trusts its answers. */
      condemned: boolean;
      /** It is shutting down (SHUTDOWN, SIGTERM), which cannot be undone. */
      shuttingDown?: boolean;
      /** The last answer of this very process. */
      probe: Probe | null;
      channel: Channel | null;
      /** The time since it last answered a probe or a ping, or since its start. */
      silentMs: number;
      /** The same time without the pings. */
      probeAgeMs?: number;
      relation: Relation;
      /** The GTIDs behind `relation: 'extra'`, else ''. */
      extra: string;
      /**
       * The store's set is newer than the probe, so extra GTIDs are really extra and not the result of a stale view.
       */
      judged: boolean;
      /** How long commits have been waiting for an ack, without a pause. */
      waitingMs: number;
      /** How long new logins have been failing while the open connections answer. */
      loginBlockedMs: number;
      /** GTIDs it does not count as executed any more; '' or absent: none. */
      lost?: string;
      /** How often the channel was attached again after a Channel.refusal without any transaction being executed. */
      refusals?: number;
      /** How long it has executed nothing although it is behind the log; 0 or absent if it is not behind. */
      stalledMs?: number;
      /** XA transactions prepared here and not in the log, or the other way round; absent: none. */
      xa?: XaVerdict;
      /** Epoch this process was opened for writes in, by the mark on disk; 0 = none. */
      openedFor: number;
      /** It was opened as the master of a standby cluster; absent: no. */
      standby?: boolean;
    }>;

/** While somebody waits for the next answer (an election, a promotion). */
const PROBE_HURRIED_MS = 20;
/** While the master of a switchover waits for this mysqld, and it is still executing transactions. */
const PROBE_SUCCESSOR_MS = 5;
const STILL_EXECUTING_MS = 15;
/** Probes are hurried for this long after mysqld has stopped listening, because it ends its sessions a moment later. */
const SHUTDOWN_SUSPECTED_MS = 400;
/**
 * The replication channel costs mysqld more to report than all the rest of a probe. While mysqld keeps executing
 * transactions, its applier evidently works, so the channel is read only this often.
 */
export const CHANNEL_EVERY_MS = 750;
/**
 * Pings stand in for probes for at most this long. A probe needs locks that sessions hold briefly, and with hundreds of
 * them waiting for a core it can take longer than a lease although every client is served. The next master would have
 * the same load.
 */
export const BUSY_MS_MAX = 30_000;
const LOGIN_MS_MAX = 500;
const ER_SERVER_SHUTDOWN = 1053;

/** What to check in addition to the probe. The agent sets it from its role. */
export type WatchMode = Readonly<{
  channel: boolean;
  logins: boolean;
  hurried: boolean;
  calm: boolean;
  /** A master asks this node to take over. */
  isAsked?: boolean;
}>;

type Watched = {
  readonly pid: number;
  condemned: boolean;
  shuttingDown: boolean;
  openedFor: number;
  unsynced: boolean;
  standby: boolean;
  /** When it last answered a probe. `lastHeard` includes pings. */
  lastAnswer: MonoMs;
  lastHeard: MonoMs;
  probe: Probe | null;
  channel: Channel | null;
  /** Until then the probes leave out the channel. */
  channelDueAt: number;
  waitingSince: MonoMs | null;
  /** Commits wait, and none was acknowledged between the last two probes. */
  isHeldUp: boolean;
  loginBlockedSince: MonoMs | null;
  /** GTIDs it no longer counts as executed. */
  lost: string;
  /** When its executed set last changed, or when the wait for that was restarted. */
  advancedAt: MonoMs;
  /** A value that changes while commits get through, and when it last changed. */
  progress: string;
  progressAt: MonoMs;
  /** How many times the channel was attached again after a refusal, and the executed set at those times. */
  refused: Readonly<{ at: string; times: number }>;
  /** What it had executed when it was first attached; null before. A hole that opens after that comes from a batch. */
  attachedWith: GtidSet | null;
  attached?: Attached;
  readonly xa: XaJudge;
};

/** Probes the running mysqld periodically, and keeps what follows from the series of answers. */
export class MysqldWatch {
  readonly #admin: MysqldAdmin;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #changed: () => void;
  #watched: Watched | null = null;
  #mode: WatchMode = { channel: false, logins: false, hurried: false, calm: false };
  #cancelTimer: () => void = () => {};
  #cancelPing: () => void = () => {};
  #unsubscribe: (() => void) | undefined;
  #hurriedUntil = Number.NEGATIVE_INFINITY;
  #probing: Promise<Probe | null> | null = null;
  /** When a probe last found new transactions. */
  #executedAt = Number.NEGATIVE_INFINITY;
  #quiet = false;
  #closed = false;
  readonly #relate = relater();

  constructor(options: Readonly<{ admin: MysqldAdmin; clock: Clock; log: Logger; changed: () => void }>) {
    this.#admin = options.admin;
    this.#clock = options.clock;
    this.#log = options.log;
    this.#changed = options.changed;
  }

  /** `pid` runs; it was started just now, or is adopted. */
  begin(pid: number, openedFor: number): void {
    const now = this.#clock.now();
    this.#watched = {
      pid,
      condemned: false,
      shuttingDown: false,
      openedFor,
      unsynced: false,
      standby: false,
      lastAnswer: now,
      lastHeard: now,
      probe: null,
      channel: null,
      channelDueAt: now,
      waitingSince: null,
      isHeldUp: false,
      loginBlockedSince: null,
      lost: '',
      advancedAt: now,
      progress: '',
      progressAt: now,
      refused: { at: '', times: 0 },
      attachedWith: null,
      xa: new XaJudge(),
    };
    this.#quiet = false;
    this.#unsubscribe?.();
    this.#unsubscribe = this.#admin.onStopsListening(() => this.#pollForShutdown());
    this.#schedule(0);
  }

  /** Only mysqld's own answer counts as a shutdown, because anybody could have removed its socket. */
  #pollForShutdown(): void {
    this.#hurriedUntil = this.#clock.now() + SHUTDOWN_SUSPECTED_MS;
    this.#schedule(0);
  }

  /** Stops watching a mysqld that has ended. */
  end(): void {
    this.#watched = null;
    this.#cancelTimer();
    this.#cancelPing();
    this.#unsubscribe?.();
    this.#admin.reset();
  }

  close(): void {
    this.#closed = true;
    this.end();
  }

  /** Marks mysqld for killing. Its answers no longer count. */
  condemn(): void {
    if (this.#watched !== null) this.#watched.condemned = true;
  }

  /** Restarts the stall timer, after the agent has done something about a stalled mysqld. */
  excuse(): void {
    if (this.#watched !== null) this.#watched.advancedAt = this.#clock.now();
  }

  /** Counts a retry of the transaction that the applier refused. */
  triesAgain(): void {
    const watched = this.#watched;
    if (watched === null || watched.probe === null) return;
    watched.refused = { at: watched.probe.gtidExecuted, times: this.refusals + 1 };
  }

  /** How often the applier has retried at its current position. */
  get refusals(): number {
    const { refused, probe } = this.#watched ?? {};
    return refused !== undefined && refused.at === probe?.gtidExecuted ? refused.times : 0;
  }

  /** The log has judged the holes in this set. Those that are left are XA PREPAREs that it will send again. */
  holesJudged(gtidExecuted: string): void {
    const watched = this.#watched;
    if (watched === null) return;
    watched.attachedWith ??= GtidSet.parse(gtidExecuted);
    watched.attached ??= { id: Math.floor(this.#clock.wall()), position: watched.attachedWith.count() };
  }

  get attached(): Attached | null {
    return this.#watched?.attached ?? null;
  }

  /** The mysqld that runs had executed nothing when it was first attached. */
  get beganEmpty(): boolean {
    return this.#watched?.attachedWith?.isEmpty ?? false;
  }

  opened(epoch: number): void {
    if (this.#watched !== null) this.#watched.openedFor = epoch;
  }

  setUnsynced(unsynced: boolean): void {
    if (this.#watched !== null) this.#watched.unsynced = unsynced;
  }

  /** The mysqld that runs is marked as an unsynced master, so it need not sync its commits. */
  get unsynced(): boolean {
    return this.#watched?.unsynced ?? false;
  }

  setStandby(standby: boolean): void {
    if (this.#watched !== null) this.#watched.standby = standby;
  }

  /** The mysqld that runs was opened as the master of a standby cluster, so its clients cannot write. */
  get standby(): boolean {
    return this.#watched?.standby ?? false;
  }

  tune(mode: WatchMode): void {
    const hurry = (mode.hurried && !this.#mode.hurried) || (this.#mode.calm && !mode.calm);
    const isAnswered = this.#mode.isAsked === true && !mode.hurried;
    this.#mode = mode;
    // The probe that is due in a moment would only delay the promotion.
    if (isAnswered) this.#schedule(this.#pauseMs());
    if (!hurry) return;
    if (mode.isAsked && this.#watched !== null) this.#watched.channelDueAt = 0;
    this.#schedule(0);
  }

  /** The epoch in which mysqld was opened for writes since its binlog file began; 0 if it was not. */
  get openedFor(): number {
    return this.#watched?.openedFor ?? 0;
  }

  get pid(): number | null {
    return this.#watched?.pid ?? null;
  }

  get probe(): Probe | null {
    return this.#watched?.probe ?? null;
  }

  get channel(): Channel | null {
    return this.#watched?.channel ?? null;
  }

  get silentMs(): number {
    if (this.#watched === null) return 0;
    return this.#clock.now() - this.#watched.lastHeard;
  }

  /** mysqld is online and answers its probes on time, its commits get through, and no XA transaction is in doubt. */
  get isSteady(): boolean {
    const watched = this.#watched;
    if (watched === null || watched.probe === null || watched.condemned || watched.isHeldUp) return false;
    if (watched.probe.offlineMode || watched.probe.prepared?.length || watched.xa.verdict.difference) return false;
    return this.#clock.now() - watched.lastAnswer < CALM_BEAT_MS + ALERT_BEAT_MS;
  }

  /** How long commits have waited without an ack or a change of `syncSteps`, which counts appends and parts of events. */
  stuckMs(syncSteps: number): number {
    const watched = this.#watched;
    if (watched === null || watched.probe === null) return 0;
    const progress = `${watched.probe.semiSync.acked} ${syncSteps}`;
    if (progress !== watched.progress || watched.probe.semiSync.waiting === 0) {
      watched.progress = progress;
      watched.progressAt = this.#clock.now();
    }
    // Any probe may catch a commit in its usual wait. If the next probe is late, that commit may have ended long ago.
    const isSeenTwice = watched.isHeldUp && watched.waitingSince !== watched.probe.answeredAt;
    return isSeenTwice ? this.#clock.now() - watched.progressAt : 0;
  }

  /** `storeSet` and `xa` are the store's state at the time `storeSetAsOf`. */
  facts(storeSet: string | null, storeSetAsOf: number, xa?: XaView | null): MysqldFacts {
    const watched = this.#watched;
    if (watched === null) return { state: 'none' };
    const now = this.#clock.now();
    const { probe } = watched;
    const { relation, extra } =
      probe === null || storeSet === null ? UNKNOWN : this.#relate(probe.gtidExecuted, storeSet);
    // A mysqld that has nothing to execute is not stalled.
    if (relation === 'equal') watched.advancedAt = now;
    const judged = probe !== null && storeSetAsOf >= probe.answeredAt;
    if (judged && relation !== 'extra' && probe.superReadOnly) watched.xa.update(xaDifference(probe, xa), now);
    return {
      state: 'running',
      pid: watched.pid,
      condemned: watched.condemned,
      shuttingDown: watched.shuttingDown,
      probe,
      channel: watched.channel,
      silentMs: this.silentMs,
      probeAgeMs: now - watched.lastAnswer,
      relation,
      extra,
      judged,
      waitingMs: watched.waitingSince === null ? 0 : Math.max(1, now - watched.waitingSince),
      loginBlockedMs: watched.loginBlockedSince === null ? 0 : now - watched.loginBlockedSince,
      openedFor: watched.openedFor,
      standby: watched.standby,
      lost: watched.lost,
      refusals: this.refusals,
      stalledMs: relation === 'behind' ? now - watched.advancedAt : 0,
      xa: watched.xa.verdict,
    };
  }

  /** Runs a probe that starts after this call. Returns null if mysqld does not answer. */
  async probeNow(): Promise<Probe | null> {
    if (this.#probing !== null) await this.#probing;
    if (this.#watched !== null) this.#watched.channelDueAt = 0;
    return await this.#probe();
  }

  /** Does the same more quickly for a change of role, in which the channel is gone or about to go. */
  async probeWithoutChannel(): Promise<Probe | null> {
    if (this.#probing !== null) await this.#probing;
    return await this.#probe(false);
  }

  #schedule(ms: number): void {
    this.#cancelTimer();
    if (this.#closed) return;
    this.#cancelTimer = this.#clock.after(ms, () => this.#probeRegularly());
  }

  /** A probe that somebody asked for is followed by a whole pause, which keeps the next one out of a change of role. */
  #scheduleNext(wasRegular: boolean): void {
    const ms = this.#pauseMs();
    this.#cancelTimer();
    if (wasRegular && ms >= AGENT_BEAT_MS)
      this.#cancelTimer = atNextBeat(this.#clock, ms, () => this.#probeRegularly());
    else this.#schedule(ms);
  }

  #probeRegularly(): void {
    void this.#probe(this.#mode.channel, !this.#mode.hurried);
  }

  #pauseMs(): number {
    if (this.#mode.isAsked && this.#clock.now() - this.#executedAt < STILL_EXECUTING_MS) return PROBE_SUCCESSOR_MS;
    if (this.#mode.hurried || this.#clock.now() < this.#hurriedUntil) return PROBE_HURRIED_MS;
    const waits = (this.#watched?.probe?.semiSync.waiting ?? 0) > 0;
    return this.#mode.calm && !waits ? CALM_BEAT_MS : AGENT_BEAT_MS;
  }

  #probe(withChannel = this.#mode.channel, isRegular = false): Promise<Probe | null> {
    this.#probing ??= this.#ask(withChannel, isRegular).finally(() => {
      this.#probing = null;
      if (this.#watched !== null && !this.#closed) this.#scheduleNext(isRegular);
    });
    return this.#probing;
  }

  async #ask(withChannel: boolean, isRegular: boolean): Promise<Probe | null> {
    const watched = this.#watched;
    if (watched === null) return null;
    const wasUnsynced = watched.unsynced;
    const { hurried, isAsked = false } = this.#mode;
    const keepsChannel = (!hurried || isAsked) && this.#clock.now() < watched.channelDueAt;
    try {
      const known = withChannel ? watched.channel : null;
      const [answer, channel] = await this.#read(withChannel && !keepsChannel, known, isRegular);
      // The marker may have come or gone while the probe was under way.
      const judged = wasUnsynced || watched.unsynced ? answer : pinSyncBinlog(answer);
      const probe = withBatchHoles(judged, watched.attachedWith);
      watched.lost ||= lostBetween(watched.probe?.gtidExecuted ?? '', probe.gtidExecuted);
      const advanced = watched.probe?.gtidExecuted !== probe.gtidExecuted;
      if (advanced) this.#executedAt = this.#clock.now();
      if (advanced) watched.advancedAt = this.#clock.now();
      const isApplying = advanced || (isAsked && channel?.applier === true && channel.receiver === 'ON');
      if (!isApplying || watched.probe === null || !withChannel) watched.channelDueAt = 0;
      else if (!keepsChannel) watched.channelDueAt = this.#clock.now() + CHANNEL_EVERY_MS;
      watched.isHeldUp = probe.semiSync.waiting > 0 && probe.semiSync.acked === watched.probe?.semiSync.acked;
      watched.probe = probe;
      watched.channel = channel;
      watched.lastAnswer = this.#clock.now();
      watched.lastHeard = watched.lastAnswer;
      this.#pingIn(PROBE_OVERDUE_MS, watched);
      watched.waitingSince = probe.semiSync.waiting > 0 ? (watched.waitingSince ?? probe.answeredAt) : null;
      this.#quiet = false;
      if (this.#mode.logins && probe.semiSync.waiting > 0) void this.#tryLogin(watched);
      else watched.loginBlockedSince = null;
      if (watched === this.#watched) this.#changed();
      return probe;
    } catch (error) {
      watched.shuttingDown ||= sqlErrno(error) === ER_SERVER_SHUTDOWN;
      if (!this.#quiet && watched === this.#watched) {
        this.#quiet = true; // Log this only once for each silence.
        this.#log.warn('mysqld does not answer a probe', { mysqld: watched.pid, reason: reasonOf(error) });
      }
      if (watched === this.#watched) this.#changed();
      return null;
    }
  }

  #read(withChannel: boolean, known: Channel | null, isRegular: boolean): Promise<readonly [Probe, Channel | null]> {
    const admin = this.#admin;
    if (isRegular) return admin.regularProbe(withChannel, known);
    return Promise.all([admin.probe(), withChannel ? admin.channel().catch(() => known) : known]);
  }

  #pingIn(ms: number, watched: Watched): void {
    if (watched !== this.#watched) return;
    this.#cancelPing();
    if (this.#clock.now() - watched.lastAnswer > BUSY_MS_MAX) return;
    this.#cancelPing = this.#clock.after(ms, () => {
      this.#pingIn(AGENT_BEAT_MS, watched);
      this.#admin.ping().then(
        () => {
          watched.lastHeard = this.#clock.now();
        },
        () => {}, // The silence continues, and decide() judges it.
      );
    });
  }

  async #tryLogin(watched: Watched): Promise<void> {
    const began = this.#clock.now();
    if (await this.#admin.canLogIn(LOGIN_MS_MAX)) watched.loginBlockedSince = null;
    else watched.loginBlockedSince ??= began;
  }
}

/** A mysqld without the marker of an unsynced master has to sync its binlog at each commit. */
function pinSyncBinlog(probe: Probe): Probe {
  const { syncBinlog = 1, pinned } = probe;
  if (syncBinlog === 1) return probe;
  return { ...probe, pinned: `${pinned === '' ? '' : `${pinned}, `}sync_binlog is ${syncBinlog}, must be 1` };
}

/** The members of a committed batch count as executed at once, before the agent has added them to gtid_executed. */
function withBatchHoles(probe: Probe, attachedWith: GtidSet | null): Probe {
  if (attachedWith === null) return probe;
  const listed = GtidSet.parse(probe.gtidExecuted);
  const holes = batchHoles(listed, ruleHolds('only-new-holes-are-batches') ? attachedWith : GtidSet.EMPTY);
  if (holes.isEmpty) return probe;
  return { ...probe, gtidExecuted: listed.union(holes).toString(), batchHoles: holes.toString() };
}

const UNKNOWN: Readonly<{ relation: Relation; extra: string }> = { relation: 'unknown', extra: '' };

/** Compares two sets, parsing again only what changed. */
function relater(): (executed: string, store: string) => Readonly<{ relation: Relation; extra: string }> {
  let last = { executed: '', store: '', result: { relation: 'equal' as Relation, extra: '' } };
  return (executed, store) => {
    if (executed !== last.executed || store !== last.store) last = { executed, store, result: relate(executed, store) };
    return last.result;
  };
}

/** A set only grows while its server runs, unless somebody resets it (RESET BINARY LOGS AND GTIDS). */
function lostBetween(before: string, after: string): string {
  return before === after || before === '' ? '' : GtidSet.parse(before).subtract(GtidSet.parse(after)).toString();
}

export function relate(executed: string, store: string): Readonly<{ relation: Relation; extra: string }> {
  const ours = GtidSet.parse(executed);
  const theirs = GtidSet.parse(store);
  if (!ours.isSubsetOf(theirs)) return { relation: 'extra', extra: ours.subtract(theirs).toString() };
  return { relation: theirs.isSubsetOf(ours) ? 'equal' : 'behind', extra: '' };
}
