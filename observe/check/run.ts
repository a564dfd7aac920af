/** The main loop of `phxsql verify`. */

import { delay } from '../../base/async.ts';
import type { NodeId } from '../../base/brands.ts';
import { checkStateOf, type Subject, subjectText } from '../../base/check/check-state.ts';
import { rightNodes } from '../../base/check/repair-verdict.ts';
import { PhxError, reasonOf } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { isDisputed, judge } from '../../compare/compare.ts';
import { Comparison, type Mismatch } from '../../compare/comparison.ts';
import { Obstacle, workMeter } from '../../compare/node-reader.ts';
import { ReadAhead } from '../../compare/read-ahead.ts';
import type { Opened, Snapshot } from '../../compare/snapshot.ts';
import { fullName } from '../../compare/table.ts';
import { OBJECT_KINDS } from '../../mysqld/accounts/describe-procedure.ts';
import type { Difference, Progress, ProgressFile } from './progress.ts';
import type { Readers } from './readers.ts';

/** A snapshot is renewed after this time, because it keeps InnoDB from purging old row versions. */
const SNAPSHOT_MS_MAX = 10_000;
const OBSTACLES_MAX = 30;
/** The run ends if it has made no progress for this long. That is longer than the wait for an absent node. */
const FAILING_MS_MAX = 120_000;
const AGAIN_MS = 200;
const AGAIN_MS_MAX = 2_000;
/** The file lists all finished tables, so writing it after each of thousands would take longer than comparing them. */
const SAVE_EVERY_MS = 500;
/** Listing the tables and saving the progress cost more with each table, so each may take only this share of the time. */
const OVERHEAD_SHARE = 0.02;
const OTHER_SERIES = 'runs another series of MySQL than the master, so only its rows and columns are compared';

export type VerifyOptions = Readonly<{
  /** Each is a schema or SCHEMA.TABLE. Without any, all tables and stored objects are compared. */
  only: readonly string[];
  /** The share of the time that is spent reading, in percent. */
  load: number;
  clock: Clock;
  readers: Readers;
  file: Pick<ProgressFile, 'write'>;
  progress: Progress;
  /** Takes a node out of service. It is not called when the master itself differs from the majority. */
  isolate: (difference: Difference) => Promise<void>;
  say: (line: string) => void;
}>;

export type UnreadableTable = Readonly<{ node: number; table: string; why: string }>;

export type VerifyResult = Readonly<{
  tables: number;
  rows: number;
  chunks: number;
  nodes: readonly number[];
  /** The nodes that were left out for all or part of the run, with the reason. */
  leftOut: ReadonlyMap<number, string>;
  /** The tables and kinds of object that could not be compared, with the reason. */
  skipped: ReadonlyMap<string, string>;
  differences: readonly Difference[];
  /** The differences in what a FULLTEXT index finds. A search is not exact, so they count against no node. */
  warnings: readonly Difference[];
  /** The tables whose FULLTEXT indexes could not be searched, with the reason. */
  unsearched: Readonly<Record<string, string>>;
  /** The tables that a node could not read although another could. They are among `skipped` too. */
  unreadable: readonly UnreadableTable[];
  snapshots: number;
  /** The longest time for which a snapshot made commits wait. */
  heldMsMax: number;
}>;

/** The name of a kind of stored object has no dot. */
export const isTableName = (name: string): boolean => name.includes('.');

/** Without quotes, the table c of schema a.b would pass for the table b.c of schema a. */
const nameOf = (subject: Subject): string => (subject.schema.includes('.') ? fullName(subject) : subjectText(subject));

/**
 * Compares every table in the order of their names, and then the stored objects. A new snapshot is taken every ten
 * seconds, and after a lost connection or an ALTER.
 */
export class Verification {
  readonly #options: VerifyOptions;
  readonly #progress: Progress;
  readonly #skipped = new Map<string, string>();
  readonly #unreadable: UnreadableTable[] = [];
  readonly #isolated = new Set<number>();
  readonly #ahead = new ReadAhead({ rowsMax: Number.POSITIVE_INFINITY });
  #current: Comparison | null = null;
  #knownRight: readonly number[] = [];
  #snapshots = 0;
  #heldMsMax = 0;
  #saveDue = Number.NEGATIVE_INFINITY;
  /** What remained at the last listing, and how many of those have been finished since. */
  #subjects: readonly Subject[] = [];
  #finished = 0;
  #listDue = Number.NEGATIVE_INFINITY;

