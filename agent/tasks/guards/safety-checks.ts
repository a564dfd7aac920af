// These background checks keep a running mysqld from acknowledging a commit that could be lost.

import { INTERNAL_ACCOUNTS } from '../../../base/accounts.ts';
import { namesRunOut } from '../../mysqld/binlog-numbers.ts';
import { FLUSH_EACH_COMMIT } from '../../mysqld/replica-channel.ts';
import { endSessions, isServing, openEpoch, type TaskContext } from '../../shared/context.ts';
import { asPart, type Work } from '../task.ts';

const FLUSH_MS_MAX = 5_000;
const REPLICAS_EVERY_MS = 10_000;
/** The interval while more semi-sync clients than sync are connected. */
const REPLICAS_SUSPECTED_MS = 500;
const REPLICAS_MS_MAX = 2_000;
/** This is often enough, because the restart is due a thousand files early (binlog-numbers.ts). */
const BINLOG_EVERY_MS = 60_000;
/**
 * Finds the sessions other than sync that read the binlog, such as a replica that was attached by mistake. Its
 * semi-sync acknowledgement would count, and it would get transactions that may be rolled back (docs/SCHEDULES.md 4).
 */
const DIRECT_REPLICAS_SQL = `SELECT PROCESSLIST_ID AS id, PROCESSLIST_USER AS user, PROCESSLIST_HOST AS host FROM performance_schema.threads
  WHERE TYPE = 'FOREGROUND' AND PROCESSLIST_COMMAND LIKE 'Binlog Dump%' AND PROCESSLIST_USER <> '${INTERNAL_ACCOUNTS.sync}'`;

/**
 * Keeps a running mysqld from acknowledging a commit that no majority has, or that its own disk may lose (I1). A
 * changed pinned setting is handled elsewhere: it ends the node's time as master (mysql-settings.ts).
 */
export class SafetyChecks {
  readonly #context: TaskContext;
  #replicasAt = Number.NEGATIVE_INFINITY;
  #binlogDue: number;

  constructor(context: TaskContext) {
    this.#context = context;
    this.#binlogDue = context.clock.now();
  }

  /** The work that is due now, or null. */
  due(): Work | null {
    const { clock, watch } = this.#context;
    const { probe } = watch;
    const mustFlush = openEpoch(this.#context) !== 0 && !watch.unsynced;
    if (mustFlush && probe?.flushes === false) return asPart('flush', () => this.#flushAgain());
    if (!isServing(this.#context)) return null;
    const now = clock.now();
    const suspected = (probe?.semiSync.clients ?? 0) > 1;
    if (now - this.#replicasAt >= (suspected ? REPLICAS_SUSPECTED_MS : REPLICAS_EVERY_MS))
      return asPart('replicas', () => this.#endReplicas());
    if (now >= this.#binlogDue) return asPart('binlog', () => this.#pollBinlog());
    return null;
  }

  /**
   * Somebody has turned off the redo flush on a master that has to sync. Its binlog now holds commits that InnoDB may
   * lose, and recovery would count them as executed. Killing mysqld could lose them, so the setting is put back.
   */
  async #flushAgain(): Promise<void> {
    const { admin, log } = this.#context;
    await admin.runInBackground(FLUSH_EACH_COMMIT, FLUSH_MS_MAX);
    log.event('recovery', 'innodb_flush_log_at_trx_commit was changed on the master, and is 1 again', {});
  }

  /** A replica's acknowledgement could let a commit through that no majority has. */
  async #endReplicas(): Promise<void> {
    const { admin, clock } = this.#context;
    this.#replicasAt = clock.now();
    const [replicas = []] = await admin.runInBackground([DIRECT_REPLICAS_SQL], REPLICAS_MS_MAX);
    await endSessions(
      this.#context,
      replicas,
      'disconnecting a replica that connected directly to mysqld: replicas must use the dump port',
    );
  }

  /** Once the file names get longer, commits would no longer wait for an acknowledgement. */
  async #pollBinlog(): Promise<void> {
    const { clock, log, server, watch } = this.#context;
    this.#binlogDue = clock.now() + BINLOG_EVERY_MS;
    const newest = (await server.binlog.index()).lines.at(-1) ?? '';
    if (!namesRunOut(newest)) return;
    log.event('recovery', 'restarting mysqld before its binlog file numbers need another digit', { newest });
    watch.condemn();
  }
}
