// Tells the tests which tier they run in: `npm test`, the rest of CI, or the full tier.

const TIER = process.env['PHXSQL_TIER'];

/** True under `npm run test:full`, which runs the full number of repetitions. The other tiers run fewer. */
export const FULL = TIER === 'full';
/** True under `npm run test:ci`. */
export const CI = TIER === 'ci';

export function count(full: number, quick: number): number {
  return FULL ? full : quick;
}

/**
 * Tells whether a test can run. `missing` says what it lacks here, and is null if it lacks nothing. CI must not skip
 * such a test, so there this throws.
 */
export function requireInCi(missing: string | null): boolean {
  if (missing === null) return true;
  if (CI) throw new Error(`CI must run this test, but ${missing}`);
  console.log(`A test is skipped: ${missing}`);
  return false;
}
