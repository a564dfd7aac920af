// Says in the container's log when clients can connect.

import { delay } from '../../base/async.ts';
import { systemClock as clock } from '../../base/system/system-clock.ts';
import type { NodeConfig } from '../../config/config.ts';
import { clientOf } from '../cluster-client.ts';
import { sourceOf } from '../status-source.ts';

const ASK_MS = 3_000;
const PAUSE_MS = 500;

/**
 * testcontainers' modules wait for the official image's words. That of Python wants "ready for connections" twice, and
 * that of Go the port with the server's name.
 */
export async function announceWhenReady({ file, node, self, proxy }: NodeConfig): Promise<void> {
  await using cluster = clientOf(sourceOf({ dir: '', config: file, timeout: 0 }));
  for (; ; await delay(clock, PAUSE_MS)) {
    const status = await cluster.status(ASK_MS).catch(() => null);
    const own = status?.nodes.find(({ id }) => id === node);
    if (!status?.master || !own?.serving) continue;
    const line = (port: number): string =>
      `phxsql: ready for connections. Version: '${own.mysqlVersion ?? ''}'  port: ${port}  MySQL Community Server\n`;
    const ports = new Set([self.rw, self.split, proxy.extraRwPort, proxy.extraSplitPort]);
    process.stderr.write(
      [...ports]
        .filter((port) => port !== undefined)
        .map(line)
        .join(''),
    );
    return;
  }
}
