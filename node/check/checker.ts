/** The background check. The master's monitor runs it for one epoch, so it never shares an event loop with commits. */

import { delay } from '../../base/async.ts';
import { runTask } from '../../base/background.ts';
import type { NodeId } from '../../base/brands.ts';
import {
  type CheckState,
  checkStateOf,
  differencesIn,
  differingFrom,
  type Finding,
  isAlarm,
  subjectKey,
} from '../../base/check/check-state.ts';
import { PhxError, reasonOf } from '../../base/errors.ts';
import { nextBeat } from '../../base/heartbeat.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { Security } from '../../base/topology.ts';
import { groupsOf } from '../../compare/compare.ts';
import { Comparison, type Mismatch, type Step } from '../../compare/comparison.ts';
import { Obstacle } from '../../compare/node-reader.ts';
import { ReadAhead, TABLES_AT_ONCE } from '../../compare/read-ahead.ts';
import type { Readability } from '../../compare/readability.ts';
import type { Opened, Snapshot } from '../../compare/snapshot.ts';
import type { KeyValue } from '../../compare/table.ts';
import { sealPassword, unsealPassword } from '../../mysqld/host/connections/sealed-password.ts';
import type { RecentDdlReply } from '../../proto/binlogsvr-types.ts';
import type { CheckConfig } from '../config/check-schema.ts';
import type { Collected, StatusCollector } from '../status/status-collector.ts';
import { recordAlarms } from './alarm-events.ts';
import { DdlQueue } from './ddl-queue.ts';
import { withClone, withMembers, withMismatch, withOutcome, withReadability } from './findings.ts';
import { Readers, withData } from './readers.ts';
import { type Entry, Schedule } from './schedule.ts';
import { Survey } from './survey.ts';

/** Commits never wait longer than 50 ms for a snapshot. The master's own timer ends the hold, and may be a little late. */
export const HOLD_COMMITS_MS = 45;
/** A replica is free again before the lease of a master that died meanwhile is over. */
const HOLD_REPLICA_MS = 2_000;
const PATIENCE_MS = 5_000;
/** A new master has more urgent work at first. */
const START_MS = 2_000;
/** The check reads for about this long in one snapshot, and then rests until it is within its share of the time. */
const ROUND_MS = 200;
/** Waiting for a distant node does not count as reading, but a round ends after this time in any case. */
const ROUND_MS_MAX = 2_000;
/** A round may read for this long to get through the tables whose definitions it has fetched. */
const BATCH_MS_MAX = 4 * ROUND_MS;
const TICK_MS = 1_000;
const RETRY_MS_MAX = 8_000;
/** What is measured leaves out logins, and the work of binlogsvr for holds and status requests. */
const UNMEASURED_FACTOR = 1.25;
const LIST_EVERY_MS = 30_000;
/** Listing many tables and asking for their changes takes at most this share of the check's time. */
const LIST_SHARE = 1 / 3;
const SAVE_EVERY_MS = 10_000;
const CALL_MS_MAX = 5_000;
const ASK_FOR_DDL_EVERY_MS = 10_000;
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
  collector: Pick<StatusCollector, 'ask'>;
  /** Stores the state in this node's binlogsvr. */
  save: (json: string, timeoutMs: number) => Promise<void>;
  /** Asks this node's binlogsvr for the tables that were created or altered behind an instance of the log. */
  recentDdl: (after: number, timeoutMs: number) => Promise<RecentDdlReply>;
  /** The processor time that this process has used. */
  cpuMs: () => number;
  clock: Clock;
  log: Logger;
}>;

type Work = Readonly<{ entry: Entry; comparison: Comparison; leftOut: Set<number> }>;
/** Where the pass stands within a table. */
type Position = Readonly<{ key: string; after: KeyValue; rows: number; leftOut: readonly number[] }>;

/** Runs until `signal` fires. It reports its own failures, and never throws. */
export async function runCheck(options: CheckerOptions, signal: AbortSignal): Promise<void> {
  const { clock, config, security, collector } = options;
  const limits = { masterMs: HOLD_COMMITS_MS, replicaMs: HOLD_REPLICA_MS, patienceMs: PATIENCE_MS };
  await using readers = new Readers({ security }, collector, clock, () => ({
    ...limits,
    chunkMs: config.snapshotMsMax,
    withOlderBuilds: false,
  }));
  // A replica that is about to become master should not go on reading for us.
  signal.addEventListener('abort', () => void readers.close(), { once: true });
  const checker = new Checker(options, readers);
  await delay(clock, START_MS, signal).catch(() => {});
  while (!signal.aborted) {
    await checker.tick();
    await nextBeat(clock, TICK_MS, signal).catch(() => {});
  }
}

