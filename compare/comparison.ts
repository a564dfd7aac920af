/** The engine of `phxsql verify` and of the background check. It compares one table, or one kind of stored object. */

import { ASPECTS, type Aspect, type Groups, groupOf, type Skipped, type Subject } from '../base/check/check-state.ts';
import type { Clock } from '../base/ports.ts';
import { GtidSet } from '../mysql/gtid/gtid-set.ts';
import { quotedName } from '../mysql/sql/quoted-name.ts';
import { ChunkSize } from './chunk-size.ts';
import { groupsOf, rowDifference } from './compare.ts';
import { compareLookups, computedIndexes } from './computed-indexes.ts';
import { type Definition, differingParts } from './definition.ts';
import {
  countSql,
  existsSql,
  type FulltextIndex,
  matchesSql,
  SEARCH_LIMITS,
  SEARCHED_ROWS_MAX,
  STOPWORDS,
  sampleSql,
  wordsOf,
} from './fulltext.ts';
import { exactParts, isInexact } from './inexact-columns.ts';
import { ER_PACKET_OVERFLOWED, type NodeReader, Obstacle, workMeter } from './node-reader.ts';
import { Readability } from './readability.ts';
import type { Snapshot } from './snapshot.ts';
import { fullName, isKeyOf, type KeyRange, type KeyValue, keyText, signatureOf, type Table } from './table.ts';

/** A FULLTEXT index is given up for this time if its table was written during so many searches. */
const BUSY_SEARCHES_MAX = 3;
const SAMPLED_ROWS_MAX = 50_000;
/** These errors mean that no master has created mysql.phxsql_describe yet, or granted it. */
const NO_PROCEDURE: ReadonlySet<number> = new Set([1305, 1370]);

/** A difference that two snapshots have shown. Nodes with the same one of `values` have the same data. */
export type Mismatch = Readonly<{
  aspect: Aspect;
  /** See Finding. */
  isExact?: boolean;
  values: ReadonlyMap<number, string>;
  /** Says how the node `wrong` differs from the node `right`, without any of the users' data. */
  what: (right: number, wrong: number) => string;
  /** Finds the first and the last key that differ. It reads rows, so the snapshot must still be open. */
  keys?: (right: number, wrong: number) => Promise<Readonly<{ what: string; from: string | null; to: string | null }>>;
}>;

/** After a step with `needsSnapshot`, the caller must close the snapshot, and open the next one with `pinned`. */
export type Step = Readonly<{ rows?: number; mismatch?: Mismatch; needsSnapshot?: true }>;

export type Chunk = Readonly<{ table: Table; range: KeyRange }>;

export type ComparisonOptions = Readonly<{
  clock: Clock;
  /** The key after which an interrupted comparison goes on. */
  after?: KeyValue | null;
  /** Whether every chunk that differs is reported, or only one that tells more nodes apart. */
  everyChunk: boolean;
  /** The subject is skipped after so many obstacles in a row. */
  obstaclesMax: number;
  /** A table without a usable key is skipped if it is larger. */
  keylessBytesMax?: number;
  /** Whether virtual columns are compared too, which a copy may compute differently. */
  withVirtual?: boolean;
  /** The caller looks into all indexes on expressions itself. */
  withoutLookups?: boolean;
  /** Columns are compared only as MySQL prints them, because a dump has no more (inexact-columns.ts). */
  onlyAsShown?: boolean;
}>;

const AGAIN: Step = { needsSnapshot: true };
/** The definitions look equal, but the exact values of some column differ. */
const EXACT_VALUES = 'exact values';

/**
 * Compares a table in steps: its definition, its rows in chunks in key order, and the indexes that can differ
 * although the rows are equal. Those are FULLTEXT indexes, after which that aspect is named, and indexes on expressions
 * that depend on a session's settings. Each step may have another snapshot.
 * What differs is read again at the next snapshot, and counts only if it differs there too.
 */
