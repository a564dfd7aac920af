// Changes the nice value of a whole process. Linux keeps one for each thread.

import { readdirSync, readFileSync } from 'node:fs';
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

/** Changes a process and all that it has started. One that has the value already keeps the priorities of its threads. */
export function reniceTree(pid: number, nice: number): void {
  try {
    if (getPriority(pid) !== nice) renice(pid, nice);
  } catch {
    return; // The process has ended.
  }
  for (const child of childrenOf(pid)) reniceTree(child, nice);
}

/** Returns the processes that a process's main thread has started. */
export function childrenOf(pid: number): readonly number[] {
  try {
    return readFileSync(`/proc/${pid}/task/${pid}/children`, 'latin1').match(/\d+/g)?.map(Number) ?? [];
  } catch {
    return [];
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
