// Replaces this node's data with a clone of another node's.

import type { MonoMs } from '../../base/brands.ts';
import { ownSuspicion } from '../../base/check/trust.ts';
import { reasonOf } from '../../base/errors.ts';
import { ruleHolds } from '../../base/rules.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { barredDonors, chooseDonor, type DonorChoice, type DonorTerms } from '../../mysqld/clone/clone-donor.ts';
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
import { NEW_DATA_WANTED, NeedsRepairError, RetryLaterError } from '../shared/errors.ts';
import { cloneWhenFree } from './clone-run.ts';
import { killAndReap } from './kill-and-reap.ts';
import { type EndedAtStart, startMysqld, takeDown } from './recovery.ts';
import { ReplayOrClone } from './replay-or-clone.ts';
import { concernsRunFiles, refusesSetting, signatureOf } from './start-failure.ts';

const PAUSED = 'it has to be cloned, and automatic failover is paused';
const BARRIER_MS_MAX = 3_000;
/** The pause after a refusal that changed nothing. */
const REFUSED_MS = 2_000;
/** How long to wait for another node's clone. A terabyte takes three hours. */
const TURN_MS_MAX = 6 * 3_600_000;
const SLOW_POLL_MS = 1_000;
/** Data is replaced after mysqld has failed to start with it this many times in a row. */
const STARTS_MAX = 3;
/**
 * Cloning stops after this many copies were unfit for the same reason. By then the master was the donor, if it can be.
 */
const UNFIT_COPIES_MAX = 4;
/** A node whose applier keeps stopping with the same error is cloned at most this often in SAME_ERROR_MS. */
const SAME_ERROR_COPIES_MAX = 2;
const SAME_ERROR_MS = 3_600_000;

const NO_MORE_COPIES =
  'a fresh copy fails in the same way, so the node has stopped cloning: remove the cause and restart the node';

const STATEMENT_MS_MAX = 5_000;
const USER_SCHEMAS = `SELECT COUNT(*) AS \`schemas\` FROM information_schema.schemata
  WHERE schema_name NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')`;

/** Replaces this node's data with a clone, by the steps in reclone-plan.ts. It runs as one action of the agent. */
export class Recloner {
  readonly #host: CloneHost;
  readonly #policy: ReclonePolicy;
  /** Since when this node has been waiting for another node's clone to finish. */
  #waitsSince: MonoMs | null = null;
  #journal: RecloneJournal | null = null;
  readonly #failures = new Map<number, number>();
  #said = '';
  #notBefore = 0;
  /** The number of failed starts since the node was last a replica. */
  #starts = 0;
  /** Why the data is kept although mysqld does not start; '' if that has not been decided. */
  #kept = '';
  /** The transactions that the applier cannot get past; '' if that is not the reason for the copy. */
  #blockedAt = '';
  /** The signatures of the failures since the node was last a replica. A restart of the node allows new attempts. */
  #seen: string[] = [];
  #copiedFromMaster = false;
  /**
   * Why mysqld did not start with the current copy; '' if it did. When InnoDB fails at the first start after a CLONE,
   * MySQL rolls the clone back. The next start then succeeds, with the empty data directory from before.
   */
  #copyFailure = '';
  /** The recent copies that an applier error made necessary. */
  #afterErrors: readonly Readonly<{ signature: string; at: number }>[] = [];
  /** Not null while a node that began without data replays the log. */
  #replay: ReplayOrClone | null = null;
  #replayPollDue = 0;
  #hasReplayed = false;
  #cloneIsFaster = '';
  #lastClone = { cloneId: 0, donor: 0 };
  #waitsFor: '' | 'operator' | 'donor' = '';

  constructor({ host, policy }: RecloneOptions) {
    this.#host = host;
    this.#policy = policy;
  }

  /** Reads the journal that the previous agent left. @throws PhxError STORE_CORRUPT */
  async load(): Promise<void> {
    this.#journal = await this.#host.readJournal();
  }