export class Comparison {
  readonly subject: Subject;
  rows = 0;
  /** The chunk of the last step that has compared rows. */
  lastChunk: Chunk | null = null;
  /** Why some or all of the subject was not compared. */
  skipped: Omit<Skipped, 'table'> | null = null;
  /** Why its indexes were not searched although its rows are equal, or null. */
  unsearched: string | null = null;
  /** The nodes whose definitions and indexes were not compared, because they run another series than the master. */
  readonly otherSeries = new Set<number>();
  /** No node has the table. */
  isAbsent = false;
  /** The size of a table without a key that was too large to be read, or 0. */
  tooLargeBytes = 0;
  /** For each aspect that was compared completely: the nodes that took part throughout, grouped by their data. */
  readonly outcome = new Map<Aspect, Groups>();
  readonly readability: Readability;
  readonly #options: ComparisonOptions;
  #after: KeyValue | null;
  #stage: Aspect | 'done' = 'definition';
  #shape: Readonly<{ snapshot: Snapshot; table: Table }> | null = null;
  /** What differed at the last snapshot. */
  #suspect: Readonly<{ stage: string; range?: KeyRange }> | null = null;
  #rowGroups: Groups | null = null;
  #isWhole: boolean;
  /** An index on an expression is given by its name. */
  #indexes: readonly (FulltextIndex | string)[] = [];
  readonly #size = new ChunkSize();
  #omitsJson = false;
  #onlyAsShown: boolean;
  #keylessBytes = 0;
  #obstacles = 0;
  #busySearches = 0;

  constructor(subject: Subject, options: ComparisonOptions) {
    this.subject = subject;
    this.readability = new Readability(subject);
    this.#options = options;
    this.#after = options.after ?? null;
    this.#isWhole = this.#after === null;
    this.#onlyAsShown = options.onlyAsShown ?? false;
  }

  /** The key up to which the rows have been compared in full, or null if there is none to resume from. */
  get after(): KeyValue | null {
    return this.#omitsJson ? null : this.#after;
  }

  get isDone(): boolean {
    return this.#stage === 'done';
  }

  /** The table that the next snapshot has to lock, so that no DDL can pass for a difference in what is read from it. */
  get pinned(): Subject | null {
    const wasRead = this.#suspect?.range !== undefined || this.#suspect?.stage === EXACT_VALUES;
    return wasRead && this.readability.skipped === null ? this.subject : null;
  }

  /** The table was altered, so its definition is compared again before the rows go on. */
  redefined(): void {
    this.#stage = 'definition';
    this.#suspect = null;
  }

  /** @throws PhxError if a session is lost; the step can be repeated */
  async step(snapshot: Snapshot): Promise<Step> {
    try {
      return await (this.subject.schema === '' ? this.#objects(snapshot) : this.#whereReadable(snapshot));
    } catch (error) {
      if (!(error instanceof Obstacle)) throw error;
      this.hindered(error);
      return AGAIN;
    }
  }

  /** A table that some node cannot read counts as skipped, whatever the other nodes have read. */
  async #whereReadable(snapshot: Snapshot): Promise<Step> {
    const step = await this.readability.attempt(snapshot, (each) => this.#table(each), this.#stage !== 'fulltext');
    const { skipped } = this.readability;
    if (typeof step !== 'string' && skipped === null) return step;
    if (step === 'decided') this.#stage = 'done';
    if (skipped !== null) this.outcome.clear();
    if (this.isDone) this.skipped ??= skipped;
    // A statement that has failed keeps its lock on the table until the snapshot is closed.
    return typeof step === 'string' || step.needsSnapshot ? AGAIN : {};
  }

  /** Takes an obstacle of a step, or of the snapshot that was to lock `pinned`. */
  hindered({ kind, errno, message }: Obstacle): void {
    this.#suspect = null;
    this.#obstacles += 1;
    if (this.subject.schema === '' && NO_PROCEDURE.has(errno)) {
      this.#skip('the first master of this version creates the procedure that reads them', false);
    } else if (this.#stage === 'fulltext') {
      if (kind === 'slow' || this.#obstacles > this.#options.obstaclesMax) this.#stopSearching(message);
    } else if (errno === ER_PACKET_OVERFLOWED) this.#overflowed(message);
    else if (kind === 'slow' && this.#shape?.table.key.length === 0) this.#skipAsTooLarge();
    else if (this.#obstacles > this.#options.obstaclesMax) this.#skip(message, kind === 'slow' || kind === 'refused');
    else if (kind === 'slow') this.#size.timedOut();
    if (this.isDone) this.skipped ??= this.readability.skipped;
  }

  /** In a row, only a JSON document can be too large to be hashed. The other columns are still compared. */
  #overflowed(why: string): void {
    if (this.#stage !== 'rows' || this.#omitsJson) this.#stage = 'done';
    this.skipped = { why, lasting: true };
    this.#omitsJson = true;
  }

  #skip(why: string, lasting: boolean): Step {
    this.skipped = { why, lasting };
    this.#stage = 'done';
    return {};
  }

  #stopSearching(why: string): void {
    this.unsearched = why;
    this.#stage = 'done';
  }

  /** MySQL series print definitions differently, so during an upgrade only the master's series is compared in those. */
  #ofSameSeries([master, ...replicas]: Snapshot['readers']): Snapshot['readers'] {
    for (const { node, series } of replicas) if (series !== master.series) this.otherSeries.add(node);
    return [master, ...replicas.filter(({ series }) => series === master.series)];
  }

  #skipAsTooLarge(): Step {
    this.tooLargeBytes = this.#keylessBytes;
    return this.#skip('it has no usable primary key, and is too large to be read in one snapshot', true);
  }

