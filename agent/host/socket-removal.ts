// Notices when mysqld removes its Unix socket, which it does early in a shutdown.

import { existsSync, watch } from 'node:fs';
import { basename, dirname } from 'node:path';
import { reasonOf } from '../../base/errors.ts';
import type { Logger } from '../../base/ports.ts';

/**
 * Calls `listener` when the socket is removed, and returns a function that stops watching. The watch can fail, for
 * example at the host's limit of inotify instances. That is only logged, because the next probe finds a shutdown too.
 */
export function onSocketRemoved(socket: string, log: Pick<Logger, 'info'>, listener: () => void): () => void {
  const failed = (error: unknown): void =>
    log.info("mysqld's socket cannot be watched, so a shutdown is noticed a little later", { reason: reasonOf(error) });
  try {
    // The folder is watched because open connections keep the socket's inode alive.
    const watcher = watch(dirname(socket), { persistent: false }, (_event, name) => {
      if (name === basename(socket) && !existsSync(socket)) listener();
    });
    watcher.on('error', failed);
    return () => watcher.close();
  } catch (error) {
    failed(error);
    return () => {};
  }
}
