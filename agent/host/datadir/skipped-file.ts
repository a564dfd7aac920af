// Keeps the list of skipped transactions in the data directory.

import { readFile } from 'node:fs/promises';
import { isMissing, writeDurably } from '../../../base/system/durable-file.ts';
import type { SkippedNote } from '../../../mysqld/mysqld-server.ts';

/** The list of skipped transactions in a data directory (recovery/skips.ts): one line with a GTID set. */
export class SkippedFile implements SkippedNote {
  readonly #path: string;
  #gtids = '';

  constructor(path: string) {
    this.#path = path;
  }

  get gtids(): string {
    return this.#gtids;
  }

  async load(): Promise<string> {
    const text = await readFile(this.#path, 'utf8').catch((error: unknown) => {
      if (isMissing(error)) return '';
      throw error;
    });
    this.#gtids = text.trim();
    return this.#gtids;
  }

  async save(gtids: string): Promise<void> {
    await writeDurably(this.#path, `${gtids}\n`);
    this.#gtids = gtids;
  }
}
