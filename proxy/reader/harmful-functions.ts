/**
 * Keeps readers from stored functions that hold KILL, XA COMMIT or XA ROLLBACK, which no setting of MySQL refuses. Any
 * name in a statement may be a view that calls one. So the port keeps a list of all names that lead to such a function.
 */

import { PhxError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { CALLERS_FUNCTION } from '../../mysql/stored-locks.ts';
import type { Backend } from '../routing/view.ts';
import type { AccountLookup } from '../split/accounts/account-lookup.ts';
import { literal } from '../split/connections/own-sql.ts';
import { ServerRefused } from '../split/connections/server-connection.ts';
import type { Procedures } from './procedures.ts';

/** A statement waits for a new list if the last one is older. From half this age on, one is read in the background. */
const AGE_MS_MAX = 1000;
/** `Uptime` has whole seconds, so two readings of one start can be this far apart. */
const SAME_START_MS = 3000;
const COUNTERS_SQL = `SHOW GLOBAL STATUS WHERE Variable_name IN ('Uptime', 'Com_create_function', 'Com_drop_function',
  'Com_create_procedure', 'Com_drop_procedure', 'Com_create_view', 'Com_drop_view', 'Com_rename_table', 'Com_drop_db')`;
const text = (column: string): string => `CONVERT(${column} USING utf8mb4) COLLATE utf8mb4_general_ci`;
/**
 * Readers wait while each candidate is read, so the server leaves out all functions that cannot lead to either word. It
 * follows calls only from procedures, because the callers of a harmful function are looked up afterwards.
 */
const CANDIDATES_SQL = `WITH RECURSIVE found (db, name, type) AS (
    SELECT ROUTINE_SCHEMA, ROUTINE_NAME, ROUTINE_TYPE FROM information_schema.ROUTINES
    WHERE REGEXP_LIKE(ROUTINE_DEFINITION, '(?<![a-z_])(KILL|XA)(?![a-z_])', 'i')
    UNION SELECT ROUTINE_SCHEMA, ROUTINE_NAME, ROUTINE_TYPE FROM found JOIN information_schema.ROUTINES
    ON found.type = 'PROCEDURE' AND LOCATE(${text('found.name')}, ${text('ROUTINE_DEFINITION')}) > 0)
  SELECT db, name FROM found WHERE type = 'FUNCTION' LIMIT 10000`;

/** `what` names the function and its harm. */
export type Harm = Readonly<{ names: RegExp; what: string }>;

type Known = {
  harms: readonly Harm[];
  /** The server's counts of the statements that can change the list, and when it has started. */
  counts: string;
  startedAt: number;
  readAt: number;
  reading: Promise<readonly Harm[]> | null;
};

export class HarmfulFunctions {
  readonly #accounts: AccountLookup;
  readonly #procedures: Procedures;
  readonly #clock: Clock;
  readonly #byNode = new Map<number, Known>();

  constructor(accounts: AccountLookup, procedures: Procedures, clock: Clock) {
    this.#accounts = accounts;
    this.#procedures = procedures;
    this.#clock = clock;
  }

  /** A server that cannot be asked keeps its last list, because reads must not depend on a second connection. */
  at(server: Backend, version: number): readonly Harm[] | Promise<readonly Harm[]> {
    const known = this.#byNode.getOrInsertComputed(server.node, nothingKnown);
    const now = this.#clock.now();
    if (now - known.readAt < AGE_MS_MAX / 2) return known.harms;
    known.reading ??= this.#update(known, server, version)
      .catch((error: unknown) => {
        if (!(error instanceof ServerRefused || error instanceof PhxError)) throw error;
      })
      .then(() => known.harms)
      .finally(() => Object.assign(known, { readAt: this.#clock.now(), reading: null }));
    return now - known.readAt < AGE_MS_MAX ? known.harms : known.reading;
  }

  async #update(known: Known, server: Backend, version: number): Promise<void> {
    const rows = await this.#accounts.watch(server, COUNTERS_SQL);
    if (rows === null) return;
    const { Uptime: uptime, ...counters } = Object.fromEntries(rows);
    const [counts, startedAt] = [JSON.stringify(counters), this.#clock.now() - Number(uptime) * 1000];
    if (counts === known.counts && Math.abs(startedAt - known.startedAt) < SAME_START_MS) return;
    const candidates = await this.#accounts.query(server, CANDIDATES_SQL, 'slow');
    if (candidates === null) return;
    const harms: Harm[] = [];
    for (const [schema, name] of candidates.map((row) => row.map(String) as [string, string])) {
      const what = await this.#procedures.refusalOfFunction(server, version, schema, name);
      if (what === null) continue;
      // A cluster gets this function from its first master of this release.
      const callers = await this.#accounts.query(server, `SELECT mysql.${CALLERS_FUNCTION}(${literal(name)})`, 'slow');
      const names: string[] = JSON.parse(callers?.[0]?.[0] ?? '[]');
      harms.push({
        names: patternOf([name, ...names]),
        what: `a statement that can reach the function ${name}, because that leads to ${what}`,
      });
    }
    Object.assign(known, { harms, counts, startedAt });
  }
}

const nothingKnown = (): Known => ({
  harms: [],
  counts: '',
  startedAt: 0,
  readAt: Number.NEGATIVE_INFINITY,
  reading: null,
});

/** It is applied to the bytes of a text in any character set. A name in single quotes is only a string. */
function patternOf(names: readonly string[]): RegExp {
  const spelled = names.map((name) =>
    name
      .split(/[^\0-\x7f]+|[`"]/)
      .map((part) => RegExp.escape(part))
      .join('(?:[^\\0-\\x7f].?|[`"])+'),
  );
  return new RegExp(`(?<![a-z_$])(?:${spelled.join('|')})(?![\\w$'])`, 'i');
}
