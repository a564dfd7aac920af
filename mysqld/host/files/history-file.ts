// Reads what a data directory says about the cluster that it comes from, and keeps its note.

import { readdir } from 'node:fs/promises';
import { isMissing, readIfThere, writeDurably } from '../../../base/system/durable-file.ts';
import type { HistoryNote } from '../../mysqld-server.ts';

/** MySQL's own folders, and those that guard the binlog's numbers. */
const OWN_FOLDER = /^(mysql|sys|performance_schema|lost\+found|#.*|binlog\..*)$/;

export class HistoryFile implements HistoryNote {
  readonly #path: string;
  #text = '';

  constructor(path: string) {
    this.#path = path;
  }

  get text(): string {
    return this.#text;
  }

  async load(): Promise<string> {
    this.#text = ((await readIfThere(this.#path)) ?? '').trim();
    return this.#text;
  }

  async save(text: string): Promise<void> {
    await writeDurably(this.#path, `${text}\n`);
    this.#text = text;
  }
}

/** Data of an older release has no note. A schema of the application shows that it is not new either. */
export async function holdsSchema(datadir: string): Promise<boolean> {
  const entries = await readdir(datadir, { withFileTypes: true }).catch((error: unknown) => {
    if (isMissing(error)) return [];
    throw error;
  });
  return entries.some((entry) => entry.isDirectory() && !OWN_FOLDER.test(entry.name));
}