  facts(now: number): RecloneFacts {
    return {
      mode: this.#policy.mode,
      underWay: this.#journal !== null && this.#journal.step !== 'settle',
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
    return this.#journal?.base ?? '';
  }

  /**
   * Begins the re-clone that an order asks for, or gives its donor to the one in progress. `run` does the rest.
   * @throws RetryLaterError if it has changed nothing
   */
  async take(context: AgentContext, order: RepairOrder, reason: string): Promise<void> {
    this.#blockedAt = '';
    const terms = { from: order.from, mayDiffer: true };
    const journal = this.#journal;
    const { donor, refusal } = await this.#findDonor(context, terms, true);
    if (donor === null) throw new RetryLaterError(`it has no donor: ${refusal}`);
    if (journal === null) {
      await this.#begin(context, 'diverged', reason, terms, order.automatic ? 'set-aside' : this.#policy.divergedData);
    } else await this.#write({ ...journal, ...terms, reason, step: journal.step === 'aside' ? 'aside' : 'clone' });
    this.#notBefore = 0;
    this.#waitsFor = '';
  }

  /** Begins or continues a re-clone. If it throws RetryLaterError, `facts` says when to try again. */
  async run(context: AgentContext, kind: RecloneKind, reason: string, blockedAt = ''): Promise<void> {
    const { clock, log } = context;
    this.#blockedAt = blockedAt;
    this.#cloneIsFaster = '';
    try {
      if (this.#journal === null) await this.#begin(context, kind, reason, { mayDiffer: reason === NEW_DATA_WANTED });
      else if (this.#journal.step === 'settle') {
        const rolledBack = this.#copyFailure !== '' && reason.endsWith(this.#copyFailure);
        const failure = rolledBack ? this.#copyFailure : reason;
        const times = this.#timesSeen(failure);
        if (times > 0 && (rolledBack || this.#copiedFromMaster || times + 1 >= UNFIT_COPIES_MAX)) {
          throw new RetryLaterError(`${reason}; ${NO_MORE_COPIES}`);
        }
        this.#seen.push(signatureOf(failure));
        // Another copy from that donor may be no better, because no copy includes the GTIDs that its mysqld has only in
        // memory (agent/recovery/prefix-holes.ts).
        this.#failed(this.#journal.donor);
        await this.#again(`the copy from node ${this.#journal.donor}: ${reason}`);
      }
      if (this.#journal?.step === 'aside') await this.#clear(context, this.#journal);
      await this.#copy(context, this.#journal as RecloneJournal);
      this.#said = '';
    } catch (error) {
      const text = reasonOf(error);
      const failed = error instanceof CopyFailed ? this.#failed(error.donor) : 0;
      const pauseMs = failed > 0 ? pauseAfter(failed) : REFUSED_MS;
      this.#notBefore = clock.now() + pauseMs;
      if (this.#journal !== null) this.#waitsFor = 'donor';
      const before = this.#said;
      this.#said = failed > 0 ? `copy ${failed} failed: ${text}` : text;
      const gaveUp = text.endsWith(NO_MORE_COPIES);
      if (this.#said !== before && gaveUp) {
        log.event('reprovision', NO_MORE_COPIES, { reason });
      } else if (this.#said !== before && this.#waitsFor === 'operator') {
        log.event('reprovision', 'the node keeps its data, because that differs from the master', { reason: text });
      } else if (this.#said !== before) {
        log.event('reprovision', 'the re-clone has not finished and will be retried', {
          reason: text,
          failed,
          pauseMs,
        });
      }
      throw error instanceof RetryLaterError || error instanceof CopyFailed ? new RetryLaterError(text) : error;
    }
  }

  /** Called when the node is a replica again. It checks the copy and removes the journal. */
  async settled(context: AgentContext): Promise<void> {
    this.#starts = 0;
    this.#kept = '';
    this.#waitsFor = '';
    const journal = this.#journal;
    if (journal === null) this.#seen = [];
    if (journal === null && this.#policy.mode === 'auto' && context.watch.beganEmpty && !this.#hasReplayed) {
      this.#hasReplayed = true;
      this.#replay = new ReplayOrClone(this.#policy.cloneMaxMiBPerS);
    }
    if (journal?.step !== 'settle') return;
    const executed = GtidSet.parse(context.watch.probe?.gtidExecuted ?? '');
    // At its start mysqld rolled back the donor's prepared XA transactions and their GTIDs. The log sends them again
    // (agent/mysqld/xa.ts).
    const prepared = GtidSet.of(...(context.views.view?.xa?.prepared ?? []).map(({ gtid }) => gtid));
    if (!GtidSet.parse(journal.base).subtract(prepared).isSubsetOf(executed)) {
      const fault =
        this.#copyFailure === ''
          ? 'lacks transactions that the donor had executed'
          : `was rolled back, because ${this.#copyFailure}`;
      throw new NeedsRepairError(`the copy from node ${journal.donor} ${fault}`, 'reclone');
    }
    // The agent that made the copy may have ended before the master's check heard of it.
    if (this.#lastClone.cloneId === 0) this.#noteClone(context, journal.donor);
    await this.#host.removeJournal();
    this.#journal = null;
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
    if (role() === 'master') {
      // A cluster's first master also began empty, but its data is no longer a replay that may be thrown away.
      this.#replay = null;
      this.#cloneIsFaster = '';
    }
    const replay = this.#replay;
    if (replay === null || role() !== 'replica' || clock.now() < this.#replayPollDue) return;
    this.#replayPollDue = Number.POSITIVE_INFINITY;
    this.#host
      .poll()
      .then((polled) => {
        if (watch.probe === null || replay !== this.#replay) return;
        const verdict = replay.judge(clock.now(), watch.probe.gtidExecuted, polled);
        if (verdict === 'done') this.#replay = null;
        const question = { polled, mysqlVersion: this.mysqlVersion, holdsData: true, failures: this.#failures };
        const { purged = '', trust } = views.view ?? {};
        const { donor } = chooseDonor({ ...question, purged, trust, terms: { mayDiffer: true } });
        this.#cloneIsFaster = typeof verdict === 'string' || donor === null ? '' : verdict.clone;
      })
      .catch((error: unknown) => log.debug('cannot compare replaying with cloning', { reason: reasonOf(error) }))
      .finally(() => {
        this.#replayPollDue = clock.now() + SLOW_POLL_MS;
      });
  }

  /**
   * Called when mysqld did not start. It begins a re-clone if the data is the cause, and returns the error to report.
   */
  async startFailed(context: AgentContext, error: EndedAtStart): Promise<Error> {
    const journal = this.#journal;
    if (context.stopping() || (journal === null && !error.byItself)) return error;
    if (journal?.step === 'settle' && error.byItself) this.#copyFailure = error.message;
    if (refusesSetting(error.complaint) && ruleHolds('refused-setting-is-not-damage')) {
      return new RetryLaterError(`${error.message}; mysqld refuses a setting, so the data is kept: correct [mysqld]`);
    }
    if (concernsRunFiles(error.complaint)) {
      return new RetryLaterError(`${error.message}; this is no fault of the data, so the data is kept`);
    }
    this.#starts += 1;
    if (this.#starts % STARTS_MAX === 0) {
      if (journal === null) this.#kept = await this.#replaceUnstartable(context, error.message);
      else if (this.#timesSeen(error.message) > 0) {
        if (this.#kept !== NO_MORE_COPIES) context.log.event('reprovision', NO_MORE_COPIES, { reason: error.message });
        this.#kept = NO_MORE_COPIES;
      } else {
        this.#failed(journal.donor);
        await this.#again(`mysqld does not start with the copy from node ${journal.donor}`);
      }
      if (this.#kept === '') this.#seen.push(signatureOf(error.message));
    }
    return this.#kept === '' ? error : new RetryLaterError(`${error.message}; ${this.#kept}`);
  }

  /**
   * Begins a re-clone of data with which mysqld keeps crashing at one of the transactions `blockedAt`. Returns '' if it
   * has begun, or why the data is kept. mysqld is then attached again, because the cause may pass.
   */
  async replaceCrashing(context: AgentContext, reason: string, blockedAt: string): Promise<string> {
    if (this.#policy.mode === 'off') return `${reason}; it has to be cloned, and recovery.reprovision is off`;
    if (isPaused(context)) return `${reason}; ${PAUSED}`;
    if (this.#journal !== null) return reason;
    this.#blockedAt = blockedAt;
    return await this.#begin(context, 'diverged', reason).then(() => '', reasonOf);
  }

  /**
   * Begins a re-clone, as for diverged data, but only if mysqld starts with an empty data directory. A setting, a port
   * in use or too little memory can also keep it from starting. Returns '' if it has begun, or why the data is kept.
   */
  async #replaceUnstartable(context: AgentContext, ended: string): Promise<string> {
    const { server } = context;
    const reason = `mysqld does not start with this data directory, ${this.#starts} times in a row`;
    if (this.#policy.mode === 'off') return `${reason}: it has to be cloned, and recovery.reprovision is off`;
    if (isPaused(context)) return `${reason}: ${PAUSED}`;
    context.say(`${ended}; testing whether it starts with an empty data directory`);
    try {
      await server.tryEmpty();
      await this.#begin(context, 'diverged', reason);
      return '';
    } catch (error) {
      return reasonOf(error);
    }
  }

  async #begin(
    context: AgentContext,
    suspected: RecloneKind,
    reason: string,
    given: DonorTerms = {},
    divergedData = this.#policy.divergedData,
  ): Promise<void> {
    const { log, clock, views } = context;
    const kind = await kindOf(context, suspected);
    const terms = kind === 'empty' ? { mayDiffer: true } : given;
    const { donor, soleWith } = await this.#findAnother(context, reason, terms, kind !== 'empty');
    if (kind !== 'empty') this.#takeTurns(clock.now(), reason, soleWith);
    // While only the master can be the donor, the cluster has no replica and needs this one, whatever it costs.
    if (donor?.master === false) this.#refuseEndlessCopies(clock.now(), reason);
    const facts = await this.#host.measure();
    const disposal = dispose(kind, divergedData, facts);
    if (disposal.do === 'refuse') throw new RetryLaterError(`${reason}; ${disposal.reason}`);
    const aside = disposal.do === 'set-aside' ? `set-aside-${stamp(clock.wall())}` : null;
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
    this.#replay = null;
    if (this.#blockedAt !== '')
      this.#afterErrors = [...this.#afterErrors, { signature: signatureOf(reason), at: clock.now() }];
  }

  /**
   * If fresh copies stop at the same error while another replica runs, the cause is on this node. @throws
   * RetryLaterError
   */
  #refuseEndlessCopies(now: MonoMs, reason: string): void {
    this.#afterErrors = this.#afterErrors.filter(({ at }) => now - at < SAME_ERROR_MS);
    const same = this.#afterErrors.filter(({ signature }) => signature === signatureOf(reason));
    if (same.length >= SAME_ERROR_COPIES_MAX) throw new RetryLaterError(`${reason}; ${NO_MORE_COPIES}`);
  }

  /** If two nodes were cloned at once, the cluster would have one copy and no candidate. @throws RetryLaterError */
  #takeTurns(now: MonoMs, reason: string, other: number): void {
    if (other === 0 || !ruleHolds('one-copy-at-a-time')) return;
    this.#waitsSince ??= now;
    // The other node may never finish, for example because its disk is too small.
    if (now - this.#waitsSince > TURN_MS_MAX) return;
    throw new RetryLaterError(
      `${reason}; its data is kept until node ${other} has finished cloning, because only one node has all the data`,
    );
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
      // Write the journal first, because mysqld might start with half-erased data.
      await this.#write({ ...journal, step: 'clone' });
      await this.#host.erase();
      return;
    }
    context.say(`moving the old data aside: ${journal.aside}`);
    await this.#host.setAside(journal.aside, journal.reason, journal.isDisposable === true);
    await this.#host.erase(); // This removes the truncation plan of the old data.
    await this.#write({ ...journal, step: 'clone' });
  }

  /** Cancels a re-clone that has changed nothing yet. */
  async #withdraw(): Promise<void> {
    await this.#host.removeJournal();
    this.#journal = null;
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
    if (!GtidSet.parse(view.purged ?? '').isSubsetOf(GtidSet.parse(donor.gtidExecuted))) {
      throw new RetryLaterError(`node ${donor.node} lacks transactions that the log has purged meanwhile`);
    }
    await this.#host.erase();
    await server.ensureDatadir(() => context.say(`initializing a new data directory; ${what}`));
    const mysqld = await startMysqld(context);
    log.event('reprovision', 'cloning', { donor: donor.node, attempt: attempts, base: donor.gtidExecuted });
    const began = clock.now();
    try {
      await cloneWhenFree(context, { host: this.#host, policy: this.#policy }, donor, mysqld.pid);
    } catch (error) {
      throw error instanceof RetryLaterError
        ? error
        : new CopyFailed(donor.node, `clone from node ${donor.node}: ${reasonOf(error)}`);
    } finally {
      this.#host.hangUp();
      await killAndReap({ processes: server.processes, clock, log });
      server.admin.reset();
    }
    this.#starts = 0;
    this.#copyFailure = '';
    // The copy holds all these GTIDs, but its mysqld will not list the XA PREPAREs that the donor had only in memory.
    await server.note(donor.gtidExecuted);
    await server.skipped.save(donor.skipped);
    this.#copiedFromMaster = donor.master;
    await this.#write({ ...begun, step: 'settle', donor: donor.node, base: donor.gtidExecuted, attempts });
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
    const differs = choice.donor === null && barredDonors({ terms, trust }).includes(master);
    this.#waitsFor = differs ? 'operator' : '';
    if (differs)
      throw new RetryLaterError(`${reason}; it keeps its data, which may be the only right copy: ${choice.refusal}`);
    if (choice.donor !== null || !ruleHolds('never-the-last-copy')) return choice;
    throw new RetryLaterError(
      `${reason}; its data stays as it is, because nobody else is known to have it: ${choice.refusal}; bring one of those nodes back, or restore a backup`,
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
    const polled = await this.#host.poll();
    return chooseDonor({
      polled,
      mysqlVersion: this.#host.mysqlVersion,
      purged: view.purged ?? '',
      holdsData,
      terms,
      trust: view.trust,
      blockedAt: this.#blockedAt,
      failures: this.#failures,
    });
  }

  async #again(reason: string): Promise<void> {
    const journal = this.#journal as RecloneJournal;
    await this.#write({ ...journal, step: 'clone', reason });
  }

  #timesSeen(reason: string): number {
    return this.#seen.filter((signature) => signature === signatureOf(reason)).length;
  }

  /** Counts a failed copy, and returns the total for all donors. */
  #failed(donor: number): number {
    this.#failures.set(donor, (this.#failures.get(donor) ?? 0) + 1);
    return [...this.#failures.values()].reduce((sum, each) => sum + each, 0);
  }

  async #write(journal: RecloneJournal): Promise<void> {
    await this.#host.writeJournal(journal);
    this.#journal = journal;
  }
}

/** Data that is only behind may be erased. Suspect data may be the only right copy, so it counts as diverged. */
async function kindOf(context: AgentContext, suspected: RecloneKind): Promise<RecloneKind> {
  if (suspected !== 'behind') return suspected;
  if (await isEmpty(context)) return 'empty';
  const { lastView } = context.views;
  return lastView !== null && ownSuspicion(lastView) !== '' ? 'diverged' : 'behind';
}

/** True if mysqld has neither transactions nor user schemas. */
async function isEmpty({ admin, watch }: AgentContext): Promise<boolean> {
  if (watch.probe === null || watch.probe.gtidExecuted !== '') return false;
  const [rows] = await admin.work([USER_SCHEMAS], STATEMENT_MS_MAX);
  return Number(rows?.[0]?.['schemas']) === 0;
}

class CopyFailed extends Error {
  override readonly name = 'CopyFailed';
  readonly donor: number;
  constructor(donor: number, reason: string) {
    super(reason);
    this.donor = donor;
  }
}

/** `20261121T180000Z` */
const stamp = (wallMs: number): string => new Date(wallMs).toISOString().replaceAll(/[:-]|\.\d+/g, '');
