/** The main loop of `phxsql verify`. */
import { delay } from '../../base/async.ts';
import { PhxError, reasonOf } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { isDisputed, judge, rowDifference } from './compare.ts';
import { type Definition, definitionDifference } from './definition.ts';
import { isTableChange, isWrongSql, type NodeReader } from './node-reader.ts';
import type { Difference, Progress, ProgressFile } from './progress.ts';
import type { Opened, Readers } from './readers.ts';
import { takeSnapshots } from './snapshot.ts';
import { type KeyRange, type KeyValue, keyText, signatureOf, type Table } from './table.ts';

/** A snapshot is renewed after this time, because it keeps InnoDB from purging old row versions. */
const SNAPSHOT_MS_MAX = 10_000;
/** The size of a chunk is adjusted so that reading it takes about this long. */
const CHUNK_MS = 100;
const CHUNK_ROWS_FIRST = 1_000;
const CHUNK_ROWS_MIN = 50;
const CHUNK_ROWS_MAX = 20_000;
/** A table whose definition differs at this many snapshots counts as different. */
const TABLE_TRIES_MAX = 5;
const FAILURES_MAX = 30;
const AGAIN_MS = 200;
const AGAIN_MS_MAX = 5_000;

export type VerifyOptions = Readonly<{
  /** A schema, SCHEMA.TABLE, or '' for all tables. */
  only: string;
  /** The share of the time that is spent reading chunks, in percent. */
  load: number;
  clock: Clock;
  readers: Readers;
  file: Pick<ProgressFile, 'write'>;
  progress: Progress;
  /** Takes a node out of service. It is not called when the master itself differs from the majority. */
  isolate: (node: number) => Promise<void>;
  say: (line: string) => void;
}>;

export type VerifyResult = Readonly<{
  tables: number;
  rows: number;
  chunks: number;
  nodes: readonly number[];
  /** The nodes that were left out for all or part of the run, with the reason. */
  leftOut: ReadonlyMap<number, string>;
  differences: readonly Difference[];
  snapshots: number;
  /** The longest time for which a snapshot made commits wait. */
  heldMsMax: number;
}>;

/** A chunk that differed at the previous snapshot. It counts as a difference only if it differs again. */
type Suspect = Readonly<{ table: string; range: KeyRange }>;
type Stop = 'time is over' | 'look again';

/**
 * Compares every table on all nodes: first its definition, then its rows, in chunks in key order.
 *
 * Each chunk is compared at one GTID set, and a new snapshot is taken every ten seconds. A chunk that differs is read
 * again at the next snapshot, and only then counts as a difference. After a lost connection or an ALTER, the run
 * continues with a new snapshot. The progress is saved after every chunk.
 */
export class Verification {
  readonly #options: VerifyOptions;
  readonly #progress: Progress;
  readonly #leftOut = new Map<number, string>();
  readonly #nodes = new Set<number>();
  readonly #isolated = new Set<number>();
  readonly #tries = new Map<string, number>();
  /** The tables whose definitions have been compared in this run. */
  readonly #defined = new Set<string>();
  #rowsPerChunk = CHUNK_ROWS_FIRST;
  #suspect: Suspect | null = null;
  #snapshots = 0;
  #heldMsMax = 0;
  #tableRows = 0;

