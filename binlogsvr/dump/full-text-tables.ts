// Keeps transactions on tables with a FULLTEXT index out of batches.

import { runTask } from '../../base/background.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { ruleHolds } from '../../base/rules.ts';
import { EVENT_TYPE, isGtidEvent, parseGtidEvent } from '../../mysql/binlog/binlog-event.ts';
import { ddlIn } from '../../mysql/binlog/ddl-event.ts';
import { typeOfEvent } from '../../mysql/binlog/row-transaction.ts';
import { qualifiedName, qualifiedNameOf } from '../../mysql/binlog/rows-event.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';

/** Runs a query on the mysqld that applies the stream, and returns the values of each row. */
export type AskApplier = (sql: string) => Promise<readonly (readonly unknown[])[]>;

const FULL_TEXT_SQL = `SELECT DISTINCT TABLE_SCHEMA, TABLE_NAME FROM information_schema.STATISTICS
  WHERE INDEX_TYPE = 'FULLTEXT'`;
const CASCADES_SQL = `SELECT CONSTRAINT_SCHEMA, TABLE_NAME, UNIQUE_CONSTRAINT_SCHEMA, REFERENCED_TABLE_NAME
  FROM information_schema.REFERENTIAL_CONSTRAINTS
  WHERE UPDATE_RULE IN ('CASCADE', 'SET NULL') OR DELETE_RULE IN ('CASCADE', 'SET NULL')`;

/** While the list is not known, mysqld is asked at most this often. */
const ASK_EVERY_MS = 200;

/**
 * InnoDB adds a row to a FULLTEXT index when its transaction commits, and looks the row up again for that. It misses a
 * row whose primary key a later member of a batch has changed, and some sequences of changes crash it. So no transaction
 * joins a batch if it changes such a table, or one from which a cascade leads to such a table.
 *
 * The binlog does not name a table's indexes, so this asks the applier's mysqld. The stream is ahead of that mysqld.
 * After a DDL that may add to the list, nothing is batched until mysqld has executed that DDL and was asked again.
 */
export class FullTextTables {
  readonly #ask: AskApplier;
  readonly #clock: Clock;
  readonly #log: Logger;
  /** In lower case, because a table map may spell a name differently. It is null while it is not known. */
  #tables: ReadonlySet<string> | null = null;
  /** What mysqld must have executed for its answer to hold for the rest of the stream. */
  #needed: GtidSet;
  #askNotBefore = Number.NEGATIVE_INFINITY;
  #head: Buffer | null = null;

  /** `before` is what precedes the stream. */
  constructor(before: GtidSet, ask: AskApplier, clock: Clock, log: Logger) {
    this.#needed = before;
    this.#ask = ask;
    this.#clock = clock;
    this.#log = log;
  }

  get isDue(): boolean {
    return this.#tables === null && this.#clock.now() >= this.#askNotBefore;
  }

  /** Takes each piece of the stream, and returns whether it may join a batch. */
  allowsBatch(piece: readonly Buffer[]): boolean {
    let allows = true;
    for (const event of piece) {
      const type = typeOfEvent(event) ?? 0;
      if (isGtidEvent(type)) this.#head = event;
      else if (type === EVENT_TYPE.TABLE_MAP) allows &&= this.#isPlain(event);
      else this.#note(ddlIn(event));
    }
    return allows || !ruleHolds('full-text-is-not-batched');
  }

  /** Asks mysqld for the list if that is due. It never fails: batches then wait for the next attempt. */
  async learn(): Promise<void> {
    if (!this.isDue) return;
    this.#askNotBefore = Number.POSITIVE_INFINITY;
    const needed = this.#needed;
    await runTask({ clock: this.#clock, log: this.#log }, 'full_text_tables', async () => {
      const [[executed] = []] = await this.#ask('SELECT @@GLOBAL.gtid_executed');
      if (!needed.isSubsetOf(GtidSet.parse(String(executed)))) return;
      const tables = await this.#read();
      if (needed === this.#needed) this.#tables = tables;
    });
    this.#askNotBefore = this.#clock.now() + ASK_EVERY_MS;
  }

  #isPlain(map: Buffer): boolean {
    if (this.#tables !== null) return this.#tables.size === 0 || !this.#tables.has(qualifiedNameOf(map).toLowerCase());
    void this.learn();
    return false;
  }

  /** A table can also get such an index by a copy or another name, and a cascade to one by a foreign key. */
  #note(ddl: string | null): void {
    if (ddl === null || this.#head === null) return;
    if (!(this.#tables?.size === 0 ? /FULLTEXT/i : /FULLTEXT|LIKE|RENAME|REFERENCES/i).test(ddl)) return;
    const { gtid } = parseGtidEvent(this.#head);
    if (gtid !== null) this.#needed = this.#needed.add(gtid);
    this.#tables = null;
  }

  async #read(): Promise<ReadonlySet<string>> {
    const nameOf = ([schema, table]: readonly unknown[]): string =>
      qualifiedName(String(schema), String(table)).toLowerCase();
    const tables = new Set((await this.#ask(FULL_TEXT_SQL)).map(nameOf));
    const parents = Map.groupBy(tables.size === 0 ? [] : await this.#ask(CASCADES_SQL), nameOf);
    for (const table of tables) for (const key of parents.get(table) ?? []) tables.add(nameOf(key.slice(2)));
    return tables;
  }
}
