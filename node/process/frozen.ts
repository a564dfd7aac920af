// Notices a process that has been asked to stop and does not run at all.

import type { Clock } from '../../base/ports.ts';
import { workOf } from '../../base/system/process-work.ts';

/** Each of our processes wakes up several times a second, even while it waits for mysqld. */
export const FROZEN_MS = 20_000;

/** Calls `onFrozen` once, unless the returned function is called first. A frozen process need not get its whole time. */
export function whenFrozen(pid: number, clock: Clock, onFrozen: () => void): () => void {
  let before = workOf(pid);
  const look = (): void => {
    const now = workOf(pid);
    const hasRun = now.sleeps !== before.sleeps || now.processorMs !== before.processorMs;
    before = now;
    if (hasRun) cancel = clock.after(FROZEN_MS, look);
    else onFrozen();
  };
  let cancel = clock.after(FROZEN_MS, look);
  return () => cancel();
}
