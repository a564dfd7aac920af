/**
 * Revokes new grants of the privileges that can bypass the log. MySQL lets any account with a GRANT OPTION on all
 * schemas grant itself a dynamic privilege, and its error messages ask for exactly that, so we cannot prevent them.
 */

import { reasonOf } from '../../../base/errors.ts';
import {
  BYPASS_GRANTS_SQL,
  type BypassGrant,
  bypassGrantsIn,
  INSTEAD_OF,
  isAllowedGrant,
  keepGrants,
  readKeptGrants,
} from '../../../mysqld/accounts/bypass-privileges.ts';
import { type Row, sqlErrno } from '../../../mysqld/mysqld-admin.ts';
import { sqlText } from '../../../mysqld/sql-text.ts';
import { endSessions, openEpoch, type TaskContext } from '../../shared/context.ts';
import { Interval, type Task, type Work } from '../task.ts';
import type { UnloggedWatch } from '../watches/unlogged.ts';
import { FORMERLY_PRIVILEGED_SQL, TURN_LOGGING_OFF } from '../watches/unlogged-writes.ts';

const EVERY_MS = 1_000;
/** The interval while nothing is committed. A grant can then only have been made with sql_log_bin off. */
const IDLE_EVERY_MS = 10_000;
const STATEMENT_MS_MAX = 5_000;

export class PrivilegeGuard implements Task {
  readonly #context: TaskContext;
  readonly #unlogged: Pick<UnloggedWatch, 'pollAfterRevoke'>;
  readonly #interval: Interval;
  /** What mysqld had executed when the grants were last found in order. */
  #inOrder: Readonly<{ executed: string | undefined; at: number }> | null = null;
  #failures: readonly string[] = [];
  /** These users have lost a privilege that allows sql_log_bin = 0. What they did with it has yet to be looked at. */
  readonly #revokedFrom = new Set<string>();

  constructor(context: TaskContext, unlogged: Pick<UnloggedWatch, 'pollAfterRevoke'>) {
    this.#context = context;
    this.#unlogged = unlogged;
    this.#interval = new Interval(context.clock, EVERY_MS);
  }

  get warnings(): readonly string[] {
    return openEpoch(this.#context) === 0 ? [] : this.#failures;
  }

  due(): Work | null {
    const { watch, clock } = this.#context;
    // The accounts of a standby are those of its source (standby/standby-accounts.ts).
    if (openEpoch(this.#context) === 0 || watch.standby) return null;
    const last = this.#inOrder;
    const isIdle = last !== null && last.executed === watch.probe?.gtidExecuted;
    return isIdle && clock.now() - last.at < IDLE_EVERY_MS ? null : this.#interval.due(() => this.#poll());
  }

  async #poll(): Promise<void> {
    const { watch, clock, options } = this.#context;
    const executed = watch.probe?.gtidExecuted;
    const held = bypassGrantsIn(await this.#query(BYPASS_GRANTS_SQL));
    const [kept, names] = [await this.#kept(held), options.privilegedAccounts?.() ?? []];
    const forbidden = held.filter((grant) => !isAllowedGrant(grant, kept, names));
    const failures: string[] = [];
    for (const [account, grants] of Map.groupBy(forbidden, ({ user, host }) => `${sqlText(user)}@${sqlText(host)}`)) {
      await this.#revoke(account, grants).catch((error: unknown) => {
        if (sqlErrno(error) === null) throw error;
        failures.push(`${account} can bypass the log, and its privileges cannot be revoked: ${reasonOf(error)}`);
      });
    }
    this.#failures = failures;
    if (this.#revokedFrom.size > 0) await this.#stopUnloggedWrites();
    this.#inOrder = failures.length === 0 ? { executed, at: clock.now() } : null;
    if (failures.length > 0) throw new Error('some privileges that bypass the log cannot be revoked');
  }

  /** A cluster of an earlier release has no such list. Its accounts keep what they hold now. */
  async #kept(held: readonly BypassGrant[]): Promise<readonly BypassGrant[]> {
    const kept = await readKeptGrants((sql) => this.#query(sql));
    if (kept !== null) return kept;
    for (const statement of keepGrants(held)) await this.#write(statement);
    return held;
  }

  async #revoke(account: string, grants: readonly BypassGrant[]): Promise<void> {
    const privileges = grants.map(({ privilege }) => privilege);
    await this.#write(`REVOKE ${privileges.join(', ')} ON *.* FROM ${account}`);
    for (const { user, privilege } of grants) if (TURN_LOGGING_OFF.includes(privilege)) this.#revokedFrom.add(user);
    const advice = [...new Set(privileges.map((privilege) => INSTEAD_OF[privilege]))].join('. ');
    this.#context.log.event(
      'recovery',
      `revoked ${privileges.join(', ')} from ${account}, because that account could bypass the replicated log. ${advice}. ` +
        'docs/SECURITY.md#privileges-that-bypass-the-log says how to make an exception',
      {},
    );
  }

  /** A session keeps sql_log_bin off after its account has lost the privilege, and a load would seem to succeed. */
  async #stopUnloggedWrites(): Promise<void> {
    await this.#unlogged.pollAfterRevoke([...this.#revokedFrom]);
    const why = 'ending a session that has turned sql_log_bin off with a privilege that was revoked';
    await endSessions(this.#context, await this.#query(FORMERLY_PRIVILEGED_SQL), why);
    this.#revokedFrom.clear();
  }

  /** The statement must not stay behind on the server while somebody holds a global read lock. */
  async #write(sql: string): Promise<void> {
    await this.#query('SET SESSION lock_wait_timeout = 1');
    await this.#query(sql).finally(() => this.#query('SET SESSION lock_wait_timeout = DEFAULT'));
  }

  async #query(sql: string): Promise<readonly Row[]> {
    return (await this.#context.admin.runInBackground([sql], STATEMENT_MS_MAX))[0] ?? [];
  }
}
