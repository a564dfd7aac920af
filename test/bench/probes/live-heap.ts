// memory.ts preloads this into every process of its cluster. It appends the MiB of the live heap to a file at intervals.

import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { isMainThread } from 'node:worker_threads';

const { LIVE_HEAP_DIR: dir, LIVE_HEAP_EVERY_MS: everyMs } = process.env;

if (isMainThread && dir !== undefined) {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as () => void;
  setInterval(() => {
    collect();
    appendFileSync(join(dir, String(process.pid)), `${getHeapStatistics().used_heap_size / 2 ** 20}\n`);
  }, Number(everyMs)).unref();
}
