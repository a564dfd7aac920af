import { readFileSync, rmSync } from 'node:fs';
import { z } from 'zod';
import { PhxError, reasonOf } from '../../base/errors.ts';
import { writeAtomically } from '../../node/files.ts';

/** What a node has otherwise than the others. */
const differenceSchema = z.object({
  node: z.int(),
  table: z.string(),
  /** In words: how the rows differ, or the table. */
  what: z.string(),
  /** Keys as people read them, null: the whole table. */
  from: z.string().nullable(),
  to: z.string().nullable(),
  /** Whose rows count. */
  right: z.array(z.int()),
  /** At that time; 0: an earlier build wrote this. */
  master: z.int().default(0),
});
export type Difference = Readonly<z.infer<typeof differenceSchema>>;

const key = z.array(z.string()).readonly();
const schema = z.object({
  version: z.literal(1),
  cluster: z.string(),
  /** As asked for: '' = all tables. */
  only: z.string(),
  began: z.string(),
  /** Tables that are compared already. */
  done: z.array(z.string()),
  /** The one under way: everything up to that key is compared. */
  current: z.object({ table: z.string(), after: key }).nullable(),
  rows: z.number(),
  chunks: z.number(),
  differences: z.array(differenceSchema),
});
export type Progress = z.infer<typeof schema>;

/** How far `phxsql verify` is, in a file, so that it goes on where it was broken off. */
export class ProgressFile {
  readonly path: string;

  constructor(path: string) {
    this.path = path;
  }

  /** Null: there is none, or it is about something else. @throws PhxError CONFIG_INVALID if it cannot be read */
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
        hint: 'phxsql verify --restart begins anew',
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
