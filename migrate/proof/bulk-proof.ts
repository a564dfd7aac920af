/** Compares the engines and definitions of thousands of tables on two running sides, and the rows of the risky ones. */
import { type Subject, subjectText } from '../../base/check/check-state.ts';
import { systemClock as clock } from '../../base/system/system-clock.ts';
import { countOf } from '../../base/text/wording.ts';
import { subjectIn, USER_TABLES } from '../../compare/dictionary.ts';
import { riskyTablesAt, withChildren } from '../../compare/risky-tables.ts';
import { fullName, signatureOf } from '../../compare/table.ts';
import type { Fault } from '../../mysqld/datadir/adoption.ts';
import { isPassing, lastingDifferences, readBoth, type Unequal, unequalEntries } from './lasting-differences.ts';
import { hasPassed } from './proof.ts';
import { onBoth, type ProofReader } from './proof-reader.ts';
import { proveRunning } from './standby-proof.ts';
import type { StandbySnapshots } from './standby-snapshots.ts';

const TABLES_AT_ONCE = 200;
/** Tables with fewer rows are hashed together, in one round trip. */
const SMALL_ROWS = 500;
/** The time of the last comparison comes from a command, whose host may have had another clock. */
const CLOCK_SLACK_MS = 60_000;
/** CREATE_TIME has whole seconds, so a second ALTER of a newer table than this may not change it. */
const NEW_MS = 2_000;
/** One table that cannot be read can cost half a minute, and a few differences are enough for a refusal. */
const FAULTS_MAX = 5;
const SAY_EVERY_MS = 5_000;

/** Every ALTER TABLE renews CREATE_TIME. */
const LIST_SQL = `SELECT TABLE_SCHEMA AS s, TABLE_NAME AS t, ENGINE AS engine, CREATE_TIME AS created,
  TIMESTAMPDIFF(SECOND, CREATE_TIME, NOW()) AS age FROM ${USER_TABLES}`;

type Listed = Subject & Readonly<{ engine: string; created: string; ageMs: number }>;
type Listing = ReadonlyMap<string, Listed>;

export class BulkProof {
  /** How many definitions were compared, and of how many tables the rows. */
  readonly counts = { definitions: 0, contents: 0 };
  readonly #snapshots: StandbySnapshots;
  readonly #comparedAt: number;
  readonly #say: (line: string) => void;
  /** The origin's tables before the last run, or null before the first. */
  #before: Listing | null = null;

  /** The rows of a table that was created or altered after the time `comparedAt` are compared too. */
  constructor(snapshots: StandbySnapshots, comparedAt: number, say: (line: string) => void) {
    this.#snapshots = snapshots;
    this.#comparedAt = comparedAt;
    this.#say = say;
  }

