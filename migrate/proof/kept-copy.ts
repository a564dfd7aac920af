/** Keeps a logical copy that has failed its comparison, so that the operator can accept it without copying again. */
import { readFile, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { exists, makePrivateDirectory, writeDurably } from '../../base/system/durable-file.ts';
import type { Proof } from './proof.ts';

type Note = Readonly<{ madeFrom: string; proof: Proof }>;

export const keptCopyOf = (nodeDir: string): string => join(nodeDir, 'copy-with-differences');

export class KeptCopy {
  readonly folder: string;
  readonly #madeFrom: string;
  readonly #data: string;
  readonly #note: string;

  /** A copy is taken back only with the same `madeFrom`, which names the source and the MySQL version. */
  constructor(nodeDir: string, madeFrom: string) {
    this.folder = keptCopyOf(nodeDir);
    this.#madeFrom = madeFrom;
    this.#data = join(this.folder, 'data');
    this.#note = join(this.folder, 'comparison.json');
  }

  /** Moves a stopped server's data directory here. */
  async keep(datadir: string, proof: Proof): Promise<void> {
    await makePrivateDirectory(this.folder);
    await writeDurably(this.#note, `${JSON.stringify({ madeFrom: this.#madeFrom, proof } satisfies Note, null, 2)}\n`);
    await rename(datadir, this.#data);
  }

  /** Moves the data to `datadir` and returns its comparison, or returns null if no such copy is kept. */
  async take(datadir: string): Promise<Proof | null> {
    if (!(await exists(this.#data)) || !(await exists(this.#note))) return null;
    const { madeFrom, proof } = JSON.parse(await readFile(this.#note, 'utf8')) as Note;
    if (madeFrom !== this.#madeFrom) return null;
    await rename(this.#data, datadir);
    return proof;
  }

  /** The note goes first, so that a half-removed copy is never taken. */
  async remove(): Promise<void> {
    await rm(this.#note, { force: true });
    await rm(this.folder, { recursive: true, force: true });
  }
}