  constructor(options: VerifyOptions) {
    this.#options = options;
    this.#progress = options.progress;
    // Tables that differed are compared again: they may be repaired, or their node may still be in service.
    const again = new Set(this.#progress.differences.map(({ table }) => table));
    this.#progress.done = this.#progress.done.filter((table) => !again.has(table));
    if (again.has(this.#progress.current?.table ?? '')) this.#progress.current = null;
    this.#progress.differences = [];
  }

  /** @throws PhxError, after which the next run resumes from the progress file */
  async run(): Promise<VerifyResult> {
    const { clock, readers, say } = this.#options;
    let failures = 0;
    let opened: Opened | null = null;
    for (;;) {
      try {
        if (opened === null) {
          opened = await readers.open();
          for (const [node, why] of opened.leftOut) {
            if (!this.#leftOut.has(node)) say(`node ${node} is not compared: it ${why}`);
            this.#leftOut.set(node, why);
          }
          for (const { reader } of [opened.master, ...opened.replicas]) this.#nodes.add(reader.node);
        }
        const names = await this.#remaining(opened);
        if (names.length === 0) return this.#result();
        await this.#round(opened, names);
        failures = 0;
      } catch (error) {
        if (error instanceof PhxError && !error.retryable) throw error;
        // A bug of ours must not be retried like a lost connection.
        if (error instanceof TypeError || error instanceof RangeError || isWrongSql(error)) throw error;
        opened = null;
        readers.close();
        failures += 1;
        if (failures > FAILURES_MAX) {
          throw new PhxError('UNAVAILABLE', `verify: failed ${failures} times in a row: ${reasonOf(error)}`, {
            hint: 'verify resumes when you run it again',
          });
        }
        if (failures % 5 === 0) say(`retrying: ${reasonOf(error)}`);
        await delay(clock, Math.min(AGAIN_MS_MAX, AGAIN_MS * failures));
      }
    }
  }

  /**
   * The tables that remain, in order, each as JSON of its schema and name. One node may have a table that others lack.
   */
  async #remaining({ master, replicas }: Opened): Promise<readonly string[]> {
    const { only } = this.#options;
    const lists = await Promise.all([master, ...replicas].map(({ reader }) => reader.tables()));
    const names = new Map<string, readonly [string, string]>();
    for (const [schema, name] of lists.flat()) {
      if (only === '' || only === schema || only === `${schema}.${name}`)
        names.set(`${schema}.${name}`, [schema, name]);
    }
    if (names.size === 0 && only !== '') throw new PhxError('CONFIG_INVALID', `verify: there is no table ${only}`);
    const done = new Set(this.#progress.done);
    return [...names.keys()]
      .filter((name) => !done.has(name))
      .sort()
      .map((name) => JSON.stringify(names.get(name)));
  }

  async #round(opened: Opened, names: readonly string[]): Promise<void> {
    const { clock } = this.#options;
    const { master, replicas } = opened;
    const { masterHeldMs } = await takeSnapshots(master, replicas, clock);
    this.#snapshots += 1;
    this.#heldMsMax = Math.max(this.#heldMsMax, masterHeldMs);
    const until = clock.now() + SNAPSHOT_MS_MAX;
    const all = [master, ...replicas].map(({ reader }) => reader);
    let stop: Stop | null = null;
    for (const each of names) {
      const [schema, name] = JSON.parse(each) as [string, string];
      stop = await this.#table(schema, name, master.reader, all, until);
      if (stop !== null) break;
    }
    await Promise.all(all.map((reader) => reader.leave()));
    if (stop === 'look again') await delay(clock, AGAIN_MS);
  }

  /** Returns null when the table is finished. */
  async #table(
    schema: string,
    name: string,
    master: NodeReader,
    all: readonly NodeReader[],
    until: number,
  ): Promise<Stop | null> {
    const full = `${schema}.${name}`;
    const tables = await Promise.all(all.map((reader) => reader.table(schema, name)));
    if (tables.every((table) => table === null)) return this.#done(full, 'dropped meanwhile');
    const table = tables[0] ?? null;
    if (table === null || tables.some((each) => each === null || signatureOf(each) !== signatureOf(table))) {
      // Definitions are not part of a snapshot, so this may be an ALTER on its way through the log.
      if (this.#triedEnough(full)) return await this.#differentTables(full, master, all, tables);
      return 'look again';
    }
    let after = this.#progress.current?.table === full ? this.#progress.current.after : null;
    if (after !== null && after.length !== table.key.length) after = null;
    if (after === null) this.#tableRows = 0;
    try {
      if (!(await this.#compareDefinitions(table, master, all))) return 'look again';
      for (;;) {
        const next = await this.#chunk(full, table, after, master, all);
        if (next === 'look again') return next;
        if (next === null) return this.#done(full, `${this.#tableRows} rows`);
        after = next;
        if (this.#options.clock.now() > until) return 'time is over';
      }
    } catch (error) {
      if (!isTableChange(error) || this.#triedEnough(full)) throw error;
      return 'look again';
    }
  }

  /** Returns false if they differ and have to be read again: an ALTER may be on its way through the log. */
  async #compareDefinitions({ schema, name }: Table, master: NodeReader, all: readonly NodeReader[]): Promise<boolean> {
    const full = `${schema}.${name}`;
    if (this.#defined.has(full)) return true;
    const definitions = new Map(
      await Promise.all(all.map(async (reader) => [reader.node, await reader.definition(schema, name)] as const)),
    );
    const texts = new Map([...definitions].map(([node, parts]) => [node, JSON.stringify([...parts])]));
    const { right, wrong } = judge(texts, master.node);
    if (wrong.length > 0 && !this.#triedEnough(full)) return false;
    this.#defined.add(full);
    this.#tries.delete(full);
    const of = (node: number | undefined): Definition => definitions.get(node ?? 0) ?? new Map();
    for (const node of wrong) {
      const what = definitionDifference(of(right[0]), of(node));
      await this.#found({ node, table: full, what, from: null, to: null, right: [...right], master: master.node });
    }
    return true;
  }

  #triedEnough(full: string): boolean {
    const tries = (this.#tries.get(full) ?? 0) + 1;
    this.#tries.set(full, tries);
    return tries > TABLE_TRIES_MAX;
  }

  /** Returns the last key that was compared, or null at the end of the table. */
  async #chunk(
    full: string,
    table: Table,
    after: KeyValue | null,
    master: NodeReader,
    all: readonly NodeReader[],
  ): Promise<KeyValue | null | 'look again'> {
    const { clock, load } = this.#options;
    const began = clock.now();
    const suspect = this.#suspect?.table === full ? this.#suspect : null;
    const bound = table.key.length === 0 ? null : await master.bound(table, after, this.#rowsPerChunk);
    const range = suspect?.range ?? { after, upTo: bound };
    const sums = await Promise.all(all.map((reader) => reader.checksum(table, range)));
    const tookMs = clock.now() - began;
    const equal = sums.every(({ text }) => text === sums[0]?.text);
    if (!equal && suspect === null) {
      this.#suspect = { table: full, range };
      return 'look again';
    }
    this.#suspect = null;
    const values = new Map(all.map((reader, i) => [reader.node, sums[i]?.text ?? '']));
    if (!equal) await this.#different(full, table, range, values, master, all);
    const rows = sums[0]?.rows ?? 0;
    this.#tableRows += rows;
    this.#progress.rows += rows;
    this.#progress.chunks += 1;
    this.#progress.current = range.upTo === null ? null : { table: full, after: [...range.upTo] };
    this.#options.file.write(this.#progress);
    const factor = Math.min(2, Math.max(0.5, CHUNK_MS / Math.max(1, tookMs)));
    this.#rowsPerChunk = Math.round(Math.min(CHUNK_ROWS_MAX, Math.max(CHUNK_ROWS_MIN, this.#rowsPerChunk * factor)));
    if (load < 100) await delay(clock, (tookMs * (100 - load)) / load);
    return range.upTo;
  }

  async #different(
    full: string,
    table: Table,
    range: KeyRange,
    values: ReadonlyMap<number, string>,
    master: NodeReader,
    all: readonly NodeReader[],
  ): Promise<void> {
    const { right, wrong } = judge(values, master.node);
    const readerOf = (node: number | undefined): NodeReader => all.find((each) => each.node === node) as NodeReader;
    const rows = table.key.length === 0 ? [] : await readerOf(right[0]).rows(table, range);
    for (const node of wrong) {
      if (table.key.length === 0) {
        const count = (of: number | undefined): string => (values.get(of ?? 0) ?? '').split(':')[0] ?? '';
        const what = `its ${count(node)} rows are not the ${count(right[0])} of the others (no primary key)`;
        await this.#found({ node, table: full, what, from: null, to: null, right: [...right], master: master.node });
        continue;
      }
      const { from, to, changed, missing, extra } = rowDifference(rows, await readerOf(node).rows(table, range));
      await this.#found({
        node,
        table: full,
        right: [...right],
        master: master.node,
        what: `${changed} rows changed, ${missing} missing, ${extra} extra`,
        from: from === null ? null : keyText(table, from),
        to: to === null ? null : keyText(table, to),
      });
    }
  }

  async #differentTables(
    full: string,
    master: NodeReader,
    all: readonly NodeReader[],
    tables: readonly (Table | null)[],
  ): Promise<null> {
    const texts = all.map((reader, i): [number, string] => {
      const table = tables[i] ?? null;
      return [reader.node, table === null ? 'none' : signatureOf(table)];
    });
    const { right, wrong } = judge(new Map(texts), master.node);
    for (const node of wrong) {
      const has = (of: number | undefined): boolean => texts.some(([each, text]) => each === of && text !== 'none');
      const what = !has(node)
        ? 'it has no such table'
        : has(right[0])
          ? 'its columns are others'
          : 'only it has such a table';
      await this.#found({ node, table: full, what, from: null, to: null, right: [...right], master: master.node });
    }
    return this.#done(full, 'tables differ');
  }

  async #found(difference: Difference): Promise<void> {
    const { say, readers, file, isolate } = this.#options;
    const { node } = difference;
    this.#progress.differences.push(difference);
    file.write(this.#progress);
    say(differenceText(difference));
    // The event leaves the keys out, because they are users' data.
    const { from, to, ...facts } = difference;
    await readers.note([node, ...difference.right], differenceText({ ...difference, from: null, to: null }), facts);
    if (isDisputed(difference) || this.#isolated.has(node)) return;
    await isolate(node);
    this.#isolated.add(node);
  }

  #done(full: string, what: string): null {
    const { say, file } = this.#options;
    this.#progress.done.push(full);
    this.#progress.current = null;
    file.write(this.#progress);
    say(`${full}: ${what}`);
    return null;
  }

  #result(): VerifyResult {
    const { done, rows, chunks, differences } = this.#progress;
    return {
      tables: done.length,
      rows,
      chunks,
      differences,
      snapshots: this.#snapshots,
      nodes: [...this.#nodes].sort((a, b) => a - b),
      leftOut: this.#leftOut,
      heldMsMax: this.#heldMsMax,
    };
  }
}

export function differenceText({ node, table, what, from, to }: Difference): string {
  const where = from === null ? '' : ` from ${from} to ${to}`;
  return `node ${node} differs in ${table}${where}: ${what}`;
}
