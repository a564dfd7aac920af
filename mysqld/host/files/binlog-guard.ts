/**
 * Keeps mysqld from using the number of a binlog file again (docs/SCHEDULES.md 9.21).
 *
 * mysqld numbers a new file after the highest one in its directory, so after `rm binlog.0*` it would begin at 1 again.
 * Semi-sync still has an ack for a higher number then, and would confirm every commit at once. Two things prevent that:
 *
 * - Before sync acknowledges anything in file 7, it creates the empty folder `binlog.+7`, the marker. mysqld counts
 *   that name as number 7, and neither `rm binlog.0*` nor `rm binlog.*` removes it.
 * - mysqld reaches its binlog index through a symbolic link to `binlog.+7/..`. It opens the index at each rotation,
 *   after it has chosen the number. If the marker was removed too, that fails, and mysqld ends without another commit.
 */

import { link, mkdir, readdir, readlink, rename, rm, symlink } from 'node:fs/promises';
import { basename, join, resolve } from 'node:path';
import { exists, isMissing } from '../../../base/system/durable-file.ts';
import type { NodePaths } from './node-paths.ts';

const MARKER = /(?:^|\/)binlog\.\+(\d+)(?:\/\.\.)?$/;

const numberOf = (file: string): number => Number(file.slice(file.lastIndexOf('.') + 1));

export class BinlogGuard {
  readonly #datadir: string;
  readonly #link: string;
  /** The option with which mysqld has to be started. */
  readonly option: string;
  #covering: Promise<unknown> = Promise.resolve();

  constructor({ datadir, runDir, binlogIndex }: Pick<NodePaths, 'datadir' | 'runDir' | 'binlogIndex'>) {
    this.#datadir = resolve(datadir);
    this.#link = resolve(runDir, 'binlog-guard');
    this.option = `--log-bin-index=${join(this.#link, basename(binlogIndex))}`;
  }

  /** Runs before mysqld starts. A new process has no acks, so it may use any number. */
  async reset(): Promise<void> {
    // In a copy of the node's directory, the links may have become folders.
    for (const path of [this.#link, `${this.#link}.old`]) await rm(path, { recursive: true, force: true });
    await this.#removeMarkersBelow(Number.POSITIVE_INFINITY);
    await this.#mark(0);
    await this.#linkTo(0);
  }

  /** When this resolves, mysqld can begin only files after `file`. Calls take effect in their order. */
  cover(file: string): Promise<void> {
    const covered = this.#covering.then(() => this.#advanceTo(numberOf(file)));
    this.#covering = covered.catch(() => {});
    return covered;
  }

  /** Returns false if mysqld would end at its next rotation. */
  isIntact(): Promise<boolean> {
    return exists(`${this.#link}/.`);
  }

  /**
   * Mends the guard of a running mysqld that writes `file`. A rotation that has missed the marker must still fail. So
   * the link is restored only after `awaitRotation` has waited for any rotation in progress.
   */
  async restore(file: string, awaitRotation: () => Promise<unknown>): Promise<void> {
    if (await this.isIntact()) return;
    await rm(this.#link, { force: true });
    await this.#mark(numberOf(file));
    await awaitRotation();
    await this.#linkTo(numberOf(file));
  }

  async #advanceTo(number: number): Promise<void> {
    const before = await this.#linkedNumber();
    if (before === null || before >= number) return;
    await this.#mark(number);
    // mysqld cannot rotate while the guard is broken, and only `restore` may change that.
    if (!(await this.isIntact())) return;
    // mysqld may be following the old link at this moment, so that link and its marker stay until the next time.
    await rm(`${this.#link}.old`, { force: true });
    await link(this.#link, `${this.#link}.old`).catch(() => {}); // Some file systems have no hard links.
    await this.#linkTo(number);
    await this.#removeMarkersBelow(before);
  }

  async #linkedNumber(): Promise<number | null> {
    try {
      return Number(MARKER.exec(await readlink(this.#link))?.[1] ?? 0);
    } catch (error) {
      if (isMissing(error)) return null;
      throw error;
    }
  }

  #marker(number: number): string {
    return join(this.#datadir, `binlog.+${number}`);
  }

  async #mark(number: number): Promise<void> {
    await mkdir(this.#marker(number), { recursive: true });
  }

  async #linkTo(number: number): Promise<void> {
    const next = `${this.#link}.new`;
    await rm(next, { force: true });
    await symlink(`${this.#marker(number)}/..`, next);
    await rename(next, this.#link);
  }

  async #removeMarkersBelow(number: number): Promise<void> {
    const old = (await readdir(this.#datadir)).filter((name) => Number(MARKER.exec(name)?.[1]) < number);
    for (const name of old) await rm(join(this.#datadir, name), { recursive: true, force: true });
  }
}
