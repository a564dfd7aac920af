// Opens the log files of child processes.

import { closeSync, mkdirSync, openSync, renameSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { reasonOf } from '../base/errors.ts';
import type { Logger } from '../base/ports.ts';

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
