// Remembers when each append was applied, so that lag can be given as a time.

import type { InstanceId, MonoMs } from '../../../base/brands.ts';

/** Appends that come within this count as one. */
const MARK_MS = 20;
/** Beyond this many marks, the oldest are merged. */
export const MARKS_MAX = 4096;

/** Appends up to `upTo`, the first of them applied at `at`. */
type Mark = Readonly<{ upTo: InstanceId; at: MonoMs }>;

/** Remembers when each append was applied here, so that a MySQL's lag can be given as a time. */
export class AppendTimes {
  #marks: Mark[] = [];

  applied(instance: InstanceId, now: MonoMs): void {
    const last = this.#marks.at(-1);
    if (last !== undefined && now - last.at < MARK_MS) {
      this.#marks[this.#marks.length - 1] = { upTo: instance, at: last.at };
      return;
    }
    this.#marks.push({ upTo: instance, at: now });
    if (this.#marks.length > MARKS_MAX) this.#thin();
  }

  /** Returns the age at `sampledAt` of the oldest append after the index `executed`. */
  lagMs(executed: InstanceId, sampledAt: MonoMs): number {
    let low = 0;
    let high = this.#marks.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#marks[middle] as Mark).upTo > executed) high = middle;
      else low = middle + 1;
    }
    const first = this.#marks[low];
    return first === undefined ? 0 : Math.max(0, sampledAt - first.at);
  }

  /** Merges the marks of the older half in pairs, keeping the longer lag of each pair. */
  #thin(): void {
    const half = this.#marks.length >>> 1;
    const older: Mark[] = [];
    for (let i = 0; i < half; i += 2) {
      const first = this.#marks[i] as Mark;
      const second = this.#marks[i + 1] as Mark;
      older.push({ upTo: second.upTo, at: first.at });
    }
    this.#marks = [...older, ...this.#marks.slice(half + (half % 2))];
  }
}
