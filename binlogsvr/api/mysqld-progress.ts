// Follows the agent's reports to know how far the local mysqld is in the log, and keeps the log that it still needs.

import type { InstanceId } from '../../base/brands.ts';
import { PhxError } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { AgentReport, Staleness } from '../../proto/binlogsvr-types.ts';
import { CloneHold } from '../core/log/clone-hold.ts';
import type { ReplicatedLog } from '../core/replicated-log.ts';
import { ExecutedTracker } from './executed-tracker.ts';

/** A longer list of missing GTIDs is cut, because people read it. */
const MISSING_CHARS_MAX = 200;
/** From this lag on, the agent looks for what holds up the applier (agent/tasks/guards/applier-watch.ts). */
const BEHIND_MS_MIN = 300;
/** A distant node hears of a value some round trips before it has it, even if that is only a renewal of the lease. */
const STALE_MS_MIN = 1000;

export class MysqldProgress {
  readonly #replicatedLog: ReplicatedLog;
  readonly #clock: Clock;
  readonly #tracker: ExecutedTracker;
  readonly #cloneHold: CloneHold;
  #report: AgentReport | null = null;
  #executed = GtidSet.EMPTY;
  #isPlacing = false;

  constructor(replicatedLog: ReplicatedLog, clock: Clock, log: Logger) {
    this.#replicatedLog = replicatedLog;
    this.#clock = clock;
    this.#tracker = new ExecutedTracker(replicatedLog.state, clock.now());
    this.#cloneHold = new CloneHold(replicatedLog.retention.purger, { clock, log });
    replicatedLog.onApplied((applied, state) => this.#tracker.applied(applied, state, clock.now()));
    replicatedLog.events.onInstalled((state) => this.#tracker.installed(state, clock.now()));
  }

  /** The log position up to which mysqld has executed every transaction. During a clone it is that of the copy. */
  get executedIndex(): InstanceId {
    return this.#tracker.executedIndex;
  }

  /** A master has no lag, because it executes each transaction before the log has it. */
  get lagMs(): number {
    return this.#report?.role === 'master' ? 0 : this.#tracker.lagMs(this.#clock.now());
  }

  /** It is null if `lagMs` is also the lag behind the cluster. */
  get staleness(): Staleness | null {
    const { contact, state, self } = this.#replicatedLog;
    const isWitness =
      this.#report === null && state.members.some(({ node, kind }) => node === self.node && kind === 'witness');
    const hasNothingToApply = isWitness || (this.#report?.role === 'master' && state.master === self.node);
    const staleness = contact.stalenessAt(hasNothingToApply ? state.appliedIndex : this.executedIndex);
    return staleness.cutOff || staleness.unbounded || staleness.ms - this.lagMs >= STALE_MS_MIN ? staleness : null;
  }

  /** mysqld is close behind the log, and has executed nothing else. */
  get followsLog(): boolean {
    return this.lagMs < BEHIND_MS_MIN && this.#executed.isSubsetOf(this.#replicatedLog.state.gtidSet);
  }

  get isCloning(): boolean {
    return (this.#report?.cloneBase ?? '') !== '';
  }

  /** Why mysqld cannot follow the log any more, or ''. */
  get needsClone(): string {
    return needsClone(this.#report, this.#executed, this.#replicatedLog.purged);
  }

  /** @throws PhxError GTID_INVALID, and then nothing has changed */
  reported(report: AgentReport): void {
    const { gtidExecuted } = report;
    const executed = gtidExecuted === this.#report?.gtidExecuted ? this.#executed : GtidSet.parse(gtidExecuted);
    const sure = sureToHave(report, executed);
    this.#report = report;
    this.#executed = executed;
    if (sure !== null) this.#tracker.executed(sure, this.#clock.now());
    if (sure !== null && !this.#tracker.isPlaced) void this.#place(sure);
    const { retention, history, state } = this.#replicatedLog;
    // After a clone that was called off, the position stays that of the copy until mysqld has answered again.
    if (sure !== null) retention.purger.lacksData = this.isCloning || history.data.differs(state);
    this.#retainNeededLog(report);
  }

  /** Prevents the purge of log entries that mysqld, or the clone that will replace its data, still needs. */
  #retainNeededLog({ cloneBase }: AgentReport): void {
    const { retention, state } = this.#replicatedLog;
    const lasting = this.#tracker.lastingIndex;
    // An unknown position is not reported. One that is too low would make this node seem to need purged entries, so
    // that it would have to be left behind.
    if (lasting !== null) retention.purger.executed(lasting);
    this.#cloneHold.report(cloneBase ?? '', this.#tracker.executedIndex, state.appliedIndex);
  }

  /**
   * Finds out after a restart how much of the existing log mysqld has executed. If that cannot be determined yet, the
   * next report tries again.
   */
  async #place(executed: GtidSet): Promise<void> {
    if (this.#isPlacing) return;
    this.#isPlacing = true;
    try {
      this.#tracker.place((await this.#replicatedLog.sampleFor(executed)).state);
    } catch (error) {
      if (!(error instanceof PhxError)) throw error;
      if (error.code === 'PURGED') this.#tracker.place(null);
    } finally {
      this.#isPlacing = false;
    }
  }
}

/** An agent reports no GTIDs until its mysqld has started. That must not be taken for an empty MySQL. */
const hasChecked = ({ gtidExecuted, role }: AgentReport): boolean =>
  gtidExecuted !== '' || role === 'replica' || role === 'master';

/**
 * Returns the GTIDs that the node's MySQL is sure to have, or null if the agent has not checked yet. `executed` are the
 * GTIDs of the report. If a starting MySQL were taken for an empty one, every log would stop waiting for it. A clone in
 * progress is sure to bring what it began with, so the log has to be kept only from there.
 *
 * @throws PhxError GTID_INVALID
 */
export function sureToHave(report: AgentReport, executed: GtidSet): GtidSet | null {
  const cloneBase = report.cloneBase ?? '';
  if (cloneBase !== '') return GtidSet.parse(cloneBase);
  return hasChecked(report) ? executed : null;
}

/**
 * Returns why the node's MySQL cannot follow the log any more, or ''. `purged` are the GTIDs that the log no longer
 * holds. It returns '' until the agent has checked its mysqld.
 */
export function needsClone(report: AgentReport | null, executed: GtidSet, purged: GtidSet): string {
  if (report === null || !hasChecked(report) || purged.isSubsetOf(executed)) return '';
  const missing = purged.subtract(executed).toString();
  const text = missing.length > MISSING_CHARS_MAX ? `${missing.slice(0, MISSING_CHARS_MAX)}...` : missing;
  return `this node's MySQL lacks transactions the log no longer holds: ${text}`;
}
