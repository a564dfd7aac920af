// Tells the tests which tier they run in: `npm test`, the rest of CI, or the full tier.

import type { TestOptions } from 'vitest';
import { findProgram } from '../../node/process/launcher.ts';

const TIER = process.env['PHXSQL_TIER'];

/** True in the full tier. `.ci/run full` repeats the whole of an ordinary file that asks this, so prefer EXTRA there. */
export const FULL = TIER === 'full' || TIER === 'rest' || TIER === 'extra';
/** True under `npm run test:ci`. */
export const CI = TIER === 'ci';

export const TAGS = [{ name: 'extra' }, { name: 'final' }];
/** The options of a case that only the full tier runs. `.ci/run full` runs it without the ordinary cases of its file. */
export const EXTRA: TestOptions = { tags: ['extra'] };
export const extraIf = (isExtra: boolean): TestOptions => (isExtra ? EXTRA : {});
/** The options of an ordinary case that checks what the cases before it have left. It also runs after the extra ones. */
export const FINAL: TestOptions = { tags: ['final'] };

/** Chooses a size or a number of repetitions. PHXSQL_COUNTS=large asks for the large ones, in any tier. */
export function count<T = number>(large: T, small: T): T {
  return process.env['PHXSQL_COUNTS'] === 'large' ? large : small;
}

/**
 * Tells whether a test can run. `missing` says what it lacks here, and is null if it lacks nothing. CI must not skip
 * such a test, so there this throws.
 */
export function requireInCi(missing: string | null): boolean {
  if (CI && missing !== null) throw new Error(`CI must run this test, but ${missing}`);
  return canRun(missing);
}

export const hasProgram = (name: string): boolean =>
  requireInCi(findProgram(name) === null ? `${name} is not installed` : null);

/** Like requireInCi, for what CI cannot install, such as a feature of the kernel. It only says why a test is skipped. */
export function canRun(missing: string | null): boolean {
  if (missing === null || missing === '') return true;
  console.log(`A test is skipped: ${missing}`);
  return false;
}