  constructor(options: VerifyOptions) {
    this.#options = options;
    this.#progress = options.progress;
    // Tables that differed are compared again: they may be repaired, or their node may still be in service.
    const again = new Set([...this.#progress.differences, ...this.#progress.warnings].map(({ table }) => table));
    this.#progress.done = this.#progress.done.filter((table) => !again.has(table));
    if (again.has(this.#progress.current?.table ?? '')) this.#progress.current = null;
    this.#progress.differences = [];
    this.#progress.warnings = [];
  }

  /** @throws PhxError, after which the next run resumes from the progress file */
  async run(): Promise<VerifyResult> {
    const { clock, readers, say } = this.#options;
    let workedAt = clock.now();
    for (let failures = 0; ;) {
      try {
        const collected = await readers.poll();
        const opened = await readers.open(collected);
        const reply = collected.replies.get(opened.readers[0].node as NodeId);
        this.#knownRight = rightNodes(
          checkStateOf((reply && 'status' in reply && reply.status.check?.json) || '').findings,
        );
        this.#noteNodes(opened);
        if (this.#finished === this.#subjects.length || clock.now() >= this.#listDue) await this.#list(opened);
        if (this.#subjects.length === 0) return this.#result();
        await readers.inSnapshot(opened, this.#current?.pinned ?? null, (snapshot) => this.#round(snapshot));
        failures = 0;
        workedAt = clock.now();
      } catch (error) {
        if (error instanceof Obstacle) this.#current?.hindered(error);
        // A bug of ours must not be retried like a lost connection.
        else if (!(error instanceof PhxError && error.retryable)) throw error;
        failures += 1;
        if (failures === 1) workedAt = clock.now();
        if (clock.now() - workedAt > FAILING_MS_MAX) {
          throw new PhxError('UNAVAILABLE', `verify: failed ${failures} times in a row: ${reasonOf(error)}`, {
            hint: 'verify resumes when you run it again',
          });
        }
        if (failures % 5 === 0) say(`retrying: ${reasonOf(error)}`);
        await delay(clock, Math.min(AGAIN_MS_MAX, AGAIN_MS * failures));
      }
    }
  }

  #noteNodes({ readers, leftOut }: Opened): void {
    const { nodes, done, chunks } = this.#progress;
    const hasBegun = nodes.length > 0 && done.length + chunks > 0;
    for (const [node, why] of leftOut) this.#leaveOut(node, why);
    for (const { node } of readers.filter((reader) => !nodes.includes(reader.node))) {
      if (hasBegun) this.#leaveOut(node, 'has joined after the comparison began');
      nodes.push(node);
    }
  }

  #leaveOut(node: number, why: string): void {
    if (node in this.#progress.leftOut) return;
    this.#options.say(`node ${node} is not compared in full: it ${why}`);
    this.#progress.leftOut[node] = why;
  }

  async #list(opened: Opened): Promise<void> {
    const { clock } = this.#options;
    const began = clock.now();
    this.#subjects = await this.#remaining(opened);
    this.#finished = 0;
    this.#listDue = began + (clock.now() - began) / OVERHEAD_SHARE;
  }

  /** What remains to be compared, with the one in progress first. One node may have a table that the others lack. */
  async #remaining({ readers }: Opened): Promise<readonly Subject[]> {
    const { only } = this.#options;
    const listed = (await Promise.all(readers.map((reader) => reader.tables()))).flat();
    const wanted = tablesNamed(listed, only);
    wanted.sort((a, b) => (subjectText(a) < subjectText(b) ? -1 : 1));
    const objects = only.length === 0 ? OBJECT_KINDS.map((name) => ({ schema: '', name })) : [];
    const all = [...(this.#current === null ? [] : [this.#current.subject]), ...wanted, ...objects];
    const subjects = new Map(all.map((subject) => [nameOf(subject), subject]));
    for (const name of [...this.#progress.done, ...this.#skipped.keys()]) subjects.delete(name);
    return [...subjects.values()];
  }

  async #round(snapshot: Snapshot): Promise<void> {
    const { clock, load } = this.#options;
    this.#noteNodes(snapshot);
    this.#snapshots += 1;
    this.#heldMsMax = Math.max(this.#heldMsMax, snapshot.masterHeldMs);
    const until = clock.now() + SNAPSHOT_MS_MAX;
    const [began, workMs] = [clock.now(), workMeter(snapshot.readers)];
    for (const subject of this.#subjects.slice(this.#finished)) {
      if (this.#current === null && !(await this.#ahead.prepare(snapshot, this.#subjects, this.#finished))) return;
      const table = nameOf(subject);
      const after = this.#progress.current?.table === table ? this.#progress.current.after : null;
      this.#current ??= new Comparison(subject, { clock, after, everyChunk: true, obstaclesMax: OBSTACLES_MAX });
      const comparison = this.#current;
      while (!comparison.isDone) {
        const { rows, mismatch, needsSnapshot } = await comparison.step(snapshot);
        if (mismatch !== undefined) await this.#found(table, mismatch, snapshot.readers[0].node);
        if (rows !== undefined) this.#advance(table, rows, comparison);
        if (needsSnapshot) return;
        // The servers also rest while we wait for the network.
        const restMs = (workMs() * 100) / load - (clock.now() - began);
        if (restMs > 0) await delay(clock, restMs);
        if (!comparison.isDone && clock.now() > until) return;
      }
      this.#finish(table, comparison);
      await this.#noteUnreadable(table, comparison, snapshot.readers[0].node);
      if (clock.now() > until) return;
    }
  }

  #advance(table: string, rows: number, { after }: Comparison): void {
    this.#progress.rows += rows;
    this.#progress.chunks += 1;
    if (after === null) return;
    this.#progress.current = { table, after: [...after] };
    this.#save();
  }

  #finish(table: string, { skipped, rows, unsearched, otherSeries }: Comparison): void {
    for (const node of otherSeries) this.#leaveOut(node, OTHER_SERIES);
    if (unsearched !== null) this.#progress.unsearched[table] = unsearched;
    this.#current = null;
    this.#finished += 1;
    this.#progress.current = null;
    if (skipped === null) this.#progress.done.push(table);
    else this.#skipped.set(table, skipped.why);
    this.#save();
    if (skipped === null) this.#options.say(isTableName(table) ? `${table}: ${rows} rows` : `${table}: compared`);
  }

  /** A node that reports its own damage is suspect already, and maintenance would outlast its repair. */
  async #noteUnreadable(table: string, { readability }: Comparison, master: number): Promise<void> {
    const right = [...readability.readable];
    for (const { node, why, isKnown } of right.length === 0 ? [] : readability.unreadable) {
      this.#unreadable.push({ node, table, why });
      if (isKnown || !right.includes(master) || this.#isolated.has(node)) continue;
      await this.#options.isolate({ node, table, what: why, from: null, to: null, right, master });
      this.#isolated.add(node);
    }
  }

  #save(): void {
    const { clock, file } = this.#options;
    const began = clock.now();
    if (began < this.#saveDue) return;
    file.write(this.#progress);
    this.#saveDue = began + Math.max(SAVE_EVERY_MS, (clock.now() - began) / OVERHEAD_SHARE);
  }

  async #found(table: string, { aspect, values, what, keys }: Mismatch, master: number): Promise<void> {
    const { say, readers, file, isolate } = this.#options;
    const { right, wrong } = judge(values, master, this.#knownRight);
    const [model = master] = right;
    const differences: Difference[] = [];
    for (const node of wrong) {
      // The difference is certain, even if its keys can no longer be read.
      const found = await keys?.(model, node).catch(() => undefined);
      const how = found ?? { what: what(model, node), from: null, to: null };
      differences.push({ node, table, ...how, right: [...right], master });
    }
    const onlyWarns = aspect === 'fulltext';
    const textOf = onlyWarns ? warningText : differenceText;
    this.#progress[onlyWarns ? 'warnings' : 'differences'].push(...differences);
    file.write(this.#progress);
    for (const difference of differences) {
      const { from, to, ...facts } = difference;
      say(textOf(difference));
      // The event leaves the keys out, because they are users' data.
      await readers.note([facts.node, ...right], textOf({ ...difference, from: null, to: null }), facts);
      if (onlyWarns || isDisputed(difference) || this.#isolated.has(facts.node)) continue;
      await isolate(difference);
      this.#isolated.add(facts.node);
    }
  }

  #result(): VerifyResult {
    const { done, rows, chunks, differences, warnings, unsearched, nodes, leftOut } = this.#progress;
    return {
      tables: done.filter(isTableName).length,
      rows,
      chunks,
      differences,
      warnings,
      unsearched,
      unreadable: this.#unreadable,
      snapshots: this.#snapshots,
      nodes: nodes.toSorted((a, b) => a - b),
      leftOut: new Map(Object.entries(leftOut).map(([node, why]) => [Number(node), why])),
      skipped: this.#skipped,
      heldMsMax: this.#heldMsMax,
    };
  }
}

export function differenceText({ node, table, what, from, to }: Difference): string {
  const where = from === null ? '' : ` from ${from} to ${to}`;
  return `node ${node} differs in ${table}${where}: ${what}`;
}

export const warningText = ({ node, table, what }: Difference): string =>
  `warning: an indexed read of ${table} has another result on node ${node} (${what}); rebuild the index with ALTER TABLE … FORCE`;

/** Whether every node, table and kind of stored object was compared. */
export const isComplete = ({ leftOut, skipped }: VerifyResult): boolean => leftOut.size === 0 && skipped.size === 0;

const selects = (name: string, table: Subject): boolean =>
  [table.schema, subjectText(table), nameOf(table)].includes(name);

export const isSelected = (table: Subject, names: readonly string[]): boolean =>
  names.length === 0 || names.some((name) => selects(name, table));

/** Returns the tables that any of `names` selects, or all without names. @throws PhxError if a name selects none */
export function tablesNamed<T extends Subject>(tables: readonly T[], names: readonly string[]): T[] {
  const unknown = names.find((name) => !tables.some((table) => selects(name, table)));
  if (unknown !== undefined) throw new PhxError('CONFIG_INVALID', `verify: there is no table ${unknown}`);
  return tables.filter((table) => isSelected(table, names));
}
