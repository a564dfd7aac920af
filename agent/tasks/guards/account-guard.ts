/**
 * Keeps partial_revokes at the value that the data asks for (accounts/partial-revokes.ts), on every node. Where that is
 * OFF, the master also repairs the service accounts after somebody has written the grant tables.
 */

import { runTask } from '../../../base/background.ts';
import { ruleHolds } from '../../../base/rules.ts';
import { readKeptGrants } from '../../../mysqld/accounts/bypass-privileges.ts';
import { GRANT_MODE_SQL, grantModeIn, SET_PARTIAL_REVOKES } from '../../../mysqld/accounts/partial-revokes.ts';
import type { ServiceAccount } from '../../../mysqld/accounts/service-accounts.ts';
import { findRevocations } from '../../../mysqld/datadir/adoption.ts';
import { type Row, sqlErrno } from '../../../mysqld/mysqld-admin.ts';
import {
  FINISH_REPAIR,
  GRANT_CHECKSUM_SQL,
  GRANT_ROWS_SQL,
  GRANT_TABLES,
  GrantTableCheck,
  repairStatements,
  SERVICE_ACCOUNTS,
} from '../../mysqld/grant-tables.ts';
import { openEpoch, type TaskContext } from '../../shared/context.ts';
import { asPart, type Work } from '../task.ts';

const STATEMENT_MS_MAX = 5_000;
/** Damaged grant tables can lock the cluster's own accounts out, so the master looks at them this often. */
const ACCOUNTS_EVERY_MS = 1_000;
/** How often the mode is looked at while the operator may switch it, and afterwards. */
const MODE_EVERY_MS = 2_000;
const SETTLED_MODE_EVERY_MS = 10_000;
/** A repair in the middle of a restore could make the dump's next INSERT fail, so it waits for at most this long. */
const RESTORE_MS_MAX = 30_000;
const ER_NO_SUCH_TABLE = 1146;
const ER_BAD_FIELD_ERROR = 1054;

/** Counts the sessions that are at work in schema mysql, as one that restores a dump of it is. */
const RESTORING_SQL = `SELECT COUNT(*) AS sessions FROM performance_schema.threads
  WHERE TYPE = 'FOREGROUND' AND PROCESSLIST_DB = 'mysql' AND PROCESSLIST_TIME < 2`;

const STUCK_ON =
  'wildcard grants do not work on this node, because an account has a partial revoke; on the master, ' +
  'run phxsql account wildcards enable to see which account; if the master has no partial revoke, re-clone this node with phxsql node restart --new-data';

export class AccountGuard {
  readonly #context: TaskContext;
  readonly #check: GrantTableCheck;
  /** The mysqld in whose data the marker was seen. It is remembered because damage can make it unreadable. */
  #markedPid: number | null = null;
  #modeOf: number | null = null;
  #modeDue = Number.NEGATIVE_INFINITY;
  #accountsDue = Number.NEGATIVE_INFINITY;
  #damagedSince: number | null = null;
  /** CREATE TABLE IF NOT EXISTS for each grant table, read while all of them were there. */
  #definitions: readonly string[] = [];
  /** The checksum of the service accounts when they were last found intact. */
  #intact: unknown;
  #stuck = '';
  #unrepaired = '';

  constructor(context: TaskContext) {
    this.#context = context;
    this.#check = new GrantTableCheck(context.options.security);
  }

