// Marks this node's data when it may hold writes that are not in the log, and keeps the mark for the agent's report.

import { reasonOf } from '../../../base/errors.ts';
import type { Query } from '../../../mysqld/mysqld-admin.ts';
import { sqlErrno } from '../../../mysqld/mysqld-admin.ts';
import type { UnloggedMark } from '../../../proto/binlogsvr-types.ts';
import { isServing, openEpoch, type TaskContext } from '../../shared/context.ts';
import { Interval, type Task, type Work } from '../task.ts';
import { type Occasion, UnloggedWrites } from './unlogged-writes.ts';

const EVERY_MS = 10_000;
/** A crash makes mysqld forget its counters, so a master with privileged clients is polled more often. */
const AT_RISK_EVERY_MS = 2_000;
const STATEMENT_MS_MAX = 5_000;
const BEFORE_END_MS_MAX = 500;

const WHY = 'a privileged account may have changed data while sql_log_bin was off';

export class UnloggedWatch implements Task {
  mark: UnloggedMark | null = null;
  readonly #context: TaskContext;
  readonly #interval: Interval;
  readonly #writes = new UnloggedWrites();
  /** Writes were found, and the mark has yet to reach the disk. */
  #isUnsaved = false;

  constructor(context: TaskContext) {
    this.#context = context;
    this.#interval = new Interval(context.clock, EVERY_MS);
  }

  get warnings(): readonly string[] {
    if (this.mark === null) return [];
    const { why, file } = this.mark;
    const canCompare = isServing(this.#context) && this.#context.views.lastView?.members?.length !== 1;
    if (!canCompare) return [why];
    return [
      `${why}; phxsql verify --report-only compares its tables with those of the other nodes; if they are equal, take a new backup and remove ${file}`,
    ];
  }

  /** Reads the mark, which is a file among the data. An operator may remove it, and a re-clone sets it aside. */
  async load(): Promise<void> {
    const { server, log } = this.#context;
    const mark = await server.unlogged.read();
    const isNew = mark !== null && this.mark === null;
    this.mark = mark;
    if (isNew) log.event('recovery', 'writes may have gone around the log', { found: mark.why });
  }

  due(): Work | null {
    if (this.#isSpread(this.#context.views.view?.spreadMark)) return () => this.#end();
    return this.#interval.due(async () => {
      await this.#poll('runInBackground', 'regular');
      if (this.#writes.clientsCould && openEpoch(this.#context) !== 0) this.#interval.nextIn(AT_RISK_EVERY_MS);
    });
  }

  pollAfterRevoke(revokedFrom: readonly string[]): Promise<void> {
    return this.#poll('runInBackground', { revokedFrom });
  }

  /** Brings the mark up to date once a switchover has closed mysqld, so that binlogsvr can refuse the transfer. */
  async pollBeforeTransfer(): Promise<void> {
    await this.#poll('work', 'ifClientsCould').catch((error: unknown) => {
      // A master with damaged grant tables must still be able to switch over.
      if (sqlErrno(error) === null) throw error;
    });
    if (this.mark !== null) await this.#context.views.refresh();
  }

  /**
   * Reads a master's counters before they end with its mysqld. A mysqld that does not answer is not waited for. Foreign
   * GTIDs show that a dump is being loaded, which may write until the last moment.
   */
  async pollBeforeEnd(hasForeignGtids = false): Promise<void> {
    this.#isUnsaved ||= hasForeignGtids;
    await this.#poll('work', 'ifClientsCould', BEFORE_END_MS_MAX).catch((error: unknown) => {
      this.#context.log.debug('cannot look for the last unlogged writes', { reason: reasonOf(error) });
    });
  }

  async #poll(connection: 'work' | 'runInBackground', occasion: Occasion, limitMs = STATEMENT_MS_MAX): Promise<void> {
    const { admin, server, watch } = this.#context;
    const query: Query = async (sql) => (await admin[connection]([sql], limitMs))[0] ?? [];
    try {
      if (await this.#writes.poll(query, watch.pid, occasion)) this.#isUnsaved = true;
    } finally {
      if (this.#isUnsaved) await server.unlogged.write(WHY);
      this.#isUnsaved = false;
      await this.load();
    }
  }

  /** Further writes give the mark a new time, so that a repair which began before them does not end it. */
  #isSpread(spreadMark = 0): boolean {
    return spreadMark !== 0 && this.mark?.at === spreadMark;
  }

  async #end(): Promise<void> {
    const { server, views, log } = this.#context;
    await this.#poll('runInBackground', 'regular');
    if (!this.#isSpread(views.view?.spreadMark)) return;
    await server.unlogged.remove();
    this.mark = null;
    log.event('recovery', 'all nodes have copied the writes that had gone around the log', {});
  }
}
