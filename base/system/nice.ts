// Changes the nice value of a whole process. Linux keeps one for each thread.

import { readdirSync } from 'node:fs';
import { getPriority, setPriority } from 'node:os';

/** Returns false if the process has ended, or if the value needs a privilege that we lack. */
export function renice(pid: number, nice: number): boolean {
  try {
    // The main thread comes first, because the threads that it starts from now on inherit its value.
    setPriority(pid, nice);
    for (const thread of readdirSync(`/proc/${pid}/task`)) reniceThread(Number(thread), nice);
    return true;
  } catch {
    return false;
  }
}

function reniceThread(thread: number, nice: number): void {
  try {
    setPriority(thread, nice);
  } catch {
    // The thread has ended meanwhile.
  }
}

/** Lowers the priority of this process to that of another one. It never raises it. */
export function lowerPriorityTo(pid: number): void {
  try {
    renice(process.pid, Math.max(getPriority(), getPriority(pid)));
  } catch {
    // The other process has ended meanwhile.
  }
}
