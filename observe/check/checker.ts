/** Does the rounds of the background check: the pass over all tables, the tables that have changed, and the proof. */

import { runTask } from '../../base/background.ts';
import type { NodeId } from '../../base/brands.ts';
import {
  type CheckState,
  checkStateOf,
  differencesIn,
  differingFrom,
  isAlarm,
  type Subject,
  subjectKey,
} from '../../base/check/check-state.ts';
import { PhxError, reasonOf } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { Security } from '../../base/topology.ts';
import { Comparison, type Step } from '../../compare/comparison.ts';
import { Obstacle } from '../../compare/node-reader.ts';
import { ReadAhead, TABLES_AT_ONCE } from '../../compare/read-ahead.ts';
import { withParents } from '../../compare/risky-tables.ts';
import type { Opened, Snapshot } from '../../compare/snapshot.ts';
import type { KeyValue } from '../../compare/table.ts';
import type { CheckConfig } from '../../config/check-schema.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { sealPassword, unsealPassword } from '../../mysqld/host/connections/sealed-password.ts';
import type { DefinitionsReply, ProofNews, WritersReply, WritersRequest } from '../../proto/binlogsvr-types.ts';
import type { Collected } from '../status/status-collector.ts';
import { type DataChange, dataChangesIn } from './data-changes.ts';
import { withMembers } from './findings.ts';
import { Ledger } from './ledger.ts';
import { ProofPace, QUIET_MS } from './proof-pace.ts';
import { type ProofWork, Prover } from './prover.ts';
import { type Readers, withData } from './readers.ts';
import { type Entry, Schedule } from './schedule.ts';
import { Survey } from './survey.ts';

/** The check reads for about this long in one snapshot, and then rests until it is within its share of the time. */
const ROUND_MS = 200;
/** Waiting for a distant node does not count as reading, but a round ends after this time in any case. */
const ROUND_MS_MAX = 2_000;
/** A round may read for this long to get through the tables whose definitions it has fetched. */
const BATCH_MS_MAX = 4 * ROUND_MS;
/** A snapshot takes about ten round trips. So a round may last this many more while a switchover waits for many tables. */
const URGENT_ROUND_TRIPS = 30;
/** The proof takes few tables at once, because it pauses after them in proportion, and new DDL waits for that pause. */
const PROOF_TABLES = 12;
/** While a switchover waits, a node that does not answer within this time is left out. It doubles while all are. */
const URGENT_LOOK_MS = 400;
const URGENT_RETRY_MS = 50;
const RETRY_MS = 1_000;
const RETRY_MS_MAX = 8_000;
/** What is measured leaves out logins, and the work of binlogsvr for holds and status requests. */
const UNMEASURED_FACTOR = 1.25;
const LIST_EVERY_MS = 30_000;
/** Listing many tables and asking for their changes takes at most this share of the check's time. */
const LIST_SHARE = 1 / 3;
const SAVE_EVERY_MS = 10_000;
const CALL_MS_MAX = 5_000;
/** Sessions are closed before a longer rest. */
const IDLE_MS_MAX = 15_000;
const STALLED_MS = 600_000;
const OBSTACLES_MAX = 5;
const PINNED_FAILURES_MAX = 3;
/** No server hashes more than this in a millisecond, so a larger table without a key is not even tried. */
const BYTES_PER_MS_MAX = 256 * 1024;
const TOO_LARGE_MS = 3_600_000;
const POSITION_CHARS_MAX = 2_048;

export type CheckerOptions = Readonly<{
  self: NodeId;
  epoch: number;
  security: Security;
  /** Its values may change at any time. */
  config: CheckConfig;
  /** These three call this node's binlogsvr, which stores the state and searches the log. */
  save: (json: string, timeoutMs: number) => Promise<void>;
  definitions: (after: number) => Promise<DefinitionsReply>;
  writers: (request: WritersRequest) => Promise<WritersReply>;
  /** The processor time that this process has used. */
  cpuMs: () => number;
  clock: Clock;
  log: Logger;
}>;