  /** Returns true if the same stage differed at the last snapshot too. */
  #isConfirmed(stage: string, range?: KeyRange): boolean {
    const isConfirmed = this.#suspect?.stage === stage;
    this.#suspect = isConfirmed ? null : { stage, ...(range === undefined ? {} : { range }) };
    return isConfirmed;
  }

  async #objects({ readers }: Snapshot): Promise<Step> {
    const objects = await onAll(this.#ofSameSeries(readers), (reader) => reader.objects(this.subject.name));
    return this.#judgeParts(objects, '', 'done');
  }

  #judgeParts(
    parts: ReadonlyMap<number, Definition>,
    prefix: string,
    next: Aspect | 'done',
    stage = 'definition',
  ): Step {
    const values = textsOf(parts, partsText);
    const groups = groupsOf(values);
    if (groups.length > 1 && !this.#isConfirmed(stage)) return AGAIN;
    this.#suspect = null;
    this.#stage = next;
    this.outcome.set('definition', groups);
    if (groups.length === 1) return {};
    const what = (right: number, wrong: number): string =>
      `${prefix}${differingParts(parts.get(right) as Definition, parts.get(wrong) as Definition)}`;
    return { mismatch: { aspect: 'definition', values, what } };
  }

  async #table(snapshot: Snapshot): Promise<Step> {
    const { readers } = snapshot;
    if (this.#shape?.snapshot !== snapshot) {
      const tables = await onAll(readers, (reader) => reader.table(this.subject));
      const values = textsOf(tables, (table) => (table === null ? '' : signatureOf(table)));
      const table = tables.get(readers[0].node) ?? null;
      if (table === null || groupsOf(values).length > 1) return this.#withoutCommonShape(snapshot, values);
      const before = this.#shape?.table ?? table;
      if (signatureOf(before) !== signatureOf(table)) {
        this.#suspect = null;
        this.#isWhole = this.#after === null;
        this.#stage = 'definition';
      }
      const hasSameKey = JSON.stringify(before.key) === JSON.stringify(table.key);
      if (this.#after !== null && !(hasSameKey && isKeyOf(table, this.#after))) this.#after = null;
      this.#shape = { snapshot, table };
    }
    const { table } = this.#shape;
    const hashed = this.#options.withVirtual ? asStored(table) : table;
    if (this.#stage === 'rows') return this.#chunk(snapshot, this.#omitsJson ? withoutJson(hashed) : hashed);
    if (this.#stage === 'fulltext') return this.#fulltext(snapshot, table);
    return this.#definition(this.#ofSameSeries(readers), table);
  }

  async #definition(readers: Snapshot['readers'], table: Table): Promise<Step> {
    const definitions = await onAll(readers, (reader) => reader.definition(table));
    const { fulltext = [], dependent = [], columns = [] } = definitions.get(readers[0].node) ?? {};
    this.#indexes = this.#options.withoutLookups ? fulltext : [...fulltext, ...dependent];
    const parts = new Map([...definitions].map(([node, { parts }]) => [node, parts]));
    const prefix = 'its definition differs: ';
    const inexact = this.#onlyAsShown ? [] : columns.filter(isInexact);
    if (inexact.length === 0 || groupsOf(textsOf(parts, partsText)).length > 1)
      return this.#judgeParts(parts, prefix, 'rows');
    try {
      const exact = await onAll(readers, (reader) => exactParts(reader, table, inexact));
      return this.#judgeParts(exact, prefix, 'rows', EXACT_VALUES);
    } catch (error) {
      if (!(error instanceof Obstacle && error.kind === 'refused')) throw error;
      // A setting can forbid these statements, so only the rows tell whether a node can read the table.
      this.#onlyAsShown = true;
      return AGAIN;
    }
  }

  /** The table was dropped, or some node lacks it or has other columns, so that its rows cannot be compared. */
  async #withoutCommonShape({ readers }: Snapshot, values: ReadonlyMap<number, string>): Promise<Step> {
    const groups = groupsOf(values);
    if (groups.length > 1 && !this.#isConfirmed('shape')) return AGAIN;
    await Promise.all(readers.map((reader) => reader.requireAccess()));
    this.#stage = 'done';
    for (const aspect of groups.length === 1 ? ASPECTS : ['definition' as const]) this.outcome.set(aspect, groups);
    this.isAbsent = groups.length === 1;
    if (this.isAbsent) return {};
    const what = (right: number, wrong: number): string => {
      if (values.get(wrong) === '') return 'it has no such table';
      return values.get(right) === '' ? 'only it has such a table' : 'its columns are others';
    };
    return { mismatch: { aspect: 'definition', values, what } };
  }

  async #chunk({ readers }: Snapshot, table: Table): Promise<Step> {
    const { everyChunk, keylessBytesMax } = this.#options;
    const [master] = readers;
    const hasKey = table.key.length > 0;
    if (!hasKey && keylessBytesMax !== undefined) {
      this.#keylessBytes = (await master.present(table)).bytes;
      if (this.#keylessBytes > keylessBytesMax) return this.#skipAsTooLarge();
    }
    const workMs = workMeter(readers);
    const after = this.#after;
    const size = this.#size.next(Math.max(...readers.map(({ roundTripMs }) => roundTripMs)), table.partitions ?? 1);
    const range = this.#suspect?.range ?? {
      after,
      upTo: hasKey ? await master.bound(table, after, size) : null,
    };
    const sums = await onAll(readers, (reader) => reader.checksum(table, range));
    const values = textsOf(sums, ({ text }) => text);
    const known = this.#rowGroups ?? [[...values.keys()]];
    const separatesMore = known.some((group) => new Set(group.flatMap((node) => values.get(node) ?? [])).size > 1);
    const isNew = readers.some(({ node }) => groupOf(known, node) === undefined);
    const isReported = groupsOf(values).length > 1 && (everyChunk || separatesMore || isNew);
    if (isReported && !this.#isConfirmed('rows', range)) return AGAIN;
    this.#suspect = null;
    this.#obstacles = 0;
    this.#rowGroups = known.flatMap((group) => groupsOf(new Map([...values].filter(([node]) => group.includes(node)))));
    this.#size.took(workMs());
    const rows = sums.get(master.node)?.rows ?? 0;
    this.rows = (after === null ? 0 : this.rows) + rows;
    this.#after = range.upTo;
    this.lastChunk = { table, range };
    if (range.upTo === null) this.#endRows(this.#rowGroups);
    return isReported ? { rows, mismatch: rowMismatch(readers, table, range, values) } : { rows };
  }

  /** A search says nothing new about an index whose table differs. */
  #endRows(groups: Groups): void {
    if (this.#isWhole && !this.#omitsJson) this.outcome.set('rows', groups);
    if (this.#indexes.length === 0) this.outcome.set('fulltext', [groups.flat()]);
    const isEqual = groups.length === 1 && this.outcome.get('definition')?.length === 1;
    this.#stage = isEqual && this.#indexes.length > 0 ? 'fulltext' : 'done';
  }

  /**
   * A search does not find a row that was changed after the snapshot, because the index keeps no old versions. So a
   * difference counts only if no node's table was written meanwhile.
   */
  async #fulltext(snapshot: Snapshot, table: Table): Promise<Step> {
    const readers = this.#ofSameSeries(snapshot.readers);
    for (const index of this.#indexes) {
      if (typeof index === 'string') {
        const unequal = await lookUp(readers, table, index, this.rows);
        if (unequal === 'unused')
          this.unsearched = `MySQL does not use the index ${quotedName(index)} to look up a value`;
        else if (unequal !== null) return this.#searchDiffers(index, unequal);
        continue;
      }
      const mismatch = await search(readers, table, index);
      if (mismatch === 'too large') this.unsearched = 'it has too many rows for a search of an index with a parser';
      if (mismatch === null || mismatch === 'too large') continue;
      const present = await onAll(readers, (reader) => reader.present(table));
      const sinceMs = this.#options.clock.now() - snapshot.beganAt;
      const isQuiet = [...present.values()].every(
        ({ gtids, unchangedMs }) => unchangedMs > sinceMs || GtidSet.parse(gtids).isSubsetOf(snapshot.gtids),
      );
      if (!isQuiet) {
        this.#busySearches += 1;
        if (this.#busySearches >= BUSY_SEARCHES_MAX) this.#stopSearching('it was written during each search');
        return AGAIN;
      }
      return this.#searchDiffers(index.name, mismatch);
    }
    this.#stage = 'done';
    if (this.unsearched === null) this.outcome.set('fulltext', [readers.map(({ node }) => node)]);
    return {};
  }

  #searchDiffers(index: string, mismatch: Mismatch): Step {
    if (!this.#isConfirmed(`index ${index}`)) return AGAIN;
    this.#stage = 'done';
    this.outcome.set('fulltext', groupsOf(mismatch.values));
    return { mismatch };
  }
}

const partsText = (parts: Definition): string => JSON.stringify([...parts]);

const asStored = (table: Table): Table => ({
  ...table,
  columns: table.columns.map((column) => ({ ...column, virtual: false })),
});

const withoutJson = (table: Table): Table => ({
  ...table,
  columns: table.columns.filter(({ type }) => type !== 'json'),
});

async function onAll<T>(
  readers: readonly NodeReader[],
  read: (reader: NodeReader) => Promise<T>,
): Promise<ReadonlyMap<number, T>> {
  return new Map(await Promise.all(readers.map(async (reader) => [reader.node, await read(reader)] as const)));
}

const textsOf = <T>(results: ReadonlyMap<number, T>, text: (result: T) => string): ReadonlyMap<number, string> =>
  new Map([...results].map(([node, result]) => [node, text(result)]));

function rowMismatch(
  readers: readonly NodeReader[],
  table: Table,
  range: KeyRange,
  values: ReadonlyMap<number, string>,
): Mismatch {
  if (table.key.length === 0) {
    const count = (node: number): string => values.get(node)?.split(':')[0] ?? '';
    const what = (right: number, wrong: number): string =>
      `its rows differ; it has ${count(wrong)}, and the others have ${count(right)}`;
    return { aspect: 'rows', values, what };
  }
  const rowsOf = (node: number) => (readers.find((reader) => reader.node === node) as NodeReader).rows(table, range);
  const keys: Mismatch['keys'] = async (right, wrong) => {
    const { from, to, changed, missing, extra } = rowDifference(await rowsOf(right), await rowsOf(wrong));
    return {
      what: `${changed} rows changed, ${missing} missing, ${extra} extra`,
      from: from === null ? null : keyText(table, from),
      to: to === null ? null : keyText(table, to),
    };
  };
  return { aspect: 'rows', values, what: () => 'its rows differ', keys };
}

/** Looks up the same values on all nodes. Returns null if they all find the same. */
async function lookUp(
  readers: Snapshot['readers'],
  table: Table,
  name: string,
  rows: number,
): Promise<Mismatch | null | 'unused'> {
  const [[shown] = []] = await readers[0].read(table, [`SHOW CREATE TABLE ${fullName(table)}`]);
  const index = computedIndexes(String(shown?.['Create Table'])).find((each) => each.name === name);
  // The sample comes from the table's first rows, because the background check has no time to read a large one.
  const result =
    index === undefined ? 'equal' : await compareLookups(readers, table, index, Math.min(rows, SAMPLED_ROWS_MAX));
  if (typeof result === 'string') return result === 'equal' ? null : result;
  const values = new Map(readers.map(({ node }, i) => [node, String(result.counts[i])]));
  const what = (right: number, wrong: number): string =>
    `its index ${quotedName(name)} finds ${values.get(wrong)} rows for a value where the others find ${values.get(right)}`;
  return { aspect: 'fulltext', values, what };
}

/** Runs the same searches on all nodes. Returns null if they all find the same. */
async function search(
  readers: Snapshot['readers'],
  table: Table,
  index: FulltextIndex,
): Promise<Mismatch | null | 'too large'> {
  const [master] = readers;
  const [[counted] = [], [shown] = []] = await master.read(table, [
    countSql(table),
    `SHOW CREATE TABLE ${fullName(table)}`,
  ]);
  const rows = Number(counted?.['n']);
  const isLarge = rows > SEARCHED_ROWS_MAX;
  const hasParser = String(shown?.['Create Table']).includes('WITH PARSER');
  // With another parser a word is searched as a phrase, for which MySQL collects all matches first.
  if (isLarge && hasParser) return 'too large';
  const sample = (await master.read(table, sampleSql(table, index, rows))).flat();
  const { common, covering } = wordsOf(sample.map(({ text }) => String(text)));
  const searches = [STOPWORDS, ...common.map((word) => [word])];
  const found = await onAll(readers, async (reader) => ({
    missed: await missedBy(reader, table, index, searches),
    matches:
      isLarge || covering.length === 0
        ? undefined
        : (await reader.read(table, [matchesSql(table, index, covering)]))[0]?.[0],
  }));
  const values = textsOf(found, (results) => JSON.stringify(results));
  if (groupsOf(values).length === 1) return null;
  const what = (right: number, wrong: number): string => {
    const [ours, theirs] = [found.get(right), found.get(wrong)];
    const [expected, got] = [ours?.matches?.['n'], theirs?.matches?.['n']];
    const name = quotedName(index.name);
    if (ours?.missed.includes(STOPWORDS) !== theirs?.missed.includes(STOPWORDS))
      return `its definition differs: stopwords of index ${name}`;
    return expected === got
      ? `its FULLTEXT index ${name} finds other rows`
      : `its FULLTEXT index ${name} finds ${got} rows where the others find ${expected}`;
  };
  const stopwords = textsOf(found, ({ missed }) => String(missed.includes(STOPWORDS)));
  // Another parser finds parts of a stopword in other words, so a hit does not show which list the index has.
  return !hasParser && groupsOf(stopwords).length > 1
    ? { aspect: 'fulltext', isExact: true, values: stopwords, what }
    : { aspect: 'fulltext', values, what };
}

type Searches = readonly (readonly string[])[];

/** Returns the searches that find no row. */
async function missedBy(reader: NodeReader, table: Table, index: FulltextIndex, searches: Searches): Promise<Searches> {
  let missed = searches;
  for (const limit of SEARCH_LIMITS) {
    if (missed.length === 0) break;
    const counts = await reader.read(
      table,
      missed.map((words) => existsSql(table, index, words, limit)),
    );
    missed = missed.filter((_, i) => Number(counts[i]?.[0]?.['n']) === 0);
  }
  return missed;
}
