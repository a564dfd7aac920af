// Cleans up after Ctrl-C. The servers run in process sessions of their own, where that signal does not reach them.

const cleanUps: (() => Promise<unknown>)[] = [];
let isInterrupted = false;

/** Runs `cleanUp` if the benchmark is interrupted or terminated. What was registered last runs first. */
export function whenInterrupted(cleanUp: () => Promise<unknown>): void {
  if (cleanUps.unshift(cleanUp) > 1) return;
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => void cleanUpAndExit());
}

async function cleanUpAndExit(): Promise<void> {
  // npm passes on a signal that has already reached this process.
  if (isInterrupted) return;
  isInterrupted = true;
  // The measurement fails when its servers go away, which must not end the process before they are gone.
  process.on('uncaughtException', () => {});
  for (const cleanUp of [...cleanUps]) await cleanUp().catch(() => {});
  process.exit(130);
}
