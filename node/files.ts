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

/**
 * Readers see the old text or the new one, whole; `durable` ones outlive a power cut. Mode 0600. Written by root it stays whose it was, or
 * becomes whose the folder is: `sudo phxsql …` must not lock the service out.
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

/** A name is on disk once its folder is. */
function syncFolder(path: string): void {
  const folder = openSync(path, 'r');
  try {
    fsyncSync(folder);
  } finally {
    closeSync(folder);
  }
}

/** A log is begun anew, the last one kept as `.1`, when it has grown beyond this: when its process starts, and while it runs (log-rotation.ts). */
export const LOG_BYTES_MAX = 32 * 1024 * 1024;

/** Opens a log for appending; the caller closes the descriptor once its child has it. */
export function openLog(path: string): number {
  try {
    if (statSync(path).size > LOG_BYTES_MAX) renameSync(path, `${path}.1`);
  } catch {
    // there is none yet
  }
  return openSync(path, 'a', 0o600);
}

/** Where what a child says goes: nowhere, if its log cannot be opened. A disk that went read-only must not end whoever starts it. */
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
