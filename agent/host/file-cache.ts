// Saves reading a file again while it has not changed.

import { stat } from 'node:fs/promises';

/** Two changes within this time may give a file the same timestamp. */
const TIMESTAMP_MS = 2_000;

/**
 * Returns a function that calls `read` only if the file has changed since the last call, or is missing. A check takes
 * one turn in the thread pool, and a read takes four.
 */
export function cachedUntilChanged<T>(path: string, read: (path: string) => Promise<T>): () => Promise<T> {
  let last: Readonly<{ stamp: string; value: T }> | null = null;
  return async () => {
    const found = await stat(path).catch(() => null);
    if (found === null || Date.now() - found.ctimeMs < TIMESTAMP_MS) return await read(path);
    const stamp = `${found.dev} ${found.ino} ${found.size} ${found.ctimeMs}`;
    if (last?.stamp !== stamp) last = { stamp, value: await read(path) };
    return last.value;
  };
}
