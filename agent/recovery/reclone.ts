// Replaces this node's data with a clone of another node's.

import type { MonoMs } from '../../base/brands.ts';
import { ownSuspicion } from '../../base/check/trust.ts';
import { reasonOf } from '../../base/errors.ts';
import { unreachable } from '../../base/invariant.ts';
import { ruleHolds } from '../../base/rules.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { ROW_CONFLICTS } from '../../mysqld/applier/applier-errors.ts';
import {
  barredDonors,
  chooseDonor,
  type DonorChoice,
  type DonorTerms,
  withoutOtherHistory,
} from '../../mysqld/clone/clone-donor.ts';
import type { CloneHost, RecloneOptions } from '../../mysqld/clone/clone-host.ts';
import {
  dispose,
  pauseAfter,
  type RecloneFacts,
  type RecloneJournal,
  type RecloneKind,
  type ReclonePolicy,
} from '../../mysqld/clone/reclone-plan.ts';
import type { RecloneReport, RepairOrder, View } from '../../proto/binlogsvr-types.ts';
import { type AgentContext, isPaused } from '../shared/context.ts';
import { NeedsRepairError, RetryLaterError } from '../shared/errors.ts';
import { isSameFailure, type RecloneCause, type RecloneNeed } from '../shared/reclone-cause.ts';
import { cloneWhenFree } from './clone-run.ts';
import { killAndReap } from './kill-and-reap.ts';
import { requireOwnHistory } from './own-history.ts';
import { judgeStart, type NextStep, nextStep, type RecloneState, type Setback, stateOf } from './reclone-state.ts';
import { type EndedAtStart, startMysqld, takeDown } from './recovery.ts';
import { ReplayOrClone } from './replay-or-clone.ts';
import { refusesDowngrade, type StartFailure } from './start-failure.ts';

const BARRIER_MS_MAX = 3_000;
/** The pause after a refusal that changed nothing. */
const REFUSED_MS = 2_000;
/** How long to wait for another node's clone. A terabyte takes three hours. */
const TURN_MS_MAX = 6 * 3_600_000;
const SLOW_POLL_MS = 1_000;
/** A node whose applier keeps stopping with the same error is cloned at most this often in SAME_ERROR_MS. */
const SAME_ERROR_COPIES_MAX = 2;
const SAME_ERROR_MS = 3_600_000;

const GAVE_UP: Setback = {
  kind: 'gaveUp',
  text: 'a fresh copy fails in the same way, so the node has stopped cloning: remove the cause and restart the node',
};

/** With these causes, the data has transactions that the log lacks, or cannot be compared with the log. */
const NOT_IN_LOG: ReadonlySet<RecloneCause['kind']> = new Set(['errant', 'foreignData']);

const STATEMENT_MS_MAX = 5_000;
const USER_SCHEMAS = `SELECT COUNT(*) AS \`schemas\` FROM information_schema.schemata
  WHERE schema_name NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')`;

/** Replaces this node's data with a clone, by the steps in reclone-plan.ts. It runs as one action of the agent. */
export class Recloner {
  readonly #host: CloneHost;
  readonly #policy: ReclonePolicy;
  /** Since when this node has been waiting for another node's clone to finish. */
  #waitsSince: MonoMs | null = null;
  #state: RecloneState = { kind: 'idle' };
  readonly #failures = new Map<number, number>();
  /** How the last attempt has ended, for the status. */
  #said = '';
  #notBefore = 0;
  /** The number of failed starts since the node was last a replica. */
  #starts = 0;
  /** Why the data is kept although mysqld does not start. */
  #kept: Setback | null = null;
  /** The transactions that the applier cannot get past; '' if that is not the reason for the copy. */
  #blockedAt = '';
  /** The failures since the node was last a replica. A restart of the node allows new attempts. */
  #seen: RecloneCause[] = [];
  /** The recent copies that an applier error made necessary. */
  #afterErrors: readonly Readonly<{ cause: RecloneCause; at: number }>[] = [];
  /** Not null while a node that began without data replays the log. */
  #replay: ReplayOrClone | null = null;
  #replayPollDue = 0;
  #hasReplayed = false;
  /** This agent has seen the data in agreement with the log. */
  #hasFollowedLog = false;
  #cloneIsFaster: string | null = null;
  /** The size of the master's data when a donor was last chosen, or 0. */
  #copyBytes = 0;
  #lastClone = { cloneId: 0, donor: 0 };
  #waitsFor: '' | 'operator' | 'donor' = '';

