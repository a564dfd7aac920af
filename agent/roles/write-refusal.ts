/**
 * Makes the master refuse writes while disks are nearly full. It sets read_only and not super_read_only, so the
 * cluster's own account can still drop tables. Both steps run in the agent's loop, because turning read_only off also
 * turns super_read_only off, which must never happen after a demotion.
 */
import { INTERNAL_ACCOUNTS } from '../../base/accounts.ts';
import { sqlErrno } from '../../mysqld/mysqld-admin.ts';
import { sqlText } from '../../mysqld/sql-text.ts';
import { asUnsafe } from '../recovery/recovery.ts';
import type { AgentContext } from '../shared/context.ts';

const STATEMENT_MS_MAX = 10_000;
const ER_LOCK_WAIT_TIMEOUT = 1205;
const AS_BEFORE = 'SET SESSION lock_wait_timeout = DEFAULT';

/** read_only waits for the statements that write, and for LOCK TABLES … WRITE. */
const WRITERS_SQL = `SELECT DISTINCT PROCESSLIST_ID AS id, PROCESSLIST_USER AS user, PROCESSLIST_COMMAND AS command
  FROM performance_schema.metadata_locks JOIN performance_schema.threads ON THREAD_ID = OWNER_THREAD_ID
  WHERE OBJECT_TYPE = 'GLOBAL' AND LOCK_TYPE = 'INTENTION_EXCLUSIVE' AND LOCK_STATUS = 'GRANTED'
    AND PROCESSLIST_USER NOT IN (${Object.values(INTERNAL_ACCOUNTS).map(sqlText).join(', ')})`;

export class WriteRefusal {
  readonly #context: AgentContext;
  /** It is `begun` from the first attempt on, because a statement that times out may still take effect. */
  #stage: 'none' | 'begun' | 'logged' = 'none';

  constructor(context: AgentContext) {
    this.#context = context;
  }

  /** This agent has set read_only, or is about to. */
  get isOn(): boolean {
    return this.#stage !== 'none';
  }

  /** Running writes get a second to finish, and are then ended. The loop calls this until a probe shows read_only. */
  async begin(fullNodes: readonly number[]): Promise<void> {
    const { admin, watch, log } = this.#context;
    if (this.#stage === 'none') this.#stage = 'begun';
    try {
      await admin.work(['SET SESSION lock_wait_timeout = 1', 'SET GLOBAL read_only = ON', AS_BEFORE], STATEMENT_MS_MAX);
      if (this.#stage === 'begun')
        log.event('store', 'the master refuses writes, because disks are nearly full', { nodes: fullNodes });
      this.#stage = 'logged';
    } catch (error) {
      if (sqlErrno(error) !== ER_LOCK_WAIT_TIMEOUT) throw error;
      await this.#endWrites();
    }
    await watch.probeNow();
  }

  /** @throws MysqldUnsafeError, because a statement that has timed out could still take effect after a demotion */
  async end(): Promise<void> {
    const { admin, watch, log } = this.#context;
    await admin.work(['SET GLOBAL read_only = OFF'], STATEMENT_MS_MAX).catch(asUnsafe('accept writes again'));
    if (this.#stage === 'logged') log.event('store', 'the master accepts writes again', {});
    await watch.probeNow();
    this.forget();
  }

  forget(): void {
    this.#stage = 'none';
  }

  async #endWrites(): Promise<void> {
    const { admin, log } = this.#context;
    const [, writers = []] = await admin.work([AS_BEFORE, WRITERS_SQL], STATEMENT_MS_MAX);
    for (const { id, user, command } of writers) {
      log.event('session', 'ending a write, because disks are nearly full', { connection: Number(id), user });
      const kill = `KILL ${command === 'Sleep' ? '' : 'QUERY '}${Number(id)}`;
      await admin.work([kill], STATEMENT_MS_MAX).catch(() => {}); // The session may have ended meanwhile.
    }
  }
}
