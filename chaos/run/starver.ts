// Starves processes of processor time without root and without loading the machine, by stopping them most of the time.

import { setTimeout as pause } from 'node:timers/promises';

/** The processes get one part in fifty, as at a load of 50 per core. */
const STOPPED_MS = 490;
const RUNNING_MS = 10;

/** `signal` sends a signal to all of the processes. The returned function ends the fault, and leaves them running. */
export function starve(signal: (name: 'SIGSTOP' | 'SIGCONT') => void): () => Promise<void> {
  let over = false;
  const starving = (async () => {
    while (!over) {
      signal('SIGSTOP');
      await pause(STOPPED_MS);
      signal('SIGCONT');
      await pause(RUNNING_MS);
    }
  })();
  return () => {
    over = true;
    return starving;
  };
}
