import { delay } from '../../../base/async.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { StatusCollector } from '../../../node/status/status-collector.ts';
import { LiveView } from '../../live-view.ts';
import { sourceOf, type Where, whereFlag } from '../../status-source.ts';

export type WatchOptions = Where & Readonly<{ json?: true; interval: number }>;

/** `phxsql watch`: shows the status until Ctrl-C. */
export async function watch(flags: WatchOptions): Promise<void> {
  const collector = new StatusCollector(sourceOf(flags), systemClock);
  const view = new LiveView(process.stdout, whereFlag(flags));
  process.stdout.on('error', () => process.exit(0)); // The reader has closed the pipe.
  for (;;) {
    const status = await collector.collect();
    if (flags.json) process.stdout.write(`${JSON.stringify(status)}\n`);
    else view.show(status);
    await delay(systemClock, flags.interval);
  }
}