  /** A later run compares only the tables that DDL has changed since the one before. */
  async run(withRows: boolean): Promise<readonly Fault[]> {
    const snapshots = this.#snapshots;
    const listings: Listing[] = [];
    const unequal = await lastingDifferences(async () => {
      const both = await readBoth(snapshots, listAt);
      listings.push(both[0]);
      const tables = unequalEntries(both, (origin, copy) => keepsRowsAlike(origin.engine, copy.engine));
      return new Map(
        [...tables].map(([name, { origin, copy }]) => [name, { origin: origin?.engine, copy: copy?.engine }]),
      );
    });
    // Reading a MEMORY table after a restart would make its server log a TRUNCATE.
    if (unequal.size > 0) return [...unequal].map(([name, engines]) => this.#engineFault(name, engines));
    const [listing = new Map<string, Listed>()] = listings;
    const before = this.#before;
    this.#before = listing;
    const sinceMs = clock.wall() - this.#comparedAt + CLOCK_SLACK_MS;
    const isAltered = (table: Listed): boolean => {
      const then = before?.get(fullName(table));
      return before === null ? table.ageMs <= sinceMs : then?.created !== table.created || then.ageMs <= NEW_MS;
    };
    const altered = [...listing.values()].filter(isAltered).map(subjectText);
    const named = await readBoth(snapshots, async (reader) =>
      withChildren(reader, [...altered, ...(before === null ? await riskyTablesAt(reader) : [])]),
    );
    const { risky = [], others = [] } = Object.groupBy(listing.values(), (table) =>
      named.some((names) => names.has(subjectText(table))) ? 'risky' : 'others',
    );
    if (before === null) Object.assign(this.counts, { definitions: listing.size, contents: risky.length });
    const faults = before === null ? await this.#compare(others, false) : [];
    return [...faults, ...(await this.#compare(risky, withRows && faults.length === 0))];
  }

  async #compare(tables: readonly Subject[], withRows: boolean): Promise<readonly Fault[]> {
    const faults: Fault[] = [];
    let saidAt = clock.now();
    for (let at = 0; at < tables.length; at += TABLES_AT_ONCE) {
      for (const table of await this.#unproved(tables.slice(at, at + TABLES_AT_ONCE), withRows)) {
        if (clock.now() - saidAt >= SAY_EVERY_MS) {
          this.#say(`comparing ${subjectText(table)}, one of ${countOf(tables.length, 'table')}`);
          saidAt = clock.now();
        }
        const proof = await proveRunning(this.#snapshots, table, { load: 100, withoutRows: !withRows });
        if (hasPassed(proof)) continue;
        const [name, [difference], [why]] = [fullName(table), proof.differences, Object.values(proof.skipped)];
        if (difference === undefined) return [...faults, this.#skipFault(name, why ?? '')];
        const what = `the table ${name} differs on ${this.#snapshots.sides.copy.name}: ${difference.what}`;
        if (faults.push({ what, todo: this.#rebuild }) === FAULTS_MAX) return faults;
      }
    }
    return faults;
  }

  /** Reads the tables together, and returns those that need a closer look: they are large, busy or different. */
  async #unproved(tables: readonly Subject[], withRows: boolean): Promise<readonly Subject[]> {
    const { readers } = await this.#snapshots.take(null);
    try {
      const [origin, copy] = await onBoth(readers, (reader) => summariesAt(reader, tables, withRows));
      return tables.filter((_, i) => origin[i] === null || origin[i] !== copy[i]);
    } catch (error) {
      if (!isPassing(error)) throw error;
      await this.#snapshots.leave();
      if (tables.length === 1) return tables;
      const half = Math.ceil(tables.length / 2);
      const first = await this.#unproved(tables.slice(0, half), withRows);
      return [...first, ...(await this.#unproved(tables.slice(half), withRows))];
    }
  }

  /** These statements leave both sides with the same table, whatever the copy had. */
  get #rebuild(): string {
    const { origin } = this.#snapshots.sides;
    return `make it anew on ${origin.name} (docs/MIGRATE.md#mend-a-table), or replace the copy`;
  }

  #engineFault(name: string, engines: Unequal<string>): Fault {
    const { origin, copy } = this.#snapshots.sides;
    if (engines.origin === undefined) {
      const todo = `run DROP TABLE IF EXISTS ${name} on ${origin.name}`;
      return { what: `the table ${name} exists only on ${copy.name}`, todo };
    }
    const what =
      engines.copy === undefined
        ? `is missing on ${copy.name}`
        : `has the engine ${engines.origin} on ${origin.name}, but ${engines.copy} on ${copy.name}`;
    return { what: `the table ${name} ${what}`, todo: this.#rebuild };
  }

  #skipFault(name: string, why: string): Fault {
    const todo = 'pause its writes and its DDL, or wait for a quieter time, and run the command again';
    return { what: `the table ${name} could not be compared: ${why}`, todo };
  }
}

/** MyISAM keeps its rows through a restart, unlike MEMORY, BLACKHOLE and the engines that keep them elsewhere. */
const keepsRowsAlike = (a: string, b: string): boolean =>
  a === b || [a, b].every((engine) => engine === 'InnoDB' || engine === 'MyISAM');

async function listAt(reader: ProofReader): Promise<Listing> {
  const tables = (await reader.ask(LIST_SQL)).map((row) => ({
    ...subjectIn(row),
    engine: String(row['engine']),
    created: String(row['created']),
    ageMs: Number(row['age'] ?? 0) * 1000,
  }));
  return new Map(tables.map((table) => [fullName(table), table]));
}

/** Returns a text for each table that is equal on two sides only if the tables are, or null if one text cannot tell. */
async function summariesAt(
  reader: ProofReader,
  tables: readonly Subject[],
  withRows: boolean,
): Promise<readonly (string | null)[]> {
  await reader.describeAhead(tables);
  if (withRows) await reader.readAhead(SMALL_ROWS);
  const summaryOf = async (subject: Subject): Promise<string | null> => {
    const table = await reader.table(subject);
    if (table === null) return null;
    const { parts, hasDependentIndex } = await reader.quickParts(subject);
    const definition = JSON.stringify([signatureOf(table), ...parts]);
    if (!withRows) return definition;
    if (hasDependentIndex || !reader.hasReadAhead(table)) return null;
    return definition + (await reader.checksum(table, { after: null, upTo: null })).text;
  };
  const summaries: (string | null)[] = [];
  for (const subject of tables) summaries.push(await summaryOf(subject));
  return summaries;
}
