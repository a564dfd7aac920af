// Follows mysqld's error log, and keeps what it says about damage in a file of the data directory.

import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { buffer } from 'node:stream/consumers';
import * as z from 'zod';
import { reasonOf } from '../../../base/errors.ts';
import type { Logger } from '../../../base/ports.ts';
import { readIfThere, removeDurably, writeDurably } from '../../../base/system/durable-file.ts';
import { type DamageNote, type DamageNotes, NOTE_KINDS, withLogged } from '../../../mysqld/damage/damage-notes.ts';
import type { NodePaths } from '../../../mysqld/host/files/node-paths.ts';

/** InnoDB logs 5 MB for one corrupt page, because it dumps the page at each of its 100 attempts. */
const READ_BYTES_MAX = 16 * 1024 * 1024;

const Notes: z.ZodType<readonly DamageNote[]> = z.array(
  z.object({
    schema: z.string(),
    name: z.string(),
    kind: z.enum(NOTE_KINDS),
    space: z.int().nullable(),
    why: z.string(),
  }),
);

type Paths = Pick<NodePaths, 'damage' | 'errorLog'>;
type Change = NonNullable<Parameters<DamageNotes['update']>[0]>;

export class DamageFile implements DamageNotes {
  readonly #paths: Paths;
  readonly #log: Logger;
  /** How far the error log has been read. What it held at the first look may be about other data, and is left out. */
  #offset: number | null = null;
  /** The notes, for as long as the disk refuses them. */
  #unsaved: readonly DamageNote[] | null = null;
  #last: Promise<unknown> = Promise.resolve();

  constructor(paths: Paths, log: Logger) {
    this.#paths = paths;
    this.#log = log;
  }

  update(change: Change = async (notes) => notes): Promise<readonly DamageNote[]> {
    const result = this.#last.then(() => this.#update(change));
    this.#last = result.catch(() => {});
    return result;
  }

  /** Called before a new data directory is created, which the log so far is not about. */
  async forget(): Promise<void> {
    await this.#last;
    this.#offset = null;
    this.#unsaved = null;
  }

  async #update(change: Change): Promise<readonly DamageNote[]> {
    const { damage: file } = this.#paths;
    const before = this.#unsaved ?? (await this.#read());
    const notes = await change(withLogged(before, await this.#newLines()));
    if (this.#unsaved === null && JSON.stringify(notes) === JSON.stringify(before)) return notes;
    try {
      await (notes.length === 0 ? removeDurably(file) : writeDurably(file, `${JSON.stringify(notes)}\n`));
      this.#unsaved = null;
    } catch (error) {
      if (this.#unsaved === null) this.#log.warn('cannot save the notes of damage', { file, reason: reasonOf(error) });
      this.#unsaved = notes;
    }
    return notes;
  }

  async #read(): Promise<readonly DamageNote[]> {
    try {
      return Notes.parse(JSON.parse((await readIfThere(this.#paths.damage)) ?? '[]'));
    } catch {
      return []; // This file must never keep mysqld from starting. The damage is noted again when it is next hit.
    }
  }

  async #newLines(): Promise<string> {
    const { errorLog } = this.#paths;
    const size = await sizeOf(errorLog);
    if (size === this.#offset) return '';
    const offset = this.#offset ?? size;
    // A log that has become shorter was copied to this name and truncated.
    const rotated = size < offset ? (await linesFrom(`${errorLog}.1`, offset)).text : '';
    const { text, end } = await linesFrom(errorLog, size < offset ? 0 : offset);
    this.#offset = end;
    return rotated + text;
  }
}

const sizeOf = async (file: string): Promise<number> => (await stat(file).catch(() => null))?.size ?? 0;

/** Returns the complete lines after `offset`, and the offset at which they end. */
async function linesFrom(file: string, offset: number): Promise<Readonly<{ text: string; end: number }>> {
  const size = await sizeOf(file);
  if (size <= offset) return { text: '', end: offset };
  const start = Math.max(offset, size - READ_BYTES_MAX);
  const bytes = await buffer(createReadStream(file, { start, end: size - 1 })).catch(() => Buffer.alloc(0));
  const length = bytes.lastIndexOf('\n') + 1;
  return { text: bytes.toString('latin1', 0, length), end: start + length };
}
