import { INTERNAL_ACCOUNTS } from '../../base/accounts.ts';
import { endSessions, isServing, openEpoch, type TaskContext } from '../context.ts';
import { FLUSH_EACH_COMMIT } from '../mysqld/replica-channel.ts';
import { namesRunOut } from './binlog-numbers.ts';

const FLUSH_MS_MAX = 5_000;
const REPLICAS_EVERY_MS = 10_000;
/** While somebody acks beside sync. */
const REPLICAS_CROWDED_MS = 500;
const REPLICAS_MS_MAX = 2_000;
/** A thousand files are left when it is time (binlog-numbers.ts). */
const BINLOG_EVERY_MS = 60_000;
/**
 * Who reads the binlog beside sync: the ack of a semi-sync replica would count, and any other is sent what may be cut again
 * (docs/SCHEDULES.md 4). A stock replica may be given the account by mistake.
 */
const STRANGERS_SQL = `SELECT PROCESSLIST_ID AS id, PROCESSLIST_USER AS user, PROCESSLIST_HOST AS host FROM performance_schema.threads
  WHERE TYPE = 'FOREGROUND' AND PROCESSLIST_COMMAND LIKE 'Binlog Dump%' AND PROCESSLIST_USER <> '${INTERNAL_ACCOUNTS.sync}'`;

/**
 * Keeps a mysqld that runs from acknowledging what no majority has, or what its own disk may lose (I1). A pinned setting that somebody
 * changed is another matter: it ends the mastership (mysql-settings.ts).
 */
export class SafetyChecks {
  readonly #context: TaskContext;
  #replicasAt = Number.NEGATIVE_INFINITY;
  #binlogDue: number;

  constructor(context: TaskContext) {
    this.#context = context;
    this.#binlogDue = context.clock.now();
  }

  /** What has to be done now; null: nothing. */
  due(): (() => Promise<void>) | null {
    const { clock, watch } = this.#context;
    const { probe } = watch;
    const mustFlush = openEpoch(this.#context) !== 0 && !watch.unsynced;
    if (mustFlush && probe?.flushes === false) return () => this.#flushAgain();
    if (!isServing(this.#context)) return null;
    const now = clock.now();
    const crowded = (probe?.semiSync.clients ?? 0) > 1;
    if (now - this.#replicasAt >= (crowded ? REPLICAS_CROWDED_MS : REPLICAS_EVERY_MS)) return () => this.#endReplicas();
    if (now >= this.#binlogDue) return () => this.#lookAtBinlog();
    return null;
  }

  /**
   * Somebody relaxed a master that has to sync. Its binlog would hold what its engine may lose, and recovery takes that for executed: to kill it, as for
   * other settings, could be what loses it.
   */
  async #flushAgain(): Promise<void> {
    const { admin, log } = this.#context;
    await admin.aside(FLUSH_EACH_COMMIT, FLUSH_MS_MAX);
    log.event('recovery', 'innodb_flush_log_at_trx_commit was changed on the master, and is 1 again', {});
  }

  /** One that acks could let a commit through that no majority has. */
  async #endReplicas(): Promise<void> {
    const { admin, clock } = this.#context;
    this.#replicasAt = clock.now();
    const [strangers = []] = await admin.aside([STRANGERS_SQL], REPLICAS_MS_MAX);
    await endSessions(this.#context, strangers, 'ends a replica at mysqld itself: the dump port is for them');
  }

  /** With longer names commits would wait for no ack any more. */
  async #lookAtBinlog(): Promise<void> {
    const { clock, log, server, watch } = this.#context;
    this.#binlogDue = clock.now() + BINLOG_EVERY_MS;
    const newest = (await server.binlog.index()).lines.at(-1) ?? '';
    if (!namesRunOut(newest)) return;
    log.event('recovery', 'mysqld is started again before the names of its binlogs grow longer', { newest });
    watch.condemn();
  }
}
