// Keeps the servers' logs and prints their last events when a test or a hook fails. vitest.config.ts loads it.

import { aroundAll, beforeEach, type RunnerTask } from 'vitest';
import { nodeLogs } from './node-logs.ts';

let hasFailed = false;
let hasPrinted = false;

function report(): void {
  hasFailed = true;
  const text = nodeLogs.report();
  if (text === '') return;
  hasPrinted = true;
  console.error(text);
}

/** A suite has errors of its own only if one of its beforeAll or afterAll hooks has failed. */
const hasFailedHook = (task: RunnerTask): boolean =>
  task.type === 'suite' && (task.result?.errors !== undefined || task.tasks.some(hasFailedHook));

nodeLogs.enable();

beforeEach(({ onTestFailed, task }) => {
  if (!hasFailedHook(task.file)) nodeLogs.beginTest();
  onTestFailed(report);
});

// biome-ignore lint/correctness/noEmptyPattern: Vitest reads the fixtures that a hook wants from this pattern.
aroundAll(async (runFile, {}, file) => {
  await runFile();
  // The logs of containers are known only once they have been removed.
  if (hasFailedHook(file) || (hasFailed && !hasPrinted)) report();
  if (!hasFailed) nodeLogs.discard();
});
