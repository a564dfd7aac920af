/**
 * Stands in for the list of harmful functions while the port cannot read it, as on a server at max_connections. It asks
 * over the reader's own connection, whose account sees the name of each view and routine that it can use.
 */

import type { Clock } from '../../base/ports.ts';
import { SERVER_STATUS } from '../../mysql/protocol/capabilities.ts';
import { literal, select } from '../split/connections/own-sql.ts';
import {
  areSame,
  COUNTERS_SQL,
  type Counters,
  countersOf,
  type Harm,
  type HarmfulFunctions,
  isRecent,
  patternOf,
} from './harmful-functions.ts';
import type { Placed } from './login.ts';

const namesIn = (table: string, kind: string): string =>
  `SELECT CONVERT(${kind}_NAME USING utf8mb4) AS name FROM information_schema.${table}`;
/** MySQL's own objects are harmless, and have names such as `session` and `version`. */
const notOfSys = (kind: string): string =>
  `WHERE ${kind}_SCHEMA <> ${literal('sys')} OR DEFINER <> ${literal('mysql.sys@localhost')}`;
/** ROUTINES leaves out a routine that a role may execute by name. */
const NAMES_SQL = select(['JSON_ARRAYAGG(name)'], {
  from: `(${namesIn('VIEWS', 'TABLE')} ${notOfSys('TABLE')}
    UNION ALL ${namesIn('ROUTINES', 'ROUTINE')} ${notOfSys('ROUTINE')}
    UNION ALL ${namesIn('ROLE_ROUTINE_GRANTS', 'ROUTINE')}) AS code`,
});
const PLAIN_VERB = /^(SELECT|SHOW|GET|SET|USE|BEGIN|START|COMMIT|ROLLBACK|KILL)$/;
const ABOUT_LAST_STATEMENT = /^\s*(SELECT\s+(FOUND_ROWS|ROW_COUNT)\(\)|SHOW\s+COUNT\(\*\))/i;

/**
 * Whether a statement has neither a call nor a table. Such a one needs no question, which would also clear the warnings
 * and counts that it may ask for, or use up a SET TRANSACTION.
 */
export const namesNoCode = (sql: Buffer, first: string): boolean =>
  PLAIN_VERB.test(first) && !/\(|FROM|(?<![a-z])TABLE/i.test(sql.toString('latin1').replace(ABOUT_LAST_STATEMENT, ''));

/** Serves one session. Its methods reject with ServerRefused or MYSQL_DOWN. */
export class UncheckedCode {
  readonly #placed: Placed;
  readonly #functions: HarmfulFunctions;
  readonly #clock: Clock;
  #counters: Counters | null = null;
  /** information_schema shows a transaction its snapshot, but the transaction can use a view that is newer. */
  #beforeTransaction: Counters | null = null;
  /** They last as long as the counters. `names` is null if the account can use none. */
  #visible: Readonly<{ role: string | null; names: RegExp | null }> | null = null;

  constructor(placed: Placed, functions: HarmfulFunctions, clock: Clock) {
    this.#placed = placed;
    this.#functions = functions;
    this.#clock = clock;
  }

  /** Returns recent counters. It has to be called before a transaction begins, too. */
  async count(): Promise<Counters> {
    const last = this.#counters;
    if (last !== null && isRecent(last, this.#clock.now()) && this.#seesAll(last)) return last;
    const { rows, ok } = await this.#placed.server.query(COUNTERS_SQL);
    this.#counters = countersOf(rows, this.#clock.now());
    this.#visible = null;
    if ((ok.status & SERVER_STATUS.IN_TRANS) === 0) this.#beforeTransaction = this.#counters;
    return this.#counters;
  }

  #seesAll(counters: Counters): boolean {
    return counters === this.#beforeTransaction || areSame(this.#beforeTransaction, counters);
  }

  /** Returns what the next statement must not name. `why` says why there is no list. */
  async harms(why: string): Promise<readonly Harm[]> {
    const { server, target } = this.#placed;
    const counters = await this.count();
    const confirmed = this.#functions.confirmedBy(target, counters);
    if (confirmed !== null) return confirmed;
    if (!this.#seesAll(counters)) {
      const what = `this statement in a transaction that may be older than a view or routine, because ${why}`;
      return [{ names: /^/, what }];
    }
    const role = await server.value('CURRENT_ROLE()');
    if (this.#visible === null || this.#visible.role !== role) {
      const list = (await server.query(NAMES_SQL)).rows[0]?.[0];
      this.#visible = { role, names: list ? patternOf(JSON.parse(list)) : null };
    }
    const { names } = this.#visible;
    return names === null ? [] : [{ names, what: `a statement that names a view or routine, because ${why}` }];
  }
}