export class Checker {
  readonly #options: CheckerOptions;
  readonly #readers: Readers;
  /** These three are replaced when the first reply of this node shows what the last master has left. */
  #state = checkStateOf('');
  #schedule = new Schedule(null);
  #ddl = new DdlQueue(0);
  readonly #survey = new Survey();
  readonly #ahead = new ReadAhead({ readsRows: false });
  #isLoaded = false;
  #saved = { state: this.#state, at: Number.NEGATIVE_INFINITY };
  #hasProgressed = false;
  readonly #work = new Map<string, Work>();
  /** The comparison that has asked for the next snapshot. */
  #confirming: Work | null = null;
  readonly #tooLarge = new Map<string, Readonly<{ bytes: number; limitMs: number; until: number }>>();
  /** The tables that the nodes reported as damaged at the last round, each after its node. */
  #damage: ReadonlySet<string> = new Set();
  /** When the check is within its share of the time again. */
  #restsUntil = 0;
  #retriesAt = 0;
  #asksForDdlAt = 0;
  #wasForDdl = false;
  #listed = { at: Number.NEGATIVE_INFINITY, costMs: 0 };
  #passEndedAt = Number.NEGATIVE_INFINITY;
  #failures = 0;
  #failingSince = 0;

  constructor(options: CheckerOptions, readers: Readers) {
    this.#options = options;
    this.#readers = readers;
  }

