import { delay } from '../../../base/async.ts';
import type { ClusterClient } from '../../cluster-client.ts';
import { exitWithReader } from '../../exit.ts';
import { LiveView } from '../../live-view.ts';
import { whereFlag } from '../../program-flags.ts';
import type { Where } from '../../status-source.ts';

export type WatchOptions = Where & Readonly<{ json?: true; interval: number }>;

/** `phxsql watch`: shows the status until Ctrl-C. */
export async function watch(cluster: ClusterClient, flags: WatchOptions): Promise<number> {
  const view = new LiveView(process.stdout, whereFlag(flags));
  exitWithReader();
  for (;;) {
    const status = await cluster.status();
    if (flags.json) process.stdout.write(`${JSON.stringify(status)}\n`);
    else view.show(status);
    await delay(cluster.clock, flags.interval);
  }
}
