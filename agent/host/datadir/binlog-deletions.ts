/** The file operations behind agent/recovery/deleted-binlog.ts. */

import { appendFile, readdir, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { exists, isMissing, writeDurably } from '../../../base/system/durable-file.ts';
import { type BinlogIndex, binlogPath } from '../../../mysqld/datadir/binlog-index.ts';
import { readBinlogIndex } from '../../../mysqld/host/files/binlog-files.ts';
import { BinlogGuard } from '../../../mysqld/host/files/binlog-guard.ts';
import type { NodePaths } from '../../../mysqld/host/files/node-paths.ts';
import type { BinlogDeletions, BinlogFileState } from '../../../mysqld/mysqld-server.ts';
import { numbersGoBack } from '../../mysqld/binlog-numbers.ts';
import { cachedUntilChanged } from '../file-cache.ts';
import { requireKnownRedoFormat } from './redo-log.ts';
import { isServerUuidClaimed } from './server-uuid.ts';
import { BINLOG_FILE } from './unsynced-binlog.ts';

const FILE_MODE = 0o640;

export class LocalBinlogDeletions implements BinlogDeletions {
  readonly #paths: NodePaths;
  readonly #guard: BinlogGuard;
  readonly #index: () => Promise<BinlogIndex>;
  /** The newest file at the last check, and the mysqld that wrote it. */
  #seen: Readonly<{ pid: number | null; file: string }> | null = null;

  constructor(paths: NodePaths) {
    this.#paths = paths;
    this.#guard = new BinlogGuard(paths);
    this.#index = cachedUntilChanged(paths.binlogIndex, readBinlogIndex);
  }

  async isEndLost(): Promise<boolean> {
    const { binlogIndex, datadir, autoCnf, pidFile } = this.#paths;
    const index = await readBinlogIndex(binlogIndex);
    if (index.lines.length > 0) return (await stateOf(index)) !== 'present';
    // New data has no binlog either, whether it was initialized, cloned, restored or adopted.
    if (!(await isServerUuidClaimed(autoCnf))) return false;
    // mysqld writes this file after it has opened its binlog, and removes it when it shuts down cleanly.
    if (await exists(pidFile)) return true;
    for (const name of await readdir(datadir)) {
      if (BINLOG_FILE.test(name) && (await hasContent(join(datadir, name)))) return true;
    }
    return false;
  }

  async objectionToStart(): Promise<string | null> {
    const { datadir, pidFile } = this.#paths;
    if (!(await exists(pidFile))) return null;
    return requireKnownRedoFormat(datadir).then(
      () => null,
      () =>
        'mysqld crashed and its binlog was deleted, and its redo log cannot be checked instead. A replica without ' +
        `log_replica_updates needs no binlog: if this node was one, remove ${pidFile} and restart the node`,
    );
  }

  async pruneIndex(): Promise<number> {
    const index = await readBinlogIndex(this.#paths.binlogIndex);
    const kept: string[] = [];
    for (const line of index.lines) {
      const path = binlogPath(index, line);
      if (await hasContent(path)) kept.push(line);
      else await rm(path, { force: true });
    }
    if (kept.length < index.lines.length) await this.#writeIndex(kept);
    return index.lines.length - kept.length;
  }

  async guardCurrentFile(pid: number | null): Promise<BinlogFileState> {
    const seen = this.#seen?.pid === pid ? this.#seen.file : undefined;
    const read = (): Promise<BinlogIndex> => readBinlogIndex(this.#paths.binlogIndex);
    // One read can miss the index while mysqld replaces it.
    const index = await this.#index().then((first) => (first.lines.length > 0 ? first : read()));
    const file = index.lines.at(-1) ?? seen;
    if (file === undefined) return 'deleted';
    // If the index was deleted too, a rotation begins a new one, which does not show that the numbers went back.
    if (seen !== undefined && seen !== file && numbersGoBack([seen, file])) return 'renumbered';
    this.#seen = { pid, file };
    const state = await stateOf(index);
    if (state === 'deleted') await createIfMissing(binlogPath(index, file));
    return state === 'present' && !(await this.#guard.isIntact()) ? 'deleted' : state;
  }

  async restoreNames(names: readonly string[], awaitRotation: () => Promise<unknown>): Promise<void> {
    const index = await readBinlogIndex(this.#paths.binlogIndex);
    const newest = names.at(-1);
    if (newest === undefined) return;
    await createIfMissing(binlogPath(index, newest));
    if (index.lines.length === 0) await this.#writeIndex(names.map((name) => `./${name}`));
    await this.#guard.restore(newest, awaitRotation);
  }

  #writeIndex(lines: readonly string[]): Promise<void> {
    return writeDurably(this.#paths.binlogIndex, lines.map((line) => `${line}\n`).join(''), FILE_MODE);
  }
}

export const createIfMissing = (path: string): Promise<void> => appendFile(path, '', { mode: FILE_MODE });

export async function stateOf(index: BinlogIndex): Promise<BinlogFileState> {
  if (numbersGoBack(index.lines)) return 'renumbered';
  const newest = index.lines.at(-1);
  return newest !== undefined && (await hasContent(binlogPath(index, newest))) ? 'present' : 'deleted';
}

/** mysqld syncs a file's header before it lists the file, so an empty one counts as deleted. */
async function hasContent(path: string): Promise<boolean> {
  try {
    return (await stat(path)).size > 0;
  } catch (error) {
    if (isMissing(error)) return false;
    throw error;
  }
}