  /** Does at most one round of work. */
  async tick(): Promise<void> {
    const { clock } = this.#options;
    const meter = this.#meter();
    const now = clock.now();
    const mustList = now >= this.#listDue;
    await this.#askForDdl(now);
    const isDue = now >= this.#restsUntil && (mustList || this.#confirming !== null || this.#schedule.hasWork(now));
    // A round for DDL may interrupt a rest, which then lasts longer. If both kinds are due, they take turns.
    const isForDdl = this.#ddl.isDue(now, this.#confirming?.entry) && !(isDue && this.#wasForDdl);
    const hasWork = now >= this.#retriesAt && (isDue || isForDdl);
    try {
      // An alarm should end soon after a repair, even during a long rest.
      if (hasWork || this.#state.findings.length > 0) {
        const collected = await this.#readers.poll();
        this.#takeNews(collected);
        if (hasWork) await this.#round(collected, mustList, isForDdl);
      }
    } catch (error) {
      this.#failed(error);
    }
    // InnoDB tries to read a corrupt page for seconds before it gives up, and the repair should not wait 25 times as long.
    const costMs = this.#failures === 1 ? Math.min(ROUND_MS, meter()) : meter();
    if (hasWork) {
      this.#restsUntil = Math.max(this.#restsUntil, now) + this.#stretched(costMs);
      if (isForDdl) this.#ddl.charge(now, this.#stretched(costMs));
      this.#wasForDdl = isForDdl;
    }
    await runTask(this.#options, 'check_state', () => this.#save());
    const idleUntil = this.#schedule.hasWork(clock.now()) ? 0 : this.#listDue;
    const isIdle = this.#state.off !== '' || Math.max(idleUntil, this.#restsUntil) - clock.now() > IDLE_MS_MAX;
    if (isIdle) await this.#readers.close();
  }

  async #askForDdl(now: number): Promise<void> {
    if (!this.#isLoaded || this.#state.off !== '' || now < this.#asksForDdlAt) return;
    const { recentDdl } = this.#options;
    this.#asksForDdlAt = now + ASK_FOR_DDL_EVERY_MS;
    await runTask(this.#options, 'check_ddl', async () =>
      this.#ddl.heard(await recentDdl(this.#ddl.heardUpTo, CALL_MS_MAX)),
    );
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

  #failed(error: unknown): void {
    const { clock, log } = this.#options;
    if (error instanceof Obstacle) this.#confirming?.comparison.hindered(error);
    else if (this.#failures >= PINNED_FAILURES_MAX && this.#confirming?.comparison.pinned) {
      // The lock may be what keeps the snapshots from succeeding, and the other tables must not wait for it.
      this.#confirming.comparison.hindered(new Obstacle(this.#options.self, 0, 'locked'));
    }
    const reason = reasonOf(error);
    const isExpected = error instanceof PhxError || error instanceof Obstacle;
    log[isExpected ? 'debug' : 'warn']('the check could not read the nodes this time', { reason });
    if (this.#failures === 0) this.#failingSince = clock.now();
    this.#retriesAt = clock.now() + Math.min(RETRY_MS_MAX, TICK_MS * this.#failures);
    this.#failures += 1;
    const isStalled = clock.now() - this.#failingSince > STALLED_MS;
    if (isStalled && this.#state.stalled === '') this.#change({ stalled: reason.slice(0, 300) });
  }

  /** Takes over what the last master has left, and follows the nodes' clones and the changes of members. */
  #takeNews(collected: Collected): void {
    const { self, config } = this.#options;
    const own = collected.replies.get(self) ?? { error: 'it was not asked' };
    if ('error' in own) throw new PhxError('UNAVAILABLE', `this node's binlogsvr does not answer: ${own.error}`);
    if (!this.#isLoaded) this.#load(checkStateOf(own.status.check?.json ?? ''));
    const members: readonly number[] = withData(collected).map(({ id }) => id);
    let { findings, masters, wereEqual } = this.#state;
    const clones = Object.fromEntries(
      Object.entries(this.#state.clones).filter(([id]) => members.includes(Number(id))),
    );
    for (const [node, reply] of collected.replies) {
      const { cloneId = 0, donor = 0 } = ('status' in reply && reply.status.view.agent?.reclone) || {};
      if (cloneId === 0 || clones[node] === cloneId || !members.includes(node)) continue;
      clones[node] = cloneId;
      // What these have seen so far is about the data from before.
      for (const finding of findings) this.#work.delete(subjectKey(finding));
      this.#confirming = null;
      findings = withClone(findings, node, donor);
      masters = masters.filter((each) => each !== node);
      wereEqual = wereEqual.filter((each) => each !== node);
      const { pass } = this.#schedule;
      if (pass !== null) this.#schedule.pass = { ...pass, nodes: (pass.nodes ?? members).filter((id) => id !== node) };
    }
    const alone = members.length < 2 ? 'only one node has data' : '';
    this.#change({
      off: config.enabled ? alone : `check.enabled is false on node ${self}, the master`,
      findings: withMembers(findings, members),
      masters: members.filter((node) => node === self || masters.includes(node)),
      wereEqual: wereEqual.filter((node) => members.includes(node)),
      clones,
    });
  }

  #load(state: CheckState): void {
    const { epoch, clock } = this.#options;
    this.#isLoaded = true;
    this.#saved = { ...this.#saved, state };
    // A master that never ran the check is missing from `masters`, and could be any node.
    this.#state = { ...state, epoch, stalled: '', wereEqual: epoch > state.epoch + 1 ? [] : state.wereEqual };
    this.#schedule = new Schedule(state.pass);
    this.#ddl = new DdlQueue(state.ddlUpTo ?? 0);
    // The last master's wall clock may be ahead of ours.
    if (state.last !== null) this.#passEndedAt = clock.now() - Math.max(0, clock.wall() - state.last.endedAt);
  }

  async #round(collected: Collected, mustList: boolean, isForDdl: boolean): Promise<void> {
    const { clock, config } = this.#options;
    if (this.#state.off !== '') {
      this.#retriesAt = clock.now() + Math.min(LIST_EVERY_MS, config.pauseMs);
      this.#change({ stalled: '' });
      return;
    }
    const opened = await this.#readers.open(collected);
    if (isForDdl) await this.#lookUpDefined(opened);
    else if (mustList) await this.#lookForChanges(opened);
    this.#hurryDamaged(opened);
    if (this.#confirming !== null || (isForDdl ? !this.#ddl.isEmpty : this.#schedule.hasWork(clock.now()))) {
      const pinned = this.#confirming?.comparison.pinned ?? null;
      await this.#readers.inSnapshot(opened, pinned, (each) => this.#read(each, isForDdl));
    }
    this.#failures = 0;
    this.#ddl.roundEnded(opened.leftOut.size === 0);
    this.#change({ stalled: '', ddlUpTo: this.#ddl.comparedUpTo });
    // A round for DDL may come before the first list, when the pass only seems to have nothing left.
    if (!isForDdl && this.#schedule.atPass === null) this.#endPass(withData(collected).map(({ id }) => id));
  }

  /** A table that a statement has named may be gone by now, or may be spelled in another case in the dictionary. */
  async #lookUpDefined({ readers }: Opened): Promise<void> {
    const { named } = this.#ddl;
    if (named.length === 0 || this.#confirming !== null) return;
    const tables = (await Promise.all(readers.map((reader) => reader.tablesAmong(named)))).flat();
    const entries = tables.map((table) => this.#schedule.defined(table));
    for (const { key } of entries) this.#work.get(key)?.comparison.redefined();
    this.#ddl.lookedUp(entries);
  }

  /** The rest of a larger table is compared like that of any other table that has changed. */
  async #leaveToSchedule(entry: Entry, { readers, damage }: Snapshot): Promise<void> {
    this.#ddl.remove(entry);
    const now = this.#options.clock.now();
    this.#schedule.hurry(entry.key, now);
    const undamaged = readers.find(({ node }) => !damage?.get(node)?.length);
    const { bytes = 0 } = (await undamaged?.present(entry.subject)) ?? {};
    this.#schedule.changed([{ ...entry.subject, changedMsAgo: 0, bytes }], now, 0);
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
    const { clock, config } = this.#options;
    const tables = (await Promise.all(readers.map((reader) => reader.tables()))).flat();
    const [now, { pauseMs }] = [clock.now(), config];
    const begins = this.#schedule.pass === null && now >= this.#passEndedAt + pauseMs;
    const nodes = [...readers.map(({ node }) => node), ...leftOut.keys()];
    this.#schedule.listed(tables, this.#state.findings, {
      now,
      pauseMs,
      newPass: begins ? { beganAt: clock.wall(), nodes } : null,
    });
    for (const kept of [this.#work, this.#tooLarge]) {
      for (const key of kept.keys()) if (!this.#schedule.has(key)) kept.delete(key);
    }
    this.#survey.begin(tables, this.#schedule.pass?.done ?? '');
  }

  async #read(snapshot: Snapshot, isForDdl: boolean): Promise<void> {
    const { clock, log } = this.#options;
    const until = clock.now() + Math.min(ROUND_MS_MAX, this.#options.config.snapshotMsMax);
    const costMs = this.#meter();
    log.debug('the check has a snapshot', { heldMs: Math.round(snapshot.masterHeldMs) });
    if (snapshot.leftOut.size > 0) this.#ddl.missedNode();
    const hasTime = (limitMs: number): boolean => costMs() < limitMs && clock.now() < until;
    const next = (): readonly Entry[] =>
      isForDdl ? this.#ddl.next() : this.#schedule.next(clock.now(), TABLES_AT_ONCE);
    do {
      let began = clock.now();
      const batch = this.#confirming === null ? next() : [this.#confirming.entry];
      const subjects = batch.map(({ subject }) => subject);
      if (batch.length === 0 || !(await this.#ahead.prepare(snapshot, subjects, 0))) return;
      for (const entry of batch) {
        const work = this.#confirming ?? this.#workOn(entry);
        const step = await this.#readChunk(work, snapshot);
        this.#schedule[isForDdl ? 'progressed' : 'spent'](entry, snapshot.beganAt, clock.now() - began);
        began = clock.now();
        if (work.comparison.isDone) this.#finish(work);
        this.#confirming = step.needsSnapshot && !work.comparison.isDone ? work : null;
        if (!step.needsSnapshot && this.#ddl.countChunk(entry)) await this.#leaveToSchedule(entry, snapshot);
        if (step.needsSnapshot || !hasTime(BATCH_MS_MAX)) return;
      }
    } while (hasTime(ROUND_MS));
  }

  /** Continues a comparison to the end of its next chunk, which finishes a small table. Returns the last step. */
  async #readChunk({ entry, comparison, leftOut }: Work, snapshot: Snapshot): Promise<Step> {
    for (const node of snapshot.leftOut.keys()) leftOut.add(node);
    let step: Step = {};
    while (!comparison.isDone && !step.needsSnapshot && step.rows === undefined) {
      step = await comparison.step(snapshot);
      for (const node of comparison.otherSeries) leftOut.add(node);
      if (step.mismatch !== undefined) this.#found(entry, step.mismatch, this.#options.self);
      // The steps report no rows while a node cannot read the table.
      if (comparison.readability.skipped !== null) break;
    }
    this.#hasProgressed = true;
    return step;
  }

  #workOn(entry: Entry): Work {
    const { clock, config } = this.#options;
    const known = this.#work.get(entry.key);
    if (known !== undefined) return known;
    const position = this.#savedPosition(entry);
    const failed = this.#tooLarge.get(entry.key);
    const hasFailed = failed !== undefined && failed.limitMs === config.snapshotMsMax && clock.now() < failed.until;
    const comparison = new Comparison(entry.subject, {
      clock,
      after: position?.after ?? null,
      everyChunk: false,
      obstaclesMax: OBSTACLES_MAX,
      keylessBytesMax: hasFailed ? failed.bytes * 0.8 : config.snapshotMsMax * BYTES_PER_MS_MAX,
    });
    comparison.rows = position?.rows ?? 0;
    const work = { entry, comparison, leftOut: new Set(position?.leftOut) };
    this.#work.set(entry.key, work);
    return work;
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

  #found({ subject }: Entry, { aspect, values, what }: Mismatch, master: number): void {
    const wrong = [...values.keys()].find((node) => values.get(node) !== values.get(master)) ?? master;
    const finding: Finding = {
      ...subject,
      aspect,
      groups: groupsOf(values),
      master,
      what: `node ${wrong}: ${what(master, wrong)}`,
      at: this.#options.clock.wall(),
    };
    this.#change({ findings: withMismatch(this.#state.findings, finding) });
  }

  #finish({ entry, comparison, leftOut }: Work): void {
    const { self, clock, config } = this.#options;
    const { outcome, rows, skipped, tooLargeBytes } = comparison;
    this.#work.delete(entry.key);
    this.#ddl.remove(entry);
    if (tooLargeBytes > 0 && (this.#tooLarge.get(entry.key)?.until ?? 0) <= clock.now()) {
      const failed = { bytes: tooLargeBytes, limitMs: config.snapshotMsMax, until: clock.now() + TOO_LARGE_MS };
      this.#tooLarge.set(entry.key, failed);
    }
    let { findings } = this.#state;
    for (const [aspect, groups] of outcome)
      findings = withOutcome(findings, { ...entry.subject, aspect }, groups, self);
    const shown = readabilityOf(comparison);
    if (shown !== null)
      findings = withReadability(findings, { ...entry.subject, master: self, at: clock.wall() }, shown);
    this.#change({ findings });
    this.#schedule.ended(entry, { rows, skipped, leftOut: [...leftOut] });
  }

  #endPass(members: readonly number[]): void {
    const { self, clock, log } = this.#options;
    if (this.#schedule.pass === null) return;
    const { done: _, position: __, rowsInTable: ___, total: ____, nodes = members, ...tally } = this.#schedule.pass;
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
    this.#change({ last, wereEqual: members.filter((node) => wereEqual.includes(node) || !unequal.includes(node)) });
    // The status shows the last pass, and an alarm is an event, so an idle cluster need not fill its log with these.
    log.debug('the check has ended a pass', { ...last, skipped: last.skipped.map(({ table }) => table) });
  }

  /** Changes the state, and writes an event for each alarm that begins, changes or ends. */
  #change(change: Partial<CheckState>): void {
    const { self, log } = this.#options;
    const before = this.#state;
    const after = { ...before, ...change };
    if (JSON.stringify(before) === JSON.stringify(after)) return;
    this.#state = after;
    recordAlarms(before, after, self, log);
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

/** Says which nodes can read a table, or returns null if its comparison has ended too early to show that. */
function readabilityOf({
  outcome,
  readability,
  skipped,
}: Comparison): Pick<Readability, 'readable' | 'unreadable'> | null {
  const readAllRows = outcome.get('rows')?.flat();
  if (readAllRows !== undefined) return { readable: readAllRows, unreadable: [] };
  const wasHindered = skipped !== readability.skipped;
  return wasHindered || readability.unreadable.length === 0 ? null : readability;
}
