import type { Step } from './transactions.ts';

// This file checks that the reads within one transaction are consistent with each other and with its writes.

/** `allowed` means that InnoDB behaves this way at REPEATABLE READ. */
export type InternalFault = Readonly<{ message: string; allowed: boolean }>;

/**
 * Checks that a transaction sees its own writes and its earlier reads. At REPEATABLE READ it reads the newest version
 * of a row that it has changed, so earlier appends of others may come into view.
 */
export function internalFaults(steps: readonly Step[]): readonly InternalFault[] {
  const faults: InternalFault[] = [];
  /**
   * What the transaction knows of each key. `whole` means the entire list and not only its end. `changed` means that it
   * has appended since its last read.
   */
  const known = new Map<number, { list: number[]; whole: boolean; changed: boolean }>();
  for (const [f, key, what] of steps) {
    const before = known.get(key);
    if (f === 'append') {
      if (before === undefined) known.set(key, { list: [what], whole: false, changed: true });
      else {
        before.list.push(what);
        before.changed = true;
      }
      continue;
    }
    if (what === null) continue;
    if (before !== undefined) {
      const end = what.slice(-before.list.length);
      const same = before.list.length === 0 || equal(end, before.list);
      const whole = !before.whole || what.length === before.list.length;
      if (!same || !whole) {
        const allowed = before.changed && before.whole && ownRowReadNew(before.list, what);
        faults.push({ message: `key ${key} read as [${what.join(' ')}] after [${before.list.join(' ')}]`, allowed });
      }
    }
    known.set(key, { list: [...what], whole: true, changed: false });
  }
  return faults;
}

/** True if the list begins with what was seen before and ends with the own appends, with those of others in between. */
function ownRowReadNew(before: readonly number[], now: readonly number[]): boolean {
  if (now.length <= before.length) return false;
  let shared = 0;
  while (shared < before.length && before[shared] === now[shared]) shared += 1;
  const own = before.slice(shared);
  return own.length > 0 && equal(now.slice(-own.length), own);
}

const equal = (a: readonly number[], b: readonly number[]): boolean =>
  a.length === b.length && a.every((each, i) => each === b[i]);
