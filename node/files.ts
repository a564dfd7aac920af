import {
  closeSync,
  fchownSync,
  fsyncSync,
  mkdirSync,
  openSync,
  renameSync,
  rmSync,
  statSync,
  writeSync,
} from 'node:fs';
import { dirname } from 'node:path';
import { reasonOf } from '../base/errors.ts';
import type { Logger } from '../base/ports.ts';

// This file writes files atomically and opens the log files of child processes.

/**
 * Replaces a file, so that readers see either the whole old text or the whole new one. A `durable` write survives a
 * power cut. The file gets mode 0600. If root writes it, it keeps its owner, or gets the folder's owner if it is new,
 * because `sudo phxsql …` must not lock the service out.
 */
export function writeAtomically(path: string, text: string, durability: 'durable' | 'fleeting'): void {
  const temporary = `${path}.tmp`;
  rmSync(temporary, { force: true });
  const file = openSync(temporary, 'wx', 0o600);
  try {
    if (process.getuid?.() === 0) {
      const { uid, gid } = statSync(path, { throwIfNoEntry: false }) ?? statSync(dirname(path));
      if (uid !== 0 || gid !== 0) fchownSync(file, uid, gid);
    }
    writeSync(file, text);
    if (durability === 'durable') fsyncSync(file);
  } finally {
    closeSync(file);
  }
  renameSync(temporary, path);
  if (durability === 'durable') syncFolder(dirname(path));
}

/** A file's name is durable only after its folder has been synced. */
function syncFolder(path: string): void {
  const folder = openSync(path, 'r');
  try {
    fsyncSync(folder);
  } finally {
    closeSync(folder);
  }
}

/**
 * A log that has grown beyond this size is rotated, and the old one is kept as `.1`. That happens when its process
 * starts, and while it runs (log-rotation.ts).
 */
export const LOG_BYTES_MAX = 32 * 1024 * 1024;

/** Opens a log for appending; the caller closes the descriptor once its child has it. */
export function openLog(path: string): number {
  try {
    if (statSync(path).size > LOG_BYTES_MAX) renameSync(path, `${path}.1`);
  } catch {
    // The log does not exist yet.
  }
  return openSync(path, 'a', 0o600);
}

/**
 * Opens the log for a child's output, or returns 'ignore' if that fails. A disk that has become read-only must not end
 * the process that starts the child.
 */
export function outputTo(path: string, log: Logger): number | 'ignore' {
  try {
    mkdirSync(dirname(path), { recursive: true });
    return openLog(path);
  } catch (error) {
    log.warn('a process is started without its log', { path, reason: reasonOf(error) });
    return 'ignore';
  }
}

export const closeOutput = (output: number | 'ignore'): void => {
  if (output !== 'ignore') closeSync(output);
};