/** `position` is that of the first snapshot. */
type Work = Readonly<{ entry: Entry; comparison: Comparison; leftOut: Set<number>; position: number }>;
/** Where the pass stands within a table. */
type Position = Readonly<{ key: string; after: KeyValue; rows: number; leftOut: readonly number[] }>;

export class Checker {
  /** The last demand of a switchover whose results have been stored. */
  answered = 0;
  readonly #options: CheckerOptions;
  readonly #readers: Readers;
  readonly #ledger: Ledger;
  readonly #prover: Prover;
  readonly #pace = new ProofPace();
  /** It is replaced when the first reply of this node shows what the last master has left. */
  #schedule = new Schedule(null);
  readonly #survey = new Survey();
  readonly #ahead = new ReadAhead({ rowsMax: 0 });
  /** A switchover may wait for the proof, and a round trip for each table of a migration would take minutes. */
  readonly #aheadOfProof = new ReadAhead({ rowsMax: 1000 });
  #isLoaded = false;
  #saved = { state: checkStateOf(''), at: Number.NEGATIVE_INFINITY };
  #hasProgressed = false;
  /** The end of the log at the last look. */
  #position = 0;
  readonly #work = new Map<string, Work>();
  /** The comparisons of the pass and of the proof that have asked for the next snapshot. */
  #confirming: Work | null = null;
  #proving: ProofWork | null = null;
  readonly #tooLarge = new Map<string, Readonly<{ bytes: number; limitMs: number; until: number }>>();
  /** The tables that the nodes reported as damaged at the last round, each after its node. */
  #damage: ReadonlySet<string> = new Set();
  /** When the check is within its share of the time again. */
  #restsUntil = 0;
  #retriesAt = 0;
  #wasForProof = false;
  #lookMs = URGENT_LOOK_MS;
  #listed = { at: Number.NEGATIVE_INFINITY, costMs: 0 };
  #passEndedAt = Number.NEGATIVE_INFINITY;
  #failures = 0;
  #failingSince = 0;

  constructor(options: CheckerOptions, readers: Readers) {
    this.#options = options;
    this.#readers = readers;
    this.#ledger = new Ledger(options);
    this.#prover = new Prover({ ...options, compare: (subject) => this.#comparisonOf(subject, null) });
  }

