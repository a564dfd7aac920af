// Keeps the evidence when a test or a hook fails, and ends what a file has left running. vitest.config.ts loads it.

import { aroundAll, beforeEach, type RunnerTask } from 'vitest';
import { FileProcesses } from '../run/file-processes.ts';
import { onFailedWait } from '../wait.ts';
import { nodeLogs } from './node-logs.ts';
import { snapshots } from './snapshots.ts';

const LOOK_MS = 1000;

const processes = new FileProcesses();
let hasFailed = false;
let hasPrinted = false;

async function report(): Promise<void> {
  hasFailed = true;
  await snapshots.takeAll('failure');
  const text = nodeLogs.report();
  if (text === '') return;
  hasPrinted = true;
  console.error(text);
}

/** A suite has errors of its own only if one of its beforeAll or afterAll hooks has failed. */
const hasFailedHook = (task: RunnerTask): boolean =>
  task.type === 'suite' && (task.result?.errors !== undefined || task.tasks.some(hasFailedHook));

/** A cluster that was left running would keep its ports and the processor from the next files. */
function endLeftovers(): void {
  const left = processes.killAll().map(({ argv }) => `  ${argv.join(' ').slice(-160)}`);
  if (left.length > 0) console.error(['These processes of the file were still running:', ...left].join('\n'));
}

nodeLogs.enable();
snapshots.enable(processes);
onFailedWait(() => snapshots.takeAll('failed-wait'));

beforeEach(({ onTestFailed, task }) => {
  if (!hasFailedHook(task.file)) nodeLogs.beginTest();
  onTestFailed(() => {
    // Vitest prints the errors only when the whole run has ended, which may be hours later, or never.
    for (const { message } of task.result?.errors ?? []) console.error(`The test has failed: ${message}`);
    return report();
  });
});

// biome-ignore lint/correctness/noEmptyPattern: Vitest reads the fixtures that a hook wants from this pattern.
aroundAll(async (runFile, {}, file) => {
  const looks = setInterval(() => processes.update(), LOOK_MS);
  try {
    await runFile();
    // The logs of containers are known only once they have been removed.
    if (hasFailedHook(file) || (hasFailed && !hasPrinted)) await report();
    if (!hasFailed) nodeLogs.discard();
  } finally {
    clearInterval(looks);
    endLeftovers();
    file.meta.processorMs = (file.meta.processorMs ?? 0) + processes.processorMs;
  }
});
