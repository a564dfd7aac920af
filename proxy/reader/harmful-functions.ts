/**
 * Keeps readers from stored functions that hold KILL, XA COMMIT or XA ROLLBACK, which no setting of MySQL refuses. Any
 * name in a statement may be a view that calls one. So the port keeps a list of all names that lead to such a function.
 */

import { INTERNAL_ACCOUNTS } from '../../base/accounts.ts';
import { runTask } from '../../base/background.ts';
import { reasonOf } from '../../base/errors.ts';
import { CALLERS_FUNCTION } from '../../mysql/stored-locks.ts';
import type { Backend } from '../routing/view.ts';
import { literal } from '../split/connections/own-sql.ts';
import type { OwnAnswer } from '../split/connections/server-connection.ts';
import type { SplitHost } from '../split/host.ts';
import type { Procedures } from './procedures.ts';

type Host = Pick<SplitHost, 'accounts' | 'clock' | 'log'>;
type Rows = OwnAnswer['rows'];

/** A statement waits for a new list if the last one is older. From half this age on, one is read in the background. */
const AGE_MS_MAX = 1000;
/** `Uptime` has whole seconds, so two readings of one start can be this far apart. */
const SAME_START_MS = 3000;
/** A GRANT counts because an upgrade gives the port's account the right to read the definitions. */
export const COUNTERS_SQL = `SHOW GLOBAL STATUS WHERE Variable_name IN ('Uptime', 'Com_create_function', 'Com_drop_function',
  'Com_create_procedure', 'Com_drop_procedure', 'Com_create_view', 'Com_drop_view', 'Com_rename_table', 'Com_drop_db',
  'Com_grant')`;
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

/** The server's counts of the statements that can change the list, and when it has started. */
export type Counters = Readonly<{ counts: string; startedAt: number; readAt: number }>;

/** A text says why the port has no list that it can rely on. */
export type Listing = readonly Harm[] | string;

type Known = {
  harms: readonly Harm[];
  /** The last ones that have shown the list to be right. */
  counters: Counters | null;
  triedAt: number;
  failure: string | null;
  reading: Promise<Listing> | null;
};

export class HarmfulFunctions {
  readonly #host: Host;
  readonly #procedures: Procedures;
  readonly #byNode = new Map<number, Known>();

  constructor(host: Host, procedures: Procedures) {
    this.#host = host;
    this.#procedures = procedures;
  }

  at(server: Backend, version: number): Listing | Promise<Listing> {
    const { clock } = this.#host;
    const known = this.#byNode.getOrInsertComputed(server.node, nothingKnown);
    const ageMs = clock.now() - known.triedAt;
    if (ageMs < AGE_MS_MAX / 2) return this.#listing(known);
    const task = { name: 'function_list', part: String(server.node) };
    known.reading ??= runTask(this.#host, task, () => this.#update(known, server, version)).then((failure) => {
      Object.assign(known, { failure, triedAt: clock.now(), reading: null });
      return this.#listing(known);
    });
    return ageMs < AGE_MS_MAX ? this.#listing(known) : known.reading;
  }

  /** Returns the last list if counters from another connection show that it is still right. All readers then get it. */
  confirmedBy(server: Backend, counters: Counters): readonly Harm[] | null {
    const known = this.#byNode.get(server.node);
    if (known === undefined || !areSame(known.counters, counters)) return null;
    known.counters = counters;
    return known.harms;
  }

  #listing({ harms, counters, failure }: Known): Listing {
    return failure === null || isRecent(counters, this.#host.clock.now()) ? harms : failure;
  }

  async #update(known: Known, server: Backend, version: number): Promise<void> {
    const { accounts, clock } = this.#host;
    try {
      const counters = countersOf(allowed(await accounts.watch(server, COUNTERS_SQL)), clock.now());
      if (this.confirmedBy(server, counters) === null)
        Object.assign(known, { harms: await this.#read(server, version), counters });
    } catch (cause) {
      throw new Error(`the stored functions of node ${server.node} cannot be checked: ${reasonOf(cause)}`, { cause });
    }
  }

  async #read(server: Backend, version: number): Promise<readonly Harm[]> {
    const ask = async (sql: string): Promise<Rows> => allowed(await this.#host.accounts.query(server, sql, 'slow'));
    const harms: Harm[] = [];
    for (const [schema, name] of (await ask(CANDIDATES_SQL)).map((row) => row.map(String) as [string, string])) {
      const { refusal } = allowed(await this.#procedures.judgeFunction(server, version, schema, name));
      if (refusal === null) continue;
      const callers = await ask(`SELECT mysql.${CALLERS_FUNCTION}(${literal(name)})`);
      harms.push({
        names: patternOf(JSON.parse(allowed(callers[0]?.[0] ?? null))),
        what: `a statement that can reach the function ${name}, because that leads to ${refusal}`,
      });
    }
    return harms;
  }
}

const nothingKnown = (): Known => ({
  harms: [],
  counters: null,
  triedAt: Number.NEGATIVE_INFINITY,
  failure: null,
  reading: null,
});

function allowed<T>(answer: T | null): T {
  if (answer === null) throw new Error(`MySQL refuses the login or a query of ${INTERNAL_ACCOUNTS.proxy}`);
  return answer;
}

/** An answer that a session's settings have cut short or garbled has no `Uptime`, so it is the same as no other. */
export function countersOf(rows: Rows, readAt: number): Counters {
  const { Uptime: uptime, ...counts } = Object.fromEntries(rows);
  return { counts: JSON.stringify(counts), startedAt: readAt - Number(uptime) * 1000, readAt };
}

export const areSame = (before: Counters | null, now: Counters): boolean =>
  before?.counts === now.counts && Math.abs(before.startedAt - now.startedAt) < SAME_START_MS;

export const isRecent = (counters: Counters | null, now: number): boolean =>
  counters !== null && now - counters.readAt < AGE_MS_MAX;

/** It is applied to the bytes of a text in any character set. A name in single quotes is only a string. */
export function patternOf(names: readonly string[]): RegExp {
  const spelled = names.map((name) =>
    name
      .split(/[^\0-\x7f]+|[`"]/)
      .map((part) => RegExp.escape(part))
      .join('(?:[^\\0-\\x7f].?|[`"])+'),
  );
  return new RegExp(`(?<![a-z_$])(?:${spelled.join('|')})(?![\\w$'])`, 'i');
}
