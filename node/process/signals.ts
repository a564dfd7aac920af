/** Handles the signals that stop or reload a supervisor or a manager. */
import { systemClock } from '../../base/system/system-clock.ts';

/** One Ctrl-C may arrive more than once: from the terminal, from npm, from bin/phxsql.js. */
const SAME_REQUEST_MS = 1000;

/**
 * The first signal calls `orderly`, and a deliberate second one calls `atOnce`. If `reload` is given, SIGHUP calls that
 * instead, unless it comes from a terminal that was closed.
 */
export function onStopSignals(orderly: (signal: string) => void, atOnce: () => void, reload?: () => void): Disposable {
  let firstAt: number | null = null;
  const heard = (signal: NodeJS.Signals): void => {
    const now = systemClock.now();
    if (firstAt === null) {
      firstAt = now;
      orderly(signal);
    } else if (now - firstAt > SAME_REQUEST_MS) {
      atOnce();
    }
  };
  const hangUp = reload === undefined || process.stdin.isTTY ? heard : reload;
  process.on('SIGINT', heard).on('SIGTERM', heard).on('SIGHUP', hangUp);
  return { [Symbol.dispose]: () => void process.off('SIGINT', heard).off('SIGTERM', heard).off('SIGHUP', hangUp) };
}
