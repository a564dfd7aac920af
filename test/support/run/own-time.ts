// Measures the processor time of a test file's worker, and of its children. on-failure.ts adds that of the daemons.

import { existsSync, readFileSync } from 'node:fs';
import { aroundAll } from 'vitest';
import { processStatOf } from '../process-stat.ts';

declare module 'vitest' {
  interface TaskMeta {
    processorMs?: number;
  }
}

function usedMs(): number {
  const list = `/proc/self/task/${process.pid}/children`;
  const children = existsSync(list) ? (readFileSync(list, 'utf8').match(/\d+/g) ?? []).map(Number) : [];
  return [process.pid, ...children].reduce((sum, pid) => sum + (processStatOf(pid)?.processorMs ?? 0), 0);
}

const before = usedMs();

// biome-ignore lint/correctness/noEmptyPattern: Vitest reads the fixtures that a hook wants from this pattern.
aroundAll(async (runFile, {}, { meta }) => {
  await runFile();
  meta.processorMs = (meta.processorMs ?? 0) + usedMs() - before;
});