  constructor({ host, policy }: RecloneOptions) {
    this.#host = host;
    this.#policy = policy;
  }

  /** Reads the journal that the previous agent left. @throws PhxError STORE_CORRUPT */
  async load(): Promise<void> {
    this.#state = stateOf(await this.#host.readJournal());
  }

  facts(now: number): RecloneFacts {
    return {
      mode: this.#policy.mode,
      underWay: this.#state.kind === 'clearing' || this.#state.kind === 'copying',
      retryInMs: Math.max(0, this.#notBefore - now),
      said: this.#said,
      keepsData: this.#waitsFor === 'operator',
      cloneIsFaster: this.#cloneIsFaster,
    };
  }

  get report(): Pick<RecloneReport, 'cloneId' | 'donor' | 'waitsFor'> {
    return { ...this.#lastClone, waitsFor: this.#waitsFor };
  }

  get mysqlVersion(): string {
    return this.#host.mysqlVersion;
  }

  /** The GTIDs that the current copy began with, until the node is a replica again; '' if there is no copy. */
  get base(): string {
    return this.#state.kind === 'idle' ? '' : this.#state.journal.base;
  }

  /**
   * Begins the re-clone that an order asks for, or gives its donor to the one in progress. `run` does the rest.
   * @throws RetryLaterError if it has changed nothing
   */
  async take(context: AgentContext, order: RepairOrder, reason: string): Promise<void> {
    this.#blockedAt = '';
    const terms = { from: order.from, mayDiffer: true, isAutomatic: order.automatic };
    const state = this.#state;
    const { donor, refusal } = await this.#findDonor(context, terms, true);
    if (donor === null) throw new RetryLaterError(`it has no donor: ${refusal}`);
    if (state.kind === 'idle') {
      const need: RecloneNeed = { cause: { kind: order.automatic ? 'autoRepair' : 'operator' }, reason };
      await this.#begin(context, need, terms, order.automatic ? 'set-aside' : this.#policy.divergedData);
    } else
      await this.#write({ ...state.journal, ...terms, reason, step: state.kind === 'clearing' ? 'aside' : 'clone' });
    this.#notBefore = 0;
    this.#waitsFor = '';
  }

  /** Begins or continues a re-clone. If it throws RetryLaterError, `facts` says when to try again. */
  async run(context: AgentContext, need: RecloneNeed, blockedAt = ''): Promise<void> {
    this.#blockedAt = blockedAt;
    this.#cloneIsFaster = null;
    try {
      do await this.#perform(context, nextStep(this.#state, need.cause, this.#seen), need);
      while (this.#state.kind !== 'settling');
      this.#said = '';
    } catch (error) {
      this.#noteSetback(context, setbackOf(error), reasonOf(error));
      throw error;
    }
  }

  async #perform(context: AgentContext, step: NextStep, need: RecloneNeed): Promise<void> {
    switch (step.do) {
      case 'begin':
        return await this.#begin(context, need, { mayDiffer: need.cause.kind === 'operator' });
      case 'clear':
        return await this.#clear(context, step.journal);
      case 'copy':
        return await this.#copy(context, step.journal);
      case 'discardCopy':
        return await this.#discardCopy(step.journal, need);
      case 'giveUp':
        throw new SetbackError(GAVE_UP, need.reason);
      default:
        return unreachable(step);
    }
  }

  #noteSetback({ clock, log }: AgentContext, setback: Setback, reason: string): void {
    const failed = setback.kind === 'copyFailed' ? this.#failed(setback.donor) : 0;
    const pauseMs = failed > 0 ? pauseAfter(failed) : REFUSED_MS;
    this.#notBefore = clock.now() + pauseMs;
    if (this.#state.kind !== 'idle') this.#waitsFor = 'donor';
    const before = this.#said;
    this.#said = failed > 0 ? `copy ${failed} failed: ${reason}` : reason;
    if (this.#said === before) return;
    if (setback.kind === 'gaveUp') log.event('reprovision', setback.text, { reason });
    else if (setback.kind === 'keepsData') {
      log.event('reprovision', 'the node keeps its data, because that differs from the master', { reason });
    } else log.event('reprovision', 'the re-clone has not finished and will be retried', { reason, failed, pauseMs });
  }

  /** Called when the node is a replica again. It checks the copy and removes the journal. */
  async settled(context: AgentContext): Promise<void> {
    this.#hasFollowedLog = true;
    this.#starts = 0;
    this.#kept = null;
    this.#waitsFor = '';
    const state = this.#state;
    if (state.kind === 'idle') this.#seen = [];
    if (state.kind === 'idle' && this.#policy.mode === 'auto' && context.watch.beganEmpty && !this.#hasReplayed) {
      this.#hasReplayed = true;
      this.#replay = new ReplayOrClone(this.#policy.cloneMaxMiBPerS);
    }
    if (state.kind !== 'settling') return;
    const { journal, startFailure } = state;
    const executed = GtidSet.parse(context.watch.probe?.gtidExecuted ?? '');
    // At its start mysqld rolled back the donor's prepared XA transactions and their GTIDs. The log sends them again
    // (agent/mysqld/xa.ts).
    const prepared = GtidSet.of(...(context.views.view?.xa?.prepared ?? []).map(({ gtid }) => gtid));
    if (!GtidSet.parse(journal.base).subtract(prepared).isSubsetOf(executed)) {
      const copy = `the copy from node ${journal.donor}`;
      if (startFailure === null) {
        throw new NeedsRepairError(`${copy} lacks transactions that the donor had executed`, {
          kind: 'incompleteCopy',
        });
      }
      const { message, signature } = startFailure;
      throw new NeedsRepairError(`${copy} was rolled back, because ${message}`, { kind: 'rolledBack', signature });
    }
    // The agent that made the copy may have ended before the master's check heard of it.
    if (this.#lastClone.cloneId === 0) this.#noteClone(context, journal.donor);
    await this.#host.removeJournal();
    this.#state = { kind: 'idle' };
    this.#failures.clear();
    this.#seen = [];
    context.log.event('reprovision', 'the re-clone has finished', {
      donor: journal.donor,
      attempts: journal.attempts,
      reason: journal.reason,
    });
  }

  /** Called after each probe. While a new node replays the log, it checks every second whether cloning is faster. */
  watchReplay({ clock, role, watch, views, log }: AgentContext): void {
    // A cluster's first master also began empty, but its data is no longer a replay that may be thrown away.
    if (role() === 'master') this.#endReplay();
    const replay = this.#replay;
    if (replay === null || role() !== 'replica' || clock.now() < this.#replayPollDue) return;
    this.#replayPollDue = Number.POSITIVE_INFINITY;
    this.#host
      .poll()
      .then((answers) => {
        if (watch.probe === null || replay !== this.#replay) return;
        const polled = answers.map((each) => withoutOtherHistory(each, views.lastView));
        const verdict = replay.judge(clock.now(), watch.probe.gtidExecuted, polled);
        if (verdict === 'done') this.#replay = null;
        const question = { polled, mysqlVersion: this.mysqlVersion, holdsData: true, failures: this.#failures };
        const { purged = '', trust } = views.view ?? {};
        const { donor } = chooseDonor({ ...question, purged, trust, terms: { mayDiffer: true } });
        this.#cloneIsFaster = typeof verdict === 'string' || donor === null ? null : verdict.clone;
      })
      .catch((error: unknown) => log.debug('cannot compare replaying with cloning', { reason: reasonOf(error) }))
      .finally(() => {
        this.#replayPollDue = clock.now() + SLOW_POLL_MS;
      });
  }

  /** A poll can find that cloning is faster just as a clone begins. If we kept that result, the node would clone twice. */
  #endReplay(): void {
    this.#replay = null;
    this.#cloneIsFaster = null;
  }

  /**
   * Called when mysqld did not start. It begins a re-clone if the data is the cause, and returns the error to report.
   */
  async startFailed(context: AgentContext, error: EndedAtStart): Promise<Error> {
    const verdict = judgeStart(this.#state, error, this.#starts);
    if (context.stopping() || verdict === 'ignore') return error;
    if (this.#state.kind === 'settling' && error.byItself) this.#state = { ...this.#state, startFailure: error };
    if (verdict === 'setting') {
      return refused(error.message, 'mysqld refuses a setting, so the data is kept: correct [mysqld]');
    }
    if (verdict === 'runFiles') return refused(error.message, 'this is no fault of the data, so the data is kept');
    this.#starts += 1;
    if (verdict === 'unfit') this.#kept = await this.#replaceUnstartable(context, error).catch(setbackOf);
    // A downgraded node has begun a re-clone above if another node runs its series. Otherwise it needs the newer MySQL.
    if (this.#state.kind === 'idle' && refusesDowngrade(error.message))
      return refused(error.message, 'this MySQL is older than the data, which is kept: install the newer MySQL again');
    return this.#kept === null ? error : new SetbackError(this.#kept, error.message);
  }

  /**
   * Begins a re-clone of data that is damaged, or with which mysqld keeps crashing at one of the transactions
   * `blockedAt`. Returns null if it has begun, or why the data is kept. mysqld then runs on, because the cause may pass.
   */
  async replaceCrashing(context: AgentContext, need: RecloneNeed, blockedAt: string): Promise<Setback | null> {
    const objection = this.#objectionToCloning(context);
    if (objection !== null) return objection;
    if (this.#state.kind !== 'idle') return { kind: 'refused', text: 'the last re-clone has not finished' };
    this.#blockedAt = blockedAt;
    return await this.#begin(context, need).then(() => null, setbackOf);
  }

  /**
   * Begins a re-clone only if mysqld starts with an empty data directory. A setting, a port in use or too little memory
   * can also keep it from starting. Returns null if the data is being replaced, or why it is kept.
   */
  async #replaceUnstartable(context: AgentContext, { message, signature }: StartFailure): Promise<Setback | null> {
    const reason = `mysqld does not start with this data directory, ${this.#starts} times in a row`;
    const need: RecloneNeed = { cause: { kind: 'noStart', signature }, reason };
    const step = nextStep(this.#state, need.cause, this.#seen);
    if (step.do === 'giveUp') {
      if (this.#kept?.kind !== 'gaveUp') context.log.event('reprovision', GAVE_UP.text, { reason: message });
      return GAVE_UP;
    }
    if (step.do === 'discardCopy') await this.#discardCopy(step.journal, need);
    if (step.do !== 'begin') return null;
    const objection = this.#objectionToCloning(context);
    if (objection !== null) return objection;
    context.say(`${message}; testing whether it starts with an empty data directory`);
    await context.server.tryEmpty();
    await this.#begin(context, need);
    this.#seen.push(need.cause);
    return null;
  }

  #objectionToCloning(context: AgentContext): Setback | null {
    const because = (why: string): Setback => ({ kind: 'refused', text: `it has to be cloned, and ${why}` });
    if (this.#policy.mode === 'off') return because('recovery.reprovision is off');
    return isPaused(context) ? because('automatic failover is paused') : null;
  }

  async #begin(
    context: AgentContext,
    { cause, reason }: RecloneNeed,
    given: DonorTerms = {},
    divergedData = this.#policy.divergedData,
  ): Promise<void> {
    const { log, clock, views, server } = context;
    // The file decides, because the view may not show a new mark yet.
    const isMarked = (await server.unlogged.read()) !== null && ruleHolds('unlogged-data-is-kept');
    if (isMarked && cause.kind !== 'operator') {
      if (cause.kind === 'errant' && this.#waitsFor !== 'operator') await server.unlogged.noteErrant(cause.gtids);
      this.#waitsFor = 'operator';
      const text = 'it keeps its data, which may hold writes that are not in the log';
      throw new SetbackError({ kind: 'keepsData', text }, reason);
    }
    if (mayHaveOnlyRightRows(cause, views.lastView?.trust)) {
      this.#waitsFor = 'operator';
      const text = 'it keeps its data, which may be the only right copy: it has not been compared since it was master';
      throw new SetbackError({ kind: 'keepsData', text }, reason);
    }
    const kind = await kindOf(context, cause);
    const terms = kind === 'empty' ? { mayDiffer: true } : given;
    const { donor, soleWith } = await this.#findAnother(context, reason, terms, kind !== 'empty');
    if (kind !== 'empty') this.#takeTurns(clock.now(), reason, soleWith);
    // While only the master can be the donor, the cluster has no replica and needs this one, whatever it costs.
    if (donor?.master === false) this.#refuseEndlessCopies(clock.now(), { cause, reason });
    const facts = await this.#host.measure();
    // Transactions that the log lacks were never acknowledged, unless disks were exchanged while the node was stopped.
    const isUnproven = NOT_IN_LOG.has(cause.kind) && !this.#hasFollowedLog;
    const mayBeLastCopy = isMarked || (isUnproven && ruleHolds('errant-data-is-kept'));
    const disposal = dispose(kind, mayBeLastCopy ? 'keep' : divergedData, facts, this.#copyBytes);
    if (disposal.do === 'refuse') throw refused(reason, disposal.reason);
    const aside = disposal.do === 'set-aside' ? `set-aside-${stamp(clock.wall())}` : null;
    if (cause.kind === 'errant' && aside !== null) await server.unlogged.noteErrant(cause.gtids);
    // The base in the report tells other nodes that this data is being replaced. If two nodes begin at once, at least
    // one sees the other and withdraws.
    const base = donor?.gtidExecuted ?? '';
    const isDisposable = kind === 'behind';
    await this.#write({
      version: 1,
      step: 'aside',
      reason,
      aside,
      isDisposable,
      ...terms,
      donor: 0,
      base,
      attempts: 0,
    });
    if (kind !== 'empty') {
      await views.refresh().catch(() => {});
      try {
        this.#takeTurns(clock.now(), reason, (await this.#findDonor(context, terms, true)).soleWith);
      } catch (error) {
        await this.#withdraw();
        throw error;
      }
    }
    this.#waitsSince = null;
    if (cause.kind === 'errant') {
      const what = `clients may have been told that ${cause.gtids} committed, but only this node has those transactions`;
      log.event('recovery', what, { gtids: cause.gtids, aside });
    }
    const { bytes, freeBytes, asides } = facts;
    const asideBytes = asides.length === 0 ? null : asides.reduce((sum, each) => sum + each.bytes, 0);
    log.event('reprovision', 're-cloning this node', {
      kind,
      reason,
      donor: donor?.node,
      aside,
      bytes,
      freeBytes,
      asideBytes,
    });
    this.#endReplay();
    if (this.#blockedAt !== '') this.#afterErrors = [...this.#afterErrors, { cause, at: clock.now() }];
  }

  /**
   * If fresh copies stop at the same error while another replica runs, the cause is on this node. @throws
   * RetryLaterError
   */
  #refuseEndlessCopies(now: MonoMs, { cause, reason }: RecloneNeed): void {
    this.#afterErrors = this.#afterErrors.filter(({ at }) => now - at < SAME_ERROR_MS);
    const same = this.#afterErrors.filter((each) => isSameFailure(each.cause, cause));
    if (same.length >= SAME_ERROR_COPIES_MAX) throw new SetbackError(GAVE_UP, reason);
  }

  /** If two nodes were cloned at once, the cluster would have one copy and no candidate. @throws RetryLaterError */
  #takeTurns(now: MonoMs, reason: string, other: number): void {
    if (other === 0 || !ruleHolds('one-copy-at-a-time')) return;
    this.#waitsSince ??= now;
    // The other node may never finish, for example because its disk is too small.
    if (now - this.#waitsSince > TURN_MS_MAX) return;
    throw refused(reason, `its data is kept until node ${other} has finished cloning`);
  }

  async #clear(context: AgentContext, journal: RecloneJournal): Promise<void> {
    await takeDown(context, `re-cloning: ${journal.reason}`);
    if (journal.aside === null) {
      try {
        // The donor may be gone by now, because this re-clone may have begun before a power cut.
        await this.#findAnother(context, journal.reason, journal, true);
      } catch (error) {
        await this.#withdraw();
        throw error;
      }
      context.say('erasing the old data');
      // The journal comes first, so that a restarted node does not begin again with an empty data directory.
      await this.#write({ ...journal, step: 'clone' });
      await this.#host.erase();
    } else {
      context.say(`moving the old data aside: ${journal.aside}`);
      await this.#host.setAside(journal.aside, journal.reason, journal.isDisposable === true);
      await this.#eraseOwnCopy(context); // This removes the truncation plan of the old data.
      await this.#write({ ...journal, step: 'clone' });
    }
    await context.server.history.load();
  }

  /** Erases what this re-clone has put into the data directory. Other data ends the re-clone. @throws RetryLaterError */
  async #eraseOwnCopy(context: AgentContext): Promise<void> {
    if (!(await this.#host.holdsReturnedData()) || !ruleHolds('returned-data-is-kept')) return await this.#host.erase();
    await this.#withdraw();
    this.#hasFollowedLog = false;
    const text = 'the re-clone was called off, because somebody has put other data into the data directory';
    context.log.event('reprovision', text, {});
    throw new RetryLaterError(text);
  }

  /** Moves the data aside, which needs no donor because nothing is deleted. The node then starts like a new one. */
  async setHistoryAside({ clock, log, server }: AgentContext): Promise<void> {
    const aside = `set-aside-${stamp(clock.wall())}`;
    await this.#host.setAside(aside, 'an operator has chosen another history (phxsql keep-history)', false);
    await this.#host.erase();
    await this.#withdraw();
    await server.skipped.load();
    this.#hasReplayed = false;
    log.event('reprovision', 'the data of the other history was set aside', { aside });
  }

  /** Cancels a re-clone that has changed nothing yet. */
  async #withdraw(): Promise<void> {
    await this.#host.removeJournal();
    this.#state = { kind: 'idle' };
  }

  async #copy(context: AgentContext, begun: RecloneJournal): Promise<void> {
    const { server, views, clock, log } = context;
    const { donor, refusal } = await this.#findDonor(context, begun, false);
    if (donor === null)
      throw new RetryLaterError(`has no data yet (${begun.reason}); there is no node to clone from: ${refusal}`);
    this.#waitsFor = '';
    const attempts = begun.attempts + 1;
    const what = `copies its data from node ${donor.node} (attempt ${attempts}): ${begun.reason}`;
    await takeDown(context, what);
    await this.#write({ ...begun, donor: donor.node, base: donor.gtidExecuted, attempts });
    // From this report on, the local log is kept from the base onwards. Some of it may have been purged before.
    const view = await views.refresh().catch((error: unknown) => {
      throw new RetryLaterError(`waiting for binlogsvr to stop purging the log: ${reasonOf(error)}`);
    });
    if (!GtidSet.parse(view.purged).isSubsetOf(GtidSet.parse(donor.gtidExecuted))) {
      throw new RetryLaterError(`node ${donor.node} lacks transactions that the log has purged meanwhile`);
    }
    await this.#eraseOwnCopy(context);
    await server.history.load();
    await server.ensureDatadir(() => context.say(`initializing a new data directory; ${what}`));
    const mysqld = await startMysqld(context);
    log.event('reprovision', 'cloning', { donor: donor.node, attempt: attempts, base: donor.gtidExecuted });
    const began = clock.now();
    try {
      await cloneWhenFree(context, { host: this.#host, policy: this.#policy }, donor, mysqld.pid);
    } catch (error) {
      if (error instanceof RetryLaterError) throw error;
      const text = `clone from node ${donor.node}: ${reasonOf(error)}`;
      throw new SetbackError({ kind: 'copyFailed', donor: donor.node, text });
    } finally {
      this.#host.hangUp();
      await killAndReap({ processes: server.processes, clock, log });
      server.admin.reset();
    }
    this.#starts = 0;
    // The copy holds all these GTIDs, but its mysqld will not list the XA PREPAREs that the donor had only in memory.
    await server.note(donor.gtidExecuted);
    await server.skipped.save(donor.skipped);
    await this.#write(
      { ...begun, step: 'settle', donor: donor.node, base: donor.gtidExecuted, attempts },
      donor.master,
    );
    this.#noteClone(context, donor.node);
    log.event('reprovision', 'cloned', { donor: donor.node, tookMs: Math.round(clock.now() - began) });
  }

  #noteClone({ clock }: AgentContext, donor: number): void {
    this.#lastClone = { cloneId: Math.floor(clock.wall()), donor };
  }

  /** The local data may be replaced only while another node has it. @throws RetryLaterError */
  async #findAnother(
    context: AgentContext,
    reason: string,
    terms: DonorTerms,
    holdsData: boolean,
  ): Promise<DonorChoice> {
    const choice = await this.#findDonor(context, terms, holdsData);
    const { trust, master = 0 } = context.views.lastView ?? {};
    const barred = barredDonors({ terms, trust, blockedAt: this.#blockedAt });
    const differs = choice.donor === null && barred.includes(master);
    this.#waitsFor = differs ? 'operator' : '';
    if (differs) {
      const text = `it keeps its data, which may be the only right copy: ${choice.refusal}`;
      throw new SetbackError({ kind: 'keepsData', text }, reason);
    }
    if (choice.donor !== null || !ruleHolds('never-the-last-copy')) return choice;
    throw refused(
      reason,
      `its data stays as it is, because nobody else is known to have it: ${choice.refusal}; bring one of those nodes back, or restore a backup`,
    );
  }

  /** Runs a barrier first, which shows that the whole log is known and that a majority is available. */
  async #findDonor(context: AgentContext, terms: DonorTerms, holdsData: boolean): Promise<DonorChoice> {
    const { options, views, clock } = context;
    let view: View;
    try {
      const askedAt = clock.now();
      view = await options.client.barrier(BARRIER_MS_MAX);
      views.accept(view, askedAt);
    } catch (error) {
      return { donor: null, refusal: `no majority answers (${reasonOf(error)})`, soleWith: 0 };
    }
    requireOwnHistory(view);
    const polled = (await this.#host.poll()).map((each) => withoutOtherHistory(each, view));
    this.#copyBytes = polled.find(({ node }) => node === view.master)?.answer?.agent?.dataBytes ?? 0;
    return chooseDonor({
      polled,
      mysqlVersion: this.#host.mysqlVersion,
      purged: view.purged,
      holdsData,
      terms,
      trust: view.trust,
      blockedAt: this.#blockedAt,
      failures: this.#failures,
    });
  }

  async #discardCopy(journal: RecloneJournal, { cause, reason }: RecloneNeed): Promise<void> {
    this.#seen.push(cause);
    // Another copy from that donor may be no better, because no copy includes the GTIDs that its mysqld has only in
    // memory (agent/recovery/prefix-holes.ts).
    this.#failed(journal.donor);
    await this.#write({ ...journal, step: 'clone', reason: `the copy from node ${journal.donor}: ${reason}` });
  }

  /** Counts a failed copy, and returns the total for all donors. */
  #failed(donor: number): number {
    this.#failures.set(donor, (this.#failures.get(donor) ?? 0) + 1);
    return [...this.#failures.values()].reduce((sum, each) => sum + each, 0);
  }

  async #write(journal: RecloneJournal, isFromMaster = false): Promise<void> {
    await this.#host.writeJournal(journal);
    this.#state = stateOf(journal, isFromMaster);
  }
}

/** A row that does not fit shows that the nodes differ, but not which of them has the rows that clients have read. */
function mayHaveOnlyRightRows(cause: RecloneCause, trust: View['trust']): boolean {
  if (cause.kind !== 'applierError' || !ROW_CONFLICTS.includes(cause.errno) || !trust?.ownWrites) return false;
  return !trust.ownWrites.redefined.includes(cause.table) && ruleHolds('differing-data-is-kept');
}

/** Data that is only behind may be erased. Suspect data and uncompared DDL may be the only right copy, so they count as diverged. */
async function kindOf(context: AgentContext, cause: RecloneCause): Promise<RecloneKind> {
  if (cause.kind !== 'behind') return cause.kind === 'slowReplay' ? 'empty' : 'diverged';
  if (await isEmpty(context)) return 'empty';
  const { lastView } = context.views;
  if (lastView === null) return 'behind';
  return ownSuspicion(lastView) !== '' || lastView.trust?.unlikeIfStopped?.length ? 'diverged' : 'behind';
}

/** True if mysqld has neither transactions nor user schemas. */
async function isEmpty({ admin, watch }: AgentContext): Promise<boolean> {
  if (watch.probe === null || watch.probe.gtidExecuted !== '') return false;
  const [rows] = await admin.work([USER_SCHEMAS], STATEMENT_MS_MAX);
  return Number(rows?.[0]?.['schemas']) === 0;
}

class SetbackError extends RetryLaterError {
  readonly setback: Setback;

  /** `reason` says why the data was to be replaced. */
  constructor(setback: Setback, reason?: string) {
    super(reason === undefined ? setback.text : `${reason}; ${setback.text}`);
    this.setback = setback;
  }
}

const refused = (reason: string, text: string): SetbackError => new SetbackError({ kind: 'refused', text }, reason);

const setbackOf = (error: unknown): Setback =>
  error instanceof SetbackError ? error.setback : { kind: 'refused', text: reasonOf(error) };

/** `20261121T180000Z` */
const stamp = (wallMs: number): string => new Date(wallMs).toISOString().replaceAll(/[:-]|\.\d+/g, '');
