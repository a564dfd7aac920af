/** Saves the progress of `phxsql verify` in a file, so that an interrupted run can resume. */
import { readFileSync, rmSync } from 'node:fs';
import * as z from 'zod';
import { PhxError, reasonOf } from '../../base/errors.ts';
import { writeAtomically } from '../../base/system/durable-file.ts';

/** One way in which a node differs from the others. */
const differenceSchema = z.object({
  node: z.int(),
  table: z.string(),
  /** A description of how the rows or the table differ. */
  what: z.string(),
  /** The first and the last key, formatted for people. They are null if the whole table is meant. */
  from: z.string().nullable(),
  to: z.string().nullable(),
  /** The nodes whose data counts as right. */
  right: z.array(z.int()),
  /** The master at that time. It is 0 in a file that an earlier build wrote. */
  master: z.int().default(0),
});
export type Difference = Readonly<z.infer<typeof differenceSchema>>;

const key = z.array(z.string()).readonly();
const schema = z.object({
  version: z.literal(1),
  cluster: z.string(),
  /** The value of --table, or '' for all tables. */
  only: z.string(),
  began: z.string(),
  /** The tables, and the kinds of stored object, that have been compared. */
  done: z.array(z.string()),
  /** The table in progress, and the key up to which it has been compared. */
  current: z.object({ table: z.string(), after: key }).nullable(),
  rows: z.number(),
  chunks: z.number(),
  differences: z.array(differenceSchema),
  /** The differences in what a FULLTEXT index finds. This and the following are missing in a file of an earlier build. */
  warnings: z.array(differenceSchema).default([]),
  /** The nodes that have taken part, and the reason for each node that has missed something. */
  nodes: z.array(z.int()).default([]),
  leftOut: z.record(z.string(), z.string()).default({}),
  /** The reason for each table whose FULLTEXT indexes were not searched. */
  unsearched: z.record(z.string(), z.string()).default({}),
});
export type Progress = z.infer<typeof schema>;

export const newProgress = (cluster: string, only: string): Progress => ({
  version: 1,
  cluster,
  only,
  began: new Date().toISOString(),
  done: [],
  current: null,
  rows: 0,
  chunks: 0,
  differences: [],
  warnings: [],
  nodes: [],
  leftOut: {},
  unsearched: {},
});

export class ProgressFile {
  readonly path: string;

  constructor(path: string) {
    this.path = path;
  }

  /**
   * Returns null if there is no file, or if it is about another cluster or other tables.
   * @throws PhxError CONFIG_INVALID if it cannot be read
   */
  read(cluster: string, only: string): Progress | null {
    let text: string;
    try {
      text = readFileSync(this.path, 'utf8');
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
      throw new PhxError('CONFIG_INVALID', `read ${this.path}: ${reasonOf(error)}`, { cause: error });
    }
    try {
      const progress = schema.parse(JSON.parse(text));
      return progress.cluster === cluster && progress.only === only ? progress : null;
    } catch (error) {
      throw new PhxError('CONFIG_INVALID', `read ${this.path}: it is damaged`, {
        cause: error,
        hint: 'Run `phxsql verify --restart` to start over.',
      });
    }
  }

  write(progress: Progress): void {
    writeAtomically(this.path, `${JSON.stringify(progress)}\n`, 'fleeting');
  }

  remove(): void {
    rmSync(this.path, { force: true });
  }
}