  get warnings(): readonly string[] {
    return [this.#stuck, openEpoch(this.#context) === 0 ? '' : this.#unrepaired];
  }

  /** The work that is due now, or null. */
  due(): Work | null {
    const { clock, watch } = this.#context;
    if (clock.now() >= this.#modeDue || this.#modeOf !== watch.pid) return asPart('mode', () => this.#pollMode());
    const safetyChecks = this.#markedPid === watch.pid && openEpoch(this.#context) !== 0;
    if (!safetyChecks || !ruleHolds('service-accounts-are-repaired')) return null;
    return clock.now() >= this.#accountsDue ? asPart('accounts', () => this.#pollAccounts()) : null;
  }

  async #pollMode(): Promise<void> {
    const { admin, clock, log, watch } = this.#context;
    const { pid } = watch;
    this.#modeOf = pid;
    this.#modeDue = clock.now() + MODE_EVERY_MS;
    const { enabled, marked, restricted } = grantModeIn(await this.#query(GRANT_MODE_SQL));
    const wanted = !marked || restricted;
    this.#markedPid = marked ? pid : null;
    this.#stuck = marked && restricted ? STUCK_ON : '';
    if (enabled !== wanted) {
      // The flush drops the privileges that MySQL has cached under the other value.
      await admin.runInBackground([SET_PARTIAL_REVOKES, 'FLUSH LOCAL PRIVILEGES'], STATEMENT_MS_MAX);
      log.info('changed partial_revokes', { to: wanted ? 'ON' : 'OFF' });
    }
    if (!wanted) this.#modeDue = clock.now() + SETTLED_MODE_EVERY_MS;
    // This node is replaying the first transactions of the log, or has removed its last partial revoke.
    else if (!marked && !restricted) this.#modeDue = clock.now();
    if (marked && this.#definitions.length === 0) await this.#readDefinitions();
  }

  async #readDefinitions(): Promise<void> {
    const shows = GRANT_TABLES.map((table) => `SHOW CREATE TABLE mysql.${table}`);
    const shown = await this.#context.admin.runInBackground(shows, STATEMENT_MS_MAX);
    this.#definitions = shown.map(([row]) =>
      String(row?.['Create Table']).replace(/^CREATE TABLE /, 'CREATE TABLE IF NOT EXISTS mysql.'),
    );
  }

  /** Damage has to show twice, because a restore drops each table just before it creates it again. */
  async #pollAccounts(): Promise<void> {
    const { clock, log } = this.#context;
    this.#accountsDue = clock.now() + ACCOUNTS_EVERY_MS;
    const damaged = await this.#damaged();
    const since = this.#damagedSince;
    this.#damagedSince = damaged?.length === 0 ? null : (since ?? clock.now());
    if (this.#damagedSince === null) this.#unrepaired = '';
    if (this.#damagedSince === null || since === null) return;
    const [restoring] = await this.#query(RESTORING_SQL);
    // The source of a standby may repair the same damage, and its rows would then collide with ours.
    const mayHeal = Number(restoring?.['sessions']) > 0 || this.#context.watch.standby;
    if (mayHeal && clock.now() - since < RESTORE_MS_MAX) return;
    const reason = await runTask(this.#context, 'account_repair', () => this.#repair(damaged));
    if (reason === null) {
      this.#damagedSince = null;
      this.#unrepaired = '';
      return;
    }
    const unrepaired = `the cluster's accounts in schema mysql are damaged and cannot be repaired: ${reason}`;
    if (unrepaired !== this.#unrepaired) log.warn('cannot repair the accounts', { reason });
    this.#unrepaired = unrepaired;
  }

  /** Null if a grant table is missing. */
  async #damaged(): Promise<readonly ServiceAccount[] | null> {
    try {
      const { admin, clock } = this.#context;
      const checksum = await this.#checksum();
      if (checksum !== undefined && checksum === this.#intact) return [];
      const rows = await admin.runInBackground(GRANT_ROWS_SQL, STATEMENT_MS_MAX);
      await this.#check.judgeHashes(rows, () => new Promise((resolve) => clock.soon(resolve)));
      const damaged = this.#check.damaged(rows);
      if (damaged.length === 0 && checksum === (await this.#checksum())) this.#intact = checksum;
      return damaged;
    } catch (error) {
      if (sqlErrno(error) === ER_NO_SUCH_TABLE) return null;
      throw error;
    }
  }

  /** Returns undefined if a column is missing, as after a restore from another version. */
  async #checksum(): Promise<unknown> {
    try {
      return (await this.#query(GRANT_CHECKSUM_SQL))[0]?.['checksum'];
    } catch (error) {
      if (sqlErrno(error) === ER_BAD_FIELD_ERROR) return undefined;
      throw error;
    }
  }

  /**
   * Every statement is logged, so the replicas follow. The accounts that came with a dump are treated like those of
   * an adopted server: they lose the privileges that could bypass the log.
   */
  async #repair(found: readonly ServiceAccount[] | null): Promise<void> {
    const { admin, log, options } = this.#context;
    // A statement that waited past its deadline would cost this connection, and a new login may be refused by now.
    await this.#query('SET SESSION lock_wait_timeout = 1, innodb_lock_wait_timeout = 1');
    try {
      if (found === null) for (const definition of this.#definitions) await this.#query(definition);
      const damaged = found ?? (await this.#damaged()) ?? SERVICE_ACCOUNTS;
      const rows = repairStatements(damaged, options.security);
      await admin.runInBackground(['START TRANSACTION', ...rows, 'COMMIT'], STATEMENT_MS_MAX);
      await this.#query('FLUSH PRIVILEGES');
      await this.#query(SET_PARTIAL_REVOKES);
      const query = (sql: string): Promise<readonly Row[]> => this.#query(sql);
      const kept = (await readKeptGrants(query)) ?? [];
      const revocations = await findRevocations(query, options.privilegedAccounts?.(), kept);
      for (const statement of revocations.flatMap(({ statements }) => statements)) await this.#query(statement);
      await this.#query(FINISH_REPAIR);
      log.event('recovery', "repaired the cluster's accounts after a write to the grant tables", {
        accounts: damaged.map(({ user }) => user),
        revoked: revocations.map(({ grantee, taken }) => `${grantee}: ${taken.join(', ')}`),
      });
    } finally {
      const reset = 'SET SESSION lock_wait_timeout = DEFAULT, innodb_lock_wait_timeout = DEFAULT';
      await admin.runInBackground(['ROLLBACK', reset], STATEMENT_MS_MAX);
    }
  }

  async #query(sql: string): Promise<readonly Row[]> {
    return (await this.#context.admin.runInBackground([sql], STATEMENT_MS_MAX))[0] ?? [];
  }
}