  get #state(): CheckState {
    return this.#ledger.state;
  }

  /** Takes the news of binlogsvr. Returns true if the next tick should come at once. */
  heard(news: ProofNews): boolean {
    const prover = this.#prover;
    const now = this.#options.clock.now();
    if (news.definedAt !== prover.news.definedAt && this.#isLoaded) this.#pace.defined(now);
    prover.news = news;
    if (prover.hasNoRisk) this.answered = news.demand;
    return prover.isUrgent || (!prover.isIdle && this.#pace.isDue(now) && now >= this.#retriesAt);
  }

  /** Does at most one round of work. Returns after how long the next one is due, or null if that can wait for a second. */
  async tick(): Promise<number | null> {
    const { clock } = this.#options;
    const { isUrgent, isIdle } = this.#prover;
    const meter = this.#meter();
    const now = clock.now();
    const mayTry = isUrgent || now >= this.#retriesAt;
    const mustList = now >= this.#listDue;
    const hasOwnWork = mustList || this.#confirming !== null || this.#schedule.hasWork(now);
    const isDue = mayTry && !isUrgent && now >= this.#restsUntil && hasOwnWork;
    let round: 'pass' | 'proof' | null = isDue ? 'pass' : null;
    let hasProof = false;
    try {
      // An alarm should end soon after a repair, even during a long rest.
      if (isDue || (mayTry && !isIdle && (isUrgent || this.#state.off === '')) || this.#state.findings.length > 0) {
        const collected = await this.#readers.poll(isUrgent ? this.#lookMs : undefined);
        this.#lookMs *= 2;
        this.#takeNews(collected);
        hasProof = await this.#prepareProof(collected);
        // A round of the proof may interrupt a rest, which then lasts longer. If both kinds are due, they take turns.
        const mayProve = isUrgent || this.#proving !== null || (this.#pace.isDue(now) && !(isDue && this.#wasForProof));
        if (hasProof && mayTry && mayProve) round = 'proof';
        if (round !== null) await this.#round(collected, mustList, round);
        if (round !== null || !isUrgent) this.#lookMs = URGENT_LOOK_MS;
        await this.#trace(collected);
      }
    } catch (error) {
      this.#failed(error, round === 'proof' ? this.#proving : this.#confirming);
    }
    // InnoDB tries to read a corrupt page for seconds before it gives up, and the repair should not wait 25 times as long.
    const costMs = this.#failures === 1 ? Math.min(ROUND_MS, meter()) : meter();
    if (round !== null && !isUrgent) {
      this.#restsUntil = Math.max(this.#restsUntil, now) + this.#stretched(costMs);
      if (round === 'proof') this.#pace.charge(now, this.#stretched(costMs));
      this.#wasForProof = round === 'proof';
    }
    this.#prover.review(this.#state);
    if (this.#isLoaded && this.#state.off === '') this.#ledger.change({ proof: this.#prover.state });
    if (this.#isLoaded) this.#ledger.settle(this.#position);
    const { answered } = this.#prover;
    if ((await runTask(this.#options, 'check_state', () => this.#save())) === null)
      this.answered = answered || this.answered;
    if (this.#prover.isUrgent) return round === 'proof' && this.#failures === 0 ? 0 : URGENT_RETRY_MS;
    const idleUntil = this.#schedule.hasWork(clock.now()) ? 0 : this.#listDue;
    const isResting = !hasProof && Math.max(idleUntil, this.#restsUntil) - clock.now() > IDLE_MS_MAX;
    if (this.#state.off !== '' || isResting) await this.#readers.close();
    if (!hasProof || this.#failures > 0 || !this.#pace.isDue(clock.now() + QUIET_MS)) return null;
    return this.#proving !== null || this.#pace.isDue(clock.now()) ? 0 : QUIET_MS;
  }

  /** Returns true if the proof has work for the nodes that are present. */
  async #prepareProof(collected: Collected): Promise<boolean> {
    const prover = this.#prover;
    if (this.#state.off !== '') return false;
    const present = this.#readers.presentIn(collected).filter((node) => node !== this.#options.self);
    if (prover.hasUnheard) await runTask(this.#options, 'check_ddl', () => prover.hear());
    prover.place(this.#state.findings, present);
    prover.revisit(this.#state.findings, present);
    if (this.#proving !== null && prover.taskOf(this.#proving.task.subject) !== this.#proving.task)
      this.#proving = null;
    return prover.hasWorkFor(present);
  }

  async #trace(collected: Collected): Promise<void> {
    if (this.#state.findings.length === 0 || this.#state.off !== '') return;
    this.#readers.isPatient = false;
    const parentsOf = async (table: Subject): Promise<readonly Subject[]> =>
      withParents((await this.#readers.open(collected)).readers[0], table);
    await runTask(this.#options, 'check_writers', () => this.#ledger.trace(parentsOf));
  }

  /** Returns a function that tells what the check has cost since, on the node where it has cost the most. */
  #meter(): () => number {
    const { cpuMs } = this.#options;
    const [before, cpuBefore] = [this.#readers.busyMs, cpuMs()];
    return () => {
      const busy = [...this.#readers.busyMs].map(([node, ms]) => ms - (before.get(node) ?? 0));
      return Math.max(0, ...busy) + cpuMs() - cpuBefore;
    };
  }

  /** The time of which `costMs` is the check's share. */
  #stretched(costMs: number): number {
    return (costMs * UNMEASURED_FACTOR * 100) / this.#options.config.cpuPercent;
  }

  get #listDue(): number {
    const { at, costMs } = this.#listed;
    const everyMs = this.#survey.isUnderWay ? 0 : Math.min(LIST_EVERY_MS, this.#options.config.pauseMs);
    return at + Math.max(everyMs, this.#stretched(costMs) / LIST_SHARE);
  }

  /** `confirming` is the comparison that had asked for this snapshot. */
  #failed(error: unknown, confirming: Pick<Work, 'comparison'> | null): void {
    const { clock, log } = this.#options;
    if (error instanceof Obstacle) confirming?.comparison.hindered(error);
    else if (this.#failures >= PINNED_FAILURES_MAX && confirming?.comparison.pinned) {
      // The lock may be what keeps the snapshots from succeeding, and the other tables must not wait for it.
      confirming.comparison.hindered(new Obstacle(this.#options.self, 0, 'locked'));
    }
    const reason = reasonOf(error);
    const isExpected = error instanceof PhxError || error instanceof Obstacle;
    log[isExpected ? 'debug' : 'warn']('the check could not read the nodes this time', { reason });
    if (this.#failures === 0) this.#failingSince = clock.now();
    this.#retriesAt = clock.now() + Math.min(RETRY_MS_MAX, RETRY_MS * this.#failures);
    this.#failures += 1;
    const isStalled = clock.now() - this.#failingSince > STALLED_MS;
    if (isStalled && this.#state.stalled === '') this.#ledger.change({ stalled: reason.slice(0, 300) });
  }

  /** Takes over what the last master has left, and follows the nodes' clones, their restarts and the changes of members. */
  #takeNews(collected: Collected): void {
    const { self, config } = this.#options;
    const own = collected.replies.get(self) ?? { error: 'it was not asked' };
    if ('error' in own) throw new PhxError('UNAVAILABLE', `this node's binlogsvr does not answer: ${own.error}`);
    this.#position = GtidSet.parse(own.status.view.gtidSet).count();
    if (!this.#isLoaded && !own.status.view.agent)
      throw new PhxError('UNAVAILABLE', "this node's agent does not report");
    const members: readonly number[] = withData(collected).map(({ id }) => id);
    if (!this.#isLoaded) this.#load(checkStateOf(own.status.check?.json ?? ''), members);
    for (const change of dataChangesIn(collected, members, this.#state.clones)) this.#takeChange(change, members);
    this.#prover.follow(members);
    this.#ledger.follow(members, this.#position);
    const { findings, masters, wereEqual, clones } = this.#state;
    const alone = members.length < 2 ? 'only one node has data' : '';
    this.#ledger.change({
      off: config.enabled ? alone : `check.enabled is false on node ${self}, the master`,
      findings: withMembers(findings, members),
      masters: members.filter((node) => node === self || masters.includes(node)),
      wereEqual: wereEqual.filter((node) => members.includes(node)),
      clones: Object.fromEntries(Object.entries(clones).filter(([id]) => members.includes(Number(id)))),
    });
  }

  #takeChange(change: DataChange, members: readonly number[]): void {
    const { node } = change;
    if (change.kind === 'clone') this.#prover.cloned(node, change.donor, this.#position);
    else if (!this.#prover.started(node, change.attached, this.#position, this.#ledger.isWriter(node))) return;
    // What these have seen so far is about the data from before.
    for (const finding of this.#state.findings) this.#work.delete(subjectKey(finding));
    this.#confirming = null;
    if (change.kind === 'clone') this.#ledger.cloned(node, change.donor, change.cloneId);
    else this.#ledger.forget(node);
    const { pass } = this.#schedule;
    if (pass !== null) this.#schedule.pass = { ...pass, nodes: (pass.nodes ?? members).filter((id) => id !== node) };
  }

  #load(state: CheckState, members: readonly number[]): void {
    const { clock } = this.#options;
    this.#isLoaded = true;
    this.#saved = { ...this.#saved, state };
    this.#ledger.load(state, members);
    this.#schedule = new Schedule(state.pass);
    this.#prover.load(state.proof);
    // The last master's wall clock may be ahead of ours.
    if (state.last !== null) this.#passEndedAt = clock.now() - Math.max(0, clock.wall() - state.last.endedAt);
  }

  async #round(collected: Collected, mustList: boolean, kind: 'pass' | 'proof'): Promise<void> {
    const { clock, config } = this.#options;
    if (this.#state.off !== '') {
      this.#retriesAt = clock.now() + Math.min(LIST_EVERY_MS, config.pauseMs);
      this.#ledger.change({ stalled: '' });
      return;
    }
    // A node that the proof leaves out is compared when it is back, whereas the pass would miss it.
    this.#readers.isPatient = kind === 'pass';
    const opened = await this.#readers.open(collected);
    if (kind === 'proof') await this.#prover.lookUp(opened);
    else if (mustList) await this.#lookForChanges(opened);
    this.#hurryDamaged(opened);
    if (kind === 'proof') {
      await this.#readers.inSnapshot(opened, this.#proving?.comparison.pinned ?? null, (each) => this.#prove(each));
    } else if (this.#confirming !== null || this.#schedule.hasWork(clock.now())) {
      await this.#readers.inSnapshot(opened, this.#confirming?.comparison.pinned ?? null, (each) => this.#read(each));
    }
    this.#failures = 0;
    this.#retriesAt = 0;
    this.#ledger.change({ stalled: '' });
    if (kind === 'pass' && this.#schedule.atPass === null) this.#endPass(withData(collected).map(({ id }) => id));
  }

  /** A damaged node waits with its clone until another node has read the table (binlogsvr/damage-keeper.ts). */
  #hurryDamaged({ damage }: Opened): void {
    const reported = [...(damage ?? [])].flatMap(([node, tables]) =>
      tables.map(subjectKey).map((key) => ({ key, id: `${node} ${key}` })),
    );
    for (const { key, id } of reported) if (!this.#damage.has(id)) this.#schedule.hurry(key, this.#options.clock.now());
    this.#damage = new Set(reported.map(({ id }) => id));
  }

  /** Takes the next step of the survey. Each survey begins with a new list of the tables. */
  async #lookForChanges(opened: Opened): Promise<void> {
    const { clock, config } = this.#options;
    const meter = this.#meter();
    if (!this.#survey.isUnderWay) await this.#list(opened);
    const slice = this.#survey.nextSlice();
    // InnoDB opens a table to tell its last change, which could crash a damaged node.
    const undamaged = opened.readers.filter(({ node }) => !opened.damage?.get(node)?.length);
    try {
      const changed = await Promise.all(undamaged.map((reader) => reader.changesAmong(slice)));
      this.#schedule.changed(changed.flat(), clock.now(), config.pauseMs);
    } finally {
      this.#listed = { at: clock.now(), costMs: meter() };
    }
  }

  async #list({ readers, leftOut }: Opened): Promise<void> {
    const { clock, config, epoch } = this.#options;
    const tables = (await Promise.all(readers.map((reader) => reader.tables()))).flat();
    const [now, { pauseMs }] = [clock.now(), config];
    const begins = this.#schedule.pass === null && now >= this.#passEndedAt + pauseMs;
    const nodes = [...readers.map(({ node }) => node), ...leftOut.keys()];
    this.#schedule.listed(tables, this.#state.findings, {
      now,
      pauseMs,
      newPass: begins ? { beganAt: clock.wall(), nodes, start: { position: this.#position, epoch } } : null,
    });
    for (const kept of [this.#work, this.#tooLarge]) {
      for (const key of kept.keys()) if (!this.#schedule.has(key)) kept.delete(key);
    }
    this.#survey.begin(tables, this.#schedule.pass?.done ?? '');
  }

  /** Returns a function that tells whether the round that begins now may go on, if it may cost `limitMs`. */
  #timeLimit({ masterHeldMs }: Snapshot): (limitMs: number, extraMs?: number) => boolean {
    const { clock, log, config } = this.#options;
    const began = clock.now();
    const costMs = this.#meter();
    log.debug('the check has a snapshot', { heldMs: Math.round(masterHeldMs) });
    return (limitMs, extraMs = 0) =>
      costMs() < limitMs + extraMs && clock.now() - began < Math.min(ROUND_MS_MAX + extraMs, config.snapshotMsMax);
  }

  async #read(snapshot: Snapshot): Promise<void> {
    const { clock } = this.#options;
    const hasTime = this.#timeLimit(snapshot);
    do {
      let began = clock.now();
      const batch = this.#confirming === null ? this.#schedule.next(began, TABLES_AT_ONCE) : [this.#confirming.entry];
      const subjects = batch.map(({ subject }) => subject);
      if (batch.length === 0 || !(await this.#ahead.prepare(snapshot, subjects, 0))) return;
      for (const entry of batch) {
        const work = this.#confirming ?? this.#workOn(entry, snapshot);
        const { comparison, leftOut } = work;
        for (const node of snapshot.leftOut.keys()) leftOut.add(node);
        const step = await this.#readChunk(comparison, snapshot);
        for (const node of comparison.otherSeries) leftOut.add(node);
        this.#hasProgressed = true;
        this.#schedule.spent(entry, snapshot.beganAt, clock.now() - began);
        began = clock.now();
        if (comparison.isDone) this.#finish(work);
        this.#confirming = step.needsSnapshot && !comparison.isDone ? work : null;
        if (step.needsSnapshot || !hasTime(BATCH_MS_MAX) || this.#prover.isUrgent) return;
      }
    } while (hasTime(ROUND_MS));
  }

  async #prove(snapshot: Snapshot): Promise<void> {
    const prover = this.#prover;
    await prover.takeDemand(snapshot);
    const hasTime = this.#timeLimit(snapshot);
    const roundTripMs = Math.max(...snapshot.readers.map((reader) => reader.roundTripMs));
    let extraMs = 0;
    do {
      const count = prover.isUrgent ? TABLES_AT_ONCE : PROOF_TABLES;
      const batch = this.#proving === null ? prover.next(snapshot, count) : [this.#proving.task];
      const subjects = batch.map(({ subject }) => subject);
      if (batch.length === 0 || !(await this.#aheadOfProof.prepare(snapshot, subjects, 0))) return;
      extraMs = batch.length === TABLES_AT_ONCE ? URGENT_ROUND_TRIPS * roundTripMs : 0;
      for (const task of batch) {
        const work = prover.workOn(task, snapshot);
        const { comparison } = work;
        const step = await this.#readChunk(comparison, snapshot);
        this.#proving = step.needsSnapshot && !comparison.isDone ? work : null;
        if (comparison.isDone || (!step.needsSnapshot && (await prover.isEnough(work, snapshot)))) {
          this.#ended(comparison, work.position);
          prover.ended(work);
        }
        if (step.needsSnapshot || !hasTime(BATCH_MS_MAX, extraMs)) return;
      }
    } while (hasTime(prover.isUrgent ? BATCH_MS_MAX : ROUND_MS, extraMs));
  }

  /** Continues a comparison to the end of its next chunk, which finishes a small table. Returns the last step. */
  async #readChunk(comparison: Comparison, snapshot: Snapshot): Promise<Step> {
    const { subject } = comparison;
    let step: Step = {};
    while (!comparison.isDone && !step.needsSnapshot && step.rows === undefined) {
      step = await comparison.step(snapshot);
      if (step.mismatch !== undefined)
        this.#ledger.found(subject, step.mismatch, this.#prover.taskOf(subject), snapshot.gtids.count());
      // The steps report no rows while a node cannot read the table.
      if (comparison.readability.skipped !== null) break;
    }
    return step;
  }

  #workOn(entry: Entry, { gtids }: Snapshot): Work {
    const known = this.#work.get(entry.key);
    if (known !== undefined) return known;
    const position = this.#savedPosition(entry);
    const comparison = this.#comparisonOf(entry.subject, position?.after ?? null);
    comparison.rows = position?.rows ?? 0;
    const work = { entry, comparison, leftOut: new Set(position?.leftOut), position: gtids.count() };
    this.#work.set(entry.key, work);
    return work;
  }

  #comparisonOf(subject: Subject, after: KeyValue | null): Comparison {
    const { clock, config } = this.#options;
    const failed = this.#tooLarge.get(subjectKey(subject));
    const hasFailed = failed !== undefined && failed.limitMs === config.snapshotMsMax && clock.now() < failed.until;
    return new Comparison(subject, {
      clock,
      after,
      everyChunk: false,
      obstaclesMax: OBSTACLES_MAX,
      keylessBytesMax: hasFailed ? failed.bytes * 0.8 : config.snapshotMsMax * BYTES_PER_MS_MAX,
    });
  }

  #savedPosition({ key }: Entry): Position | null {
    const sealed = this.#schedule.pass?.position ?? '';
    if (sealed === '' || this.#schedule.atPass?.key !== key) return null;
    try {
      const position = JSON.parse(unsealPassword(sealed, this.#options.security).password) as Position;
      return position.key === key ? position : null;
    } catch {
      return null; // The cluster's secret has been replaced since, so this table begins again.
    }
  }

  #finish({ entry, comparison, leftOut, position }: Work): void {
    const { rows, skipped } = comparison;
    this.#work.delete(entry.key);
    this.#ended(comparison, position);
    this.#schedule.ended(entry, { rows, skipped, leftOut: [...leftOut] });
  }

  #ended(comparison: Comparison, position: number): void {
    const { clock, config } = this.#options;
    const { subject, tooLargeBytes } = comparison;
    if (tooLargeBytes > 0 && (this.#tooLarge.get(subjectKey(subject))?.until ?? 0) <= clock.now()) {
      const failed = { bytes: tooLargeBytes, limitMs: config.snapshotMsMax, until: clock.now() + TOO_LARGE_MS };
      this.#tooLarge.set(subjectKey(subject), failed);
    }
    this.#ledger.compared(comparison, position);
  }

  #endPass(members: readonly number[]): void {
    const { self, clock, log } = this.#options;
    if (this.#schedule.pass === null) return;
    const {
      done: _,
      position: __,
      rowsInTable: ___,
      total: ____,
      nodes = members,
      start,
      ...tally
    } = this.#schedule.pass;
    const { findings, wereEqual } = this.#state;
    const newcomers = members.filter((node) => !nodes.includes(node) && !tally.leftOut.includes(node));
    const leftOut = [...tally.leftOut, ...newcomers].sort((a, b) => a - b);
    // The rows of a table are compared on no node if its columns differ on one.
    const isWhole =
      tally.skippedCount === 0 && !findings.some(({ schema, aspect }) => schema !== '' && aspect === 'definition');
    const unequal = isWhole ? [...differingFrom(findings, self), ...leftOut] : members;
    const last = {
      ...tally,
      leftOut,
      endedAt: clock.wall(),
      differences: differencesIn(findings).filter(isAlarm).length,
    };
    this.#schedule.pass = null;
    this.#passEndedAt = clock.now();
    this.#ledger.change({
      last,
      wereEqual: members.filter((node) => wereEqual.includes(node) || !unequal.includes(node)),
      ...(isWhole && start && { equal: { ...start, nodes: members.filter((node) => !unequal.includes(node)) } }),
    });
    // The status shows the last pass, and an alarm is an event, so an idle cluster need not fill its log with these.
    log.debug('the check has ended a pass', { ...last, skipped: last.skipped.map(({ table }) => table) });
  }

  /** Results are stored at once, and mere progress every few seconds. */
  async #save(): Promise<void> {
    const { save, clock, security } = this.#options;
    const isDue = this.#hasProgressed && this.#schedule.pass !== null && clock.now() - this.#saved.at >= SAVE_EVERY_MS;
    if (!this.#isLoaded || (this.#state === this.#saved.state && !isDue)) return;
    const state = this.#state;
    let { pass } = this.#schedule;
    const work = this.#work.get(this.#schedule.atPass?.key ?? '');
    if (pass !== null && work?.comparison.after) {
      const { after, rows, readability } = work.comparison;
      // While one node cannot read the table, the others only read it and are not compared.
      const leftOut = [...work.leftOut, ...(readability.skipped === null ? [] : (pass.nodes ?? []))];
      const text = JSON.stringify({ key: work.entry.key, after, rows, leftOut } satisfies Position);
      if (text.length <= POSITION_CHARS_MAX)
        pass = { ...pass, position: sealPassword(text, security.clusterSecret), rowsInTable: rows };
    }
    await save(JSON.stringify({ ...state, pass } satisfies CheckState), CALL_MS_MAX);
    this.#saved = { state, at: clock.now() };
    this.#hasProgressed = false;
  }
}
