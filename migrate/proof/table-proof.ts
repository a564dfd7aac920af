/** Compares one table of a copy with its origin. It runs the engine of `phxsql verify`, and adds what only a copy can get wrong. */
import { type Subject, subjectText } from '../../base/check/check-state.ts';
import { PhxError } from '../../base/errors.ts';
import { systemClock } from '../../base/system/system-clock.ts';
import { type Chunk, Comparison, type Mismatch } from '../../compare/comparison.ts';
import { computedIndexes } from '../../compare/computed-indexes.ts';
import { type Definition, differingParts } from '../../compare/definition.ts';
import { Obstacle } from '../../compare/node-reader.ts';
import type { Snapshot } from '../../compare/snapshot.ts';
import type { Table } from '../../compare/table.ts';
import type { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { quotedName } from '../../mysql/sql/quoted-name.ts';
import { differs, type Finding, firstDifference } from './first-difference.ts';
import { compareIndex } from './index-proof.ts';
import { isFoundByValues, jsonTypesIn } from './json-types.ts';
import type { Proof } from './proof.ts';
import { COPY, ORIGIN, onBoth, type Pair } from './proof-reader.ts';

const OBSTACLES_MAX = 5;

export type PairSnapshot = Omit<Snapshot, 'readers'> & Readonly<{ readers: Pair }>;

/** The origin had executed `gtids` when its snapshot began, which was not before `beganAt`. */
export function pairSnapshot(readers: Pair, gtids: GtidSet, beganAt: number): PairSnapshot {
  return { readers, gtids, beganAt, epoch: 0, leftOut: new Map(), masterHeldMs: 0 };
}

export type ProofOptions = Readonly<{
  /** Returns the snapshot for the next step. With `isExact`, both sides must see the table after the same transactions. */
  snapshot: (isExact: boolean) => PairSnapshot | Promise<PairSnapshot>;
  /** The copy applies the origin's binlog. */
  isStandby: boolean;
  /** Only the definitions are compared. */
  withoutRows?: boolean;
}>;

/** A table that cannot be read is listed as skipped, so that a finished copy is not lost to an error here. */
export async function proveTable(subject: Subject, options: ProofOptions): Promise<Proof> {
  const first = new TableProof(subject, options, true);
  const proof = await first.run();
  if (!first.originHasFailed) return proof;
  // A virtual column may need the application's sql_mode, and give an error in any other.
  const stored = await new TableProof(subject, options, false).run();
  const warning = `the virtual columns of ${subjectText(subject)} were not compared, because MySQL fails to compute them.`;
  return stored.tables === 0 ? proof : { ...stored, warnings: [warning, ...stored.warnings] };
}

class TableProof {
  readonly #options: ProofOptions;
  readonly #comparison: Comparison;
  readonly #name: string;
  readonly #findings: Finding[] = [];
  readonly #warnings = new Set<string>();
  #hasOtherJsonTypes = false;

  constructor(subject: Subject, options: ProofOptions, withVirtual: boolean) {
    this.#options = options;
    this.#name = subjectText(subject);
    this.#comparison = new Comparison(subject, {
      clock: systemClock,
      everyChunk: true,
      obstaclesMax: OBSTACLES_MAX,
      withVirtual,
      withoutLookups: true,
      onlyAsShown: true,
    });
  }

  get originHasFailed(): boolean {
    return this.#comparison.readability.unreadable.some(({ node }) => node === ORIGIN);
  }

  async run(): Promise<Proof> {
    const comparison = this.#comparison;
    let why: string | undefined;
    try {
      await this.#compare();
      why = comparison.skipped?.why;
      if (comparison.unsearched !== null) this.#notCompared('the FULLTEXT indexes', comparison.unsearched);
      const table = comparison.lastChunk?.table;
      if (table !== undefined && why === undefined && this.#findings.length === 0) await this.#indexes(table);
    } catch (error) {
      if (!(error instanceof Obstacle || (error instanceof PhxError && error.retryable))) throw error;
      why = error.message;
    }
    return {
      tables: why === undefined ? 1 : 0,
      rows: comparison.rows,
      differences: this.#findings.map((finding) => ({ table: this.#name, ...finding })),
      skipped: why === undefined ? {} : { [this.#name]: why },
      warnings: [...this.#warnings],
    };
  }

  /** It ends at the first row that differs. */
  async #compare(): Promise<void> {
    const comparison = this.#comparison;
    for (let isSuspect = false; !comparison.isDone;) {
      const snapshot = await this.#options.snapshot(isSuspect);
      const { readers } = snapshot;
      const { rows, mismatch, needsSnapshot = false } = await comparison.step(snapshot);
      isSuspect = needsSnapshot;
      if (rows === undefined) {
        if (mismatch !== undefined) await this.#outsideRows(readers, mismatch);
        if (this.#options.withoutRows && comparison.outcome.has('definition')) return;
        continue;
      }
      const chunk = comparison.lastChunk as Chunk;
      const finding = await (mismatch === undefined
        ? this.#jsonTypes(readers, chunk)
        : firstDifference(readers, chunk));
      if (finding === null) continue;
      this.#findings.push(finding);
      return;
    }
  }

  async #outsideRows(readers: Pair, { aspect, values }: Mismatch): Promise<void> {
    if (aspect === 'fulltext') {
      // The origin's index may have been built with settings that its server no longer has, or have lost rows.
      this.#warnings.add(
        `a FULLTEXT index finds other rows in the copy of ${this.#name}. If both have the same FULLTEXT settings, InnoDB has left rows out of an index, and ALTER TABLE … FORCE rebuilds it.`,
      );
    } else if (values.get(ORIGIN) === '' || values.get(COPY) === '') {
      const lacking = readers[values.get(ORIGIN) === '' ? 0 : 1];
      this.#findings.push({ what: `${lacking.server} has no such table`, columns: [], key: null });
    } else {
      const parts = await partsThatDiffer(readers, this.#comparison.subject);
      // The engine gives up on a table whose columns are others, even if only their order is.
      if (parts === '' && !this.#comparison.isDone) return;
      const what = `it has another definition of ${parts || 'its columns'}`;
      this.#findings.push({ what, columns: [], key: null });
    }
  }

  /** The texts of the chunk's documents are equal, so no digit was lost. */
  async #jsonTypes(readers: Pair, chunk: Chunk): Promise<Finding | null> {
    const [all, unequal] = [jsonTypesIn(chunk, 'all'), jsonTypesIn(chunk, 'unequal')];
    if (all === null || unequal === null) return null;
    if (!this.#hasOtherJsonTypes) {
      if (!(await differs(readers, all))) return null;
      this.#hasOtherJsonTypes = true;
      const { what } = await firstDifference(readers, all, 'JSON values of other types, with the same text,');
      this.#warnings.add(`in the copy of ${this.#name}, ${what}.`);
    }
    const mayStop = this.#options.isStandby && (await isFoundByValues(readers[0], chunk));
    if (!mayStop || !(await differs(readers, unequal))) return null;
    return await firstDifference(readers, unequal, 'JSON values of other types, so a change would stop the standby');
  }

  async #indexes(table: Table): Promise<void> {
    const pair = async (isExact: boolean): Promise<Pair> => (await this.#options.snapshot(isExact)).readers;
    const { rows } = this.#comparison;
    const [origin] = await pair(false);
    for (const index of computedIndexes(await origin.createTable(table))) {
      const entries = `the entries in index ${quotedName(index.name)}`;
      try {
        let result = await compareIndex(await pair(false), table, index, rows);
        if (typeof result === 'object') result = await compareIndex(await pair(true), table, index, rows);
        if (typeof result === 'object') this.#findings.push(result);
        if (result === 'unused') this.#notCompared(entries, 'MySQL does not use that index to look up a value');
      } catch (error) {
        // An expression may be valid only with the collation or the sql_mode of the application's sessions.
        if (!(error instanceof Obstacle && error.kind === 'refused')) throw error;
        this.#notCompared(entries, error.message);
      }
    }
  }

  #notCompared(what: string, why: string): void {
    this.#warnings.add(`${what} of ${this.#name} could not be compared: ${why}.`);
  }
}

/** Names the parts that both information_schema and SHOW CREATE TABLE describe differently on the two sides. */
async function partsThatDiffer(readers: Pair, subject: Subject): Promise<string> {
  const [origin, copy] = await onBoth(readers, (reader) => reader.definition(subject));
  const [ofOrigin, ofCopy] = await onBoth(readers, (reader) => reader.shownParts(subject));
  const withoutAlike = (parts: Definition): Definition =>
    new Map([...parts].filter(([part]) => !ofOrigin.has(part) || ofOrigin.get(part) !== ofCopy.get(part)));
  return differingParts(withoutAlike(origin.parts), withoutAlike(copy.parts));
}
