/** Tells a real difference between two running sides from DDL that is on its way, without any lock. */
import { delay } from '../../base/async.ts';
import { PhxError } from '../../base/errors.ts';
import { systemClock as clock } from '../../base/system/system-clock.ts';
import { Obstacle } from '../../compare/node-reader.ts';
import { onBoth, type ProofReader } from './proof-reader.ts';
import type { StandbySnapshots } from './standby-snapshots.ts';

/** A difference is real if it is the same in this many looks in a row. */
const SAME_LOOKS = 5;
const LOOKS_MAX = 30;
const FAILURES_MAX = 5;
const PAUSE_MS = 50;

/** Reads the same on both sides in new snapshots, and does so again if DDL or a failover gets in the way. */
export async function readBoth<T>(
  snapshots: StandbySnapshots,
  read: (reader: ProofReader) => Promise<T>,
): Promise<[origin: T, copy: T]> {
  for (let failures = 1; ; failures += 1) {
    const { readers } = await snapshots.fresh();
    try {
      return await onBoth(readers, read);
    } catch (error) {
      if (!isPassing(error)) throw error;
      if (failures === FAILURES_MAX) throw new PhxError('MYSQL_DOWN', error.message);
      await delay(clock, PAUSE_MS * failures);
    }
  }
}

/** Another snapshot may not have this error. */
export const isPassing = (error: unknown): error is Error =>
  error instanceof Obstacle || (error instanceof PhxError && error.retryable);

/**
 * `look` returns what differs now, by name, with details that JSON can hold. The result has those that differ at every
 * look. One look that finds an object equal is enough, because it can differ again only through later DDL.
 */
export async function lastingDifferences<T>(
  look: () => Promise<ReadonlyMap<string, T>>,
): Promise<ReadonlyMap<string, T>> {
  let left = await look();
  for (let [looks, same] = [1, 1]; left.size > 0 && same < SAME_LOOKS; looks += 1) {
    if (looks === LOOKS_MAX)
      throw new PhxError('MYSQL_DOWN', `DDL has changed ${[...left.keys()][0]} each time that it was read.`, {
        hint: 'Pause that DDL, and run the command again.',
      });
    await delay(clock, PAUSE_MS);
    const before = left;
    left = new Map([...(await look())].filter(([name]) => before.has(name)));
    const isSame = [...left].every(([name, now]) => JSON.stringify(now) === JSON.stringify(before.get(name)));
    same = isSame ? same + 1 : 1;
  }
  return left;
}

export type Unequal<T> = Readonly<{ origin: T | undefined; copy: T | undefined }>;

/** Returns the entries that only one side has, and those that `isEqual` rejects. */
export function unequalEntries<T>(
  [origin, copy]: readonly [ReadonlyMap<string, T>, ReadonlyMap<string, T>],
  isEqual: (origin: T, copy: T) => boolean,
): ReadonlyMap<string, Unequal<T>> {
  const pairs = [...new Set([...origin.keys(), ...copy.keys()])]
    .sort()
    .map((name) => [name, { origin: origin.get(name), copy: copy.get(name) }] as const);
  return new Map(
    pairs.filter(
      ([, pair]) => pair.origin === undefined || pair.copy === undefined || !isEqual(pair.origin, pair.copy),
    ),
  );
}
