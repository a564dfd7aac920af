// Records which process wrote which records of the store, so that peers can notice a store that was rolled back.

import type { LogStore } from './store-port.ts';

/**
 * Records which process wrote which records of a store. Each process that opens the store is one incarnation.
 *
 * Sequence numbers alone cannot distinguish a store from a restored older image of it. The restored store continues
 * counting and soon has as many records, with different contents. So before it sends or writes anything else, every
 * process that opens the store saves the number of its first record:
 *
 *   record        1 2 3 4 5 6 7 8 9 10 11 12      An image taken at 8 and restored after 12 has
 *   incarnation   A A A A A B B B B B  B  B       1 to 5 from A, 6 to 8 from B, and 9 onward from C.
 *
 * A peer that saw record 10 from B refuses a store in which C wrote record 10.
 */
export type Incarnation = Readonly<{
  /** The random id of the process. It is never 0. */
  incarnation: number;
  firstSeq: number;
}>;

/** A record that a peer saw, and the incarnation that wrote it (0 if that is unknown). */
export type StorePosition = Readonly<{ seq: number; incarnation: number }>;

/**
 * The most incarnations that a store remembers. Those that wrote nothing do not count. The writer of a record before
 * the oldest remembered incarnation is unknown.
 */
export const INCARNATIONS_MAX = 128;

/** This key is stored, so it must not be renamed. */
const META = 'lives';

/**
 * Saves a new incarnation, which is on disk when this resolves. Returns all remembered incarnations, this one last.
 * @throws PhxError STORE_IO
 */
export async function beginIncarnation(store: LogStore, incarnation: number): Promise<readonly Incarnation[]> {
  const firstSeq = store.durableSeq + 1;
  const json = await store.getMeta(META);
  const before = json === null ? [] : (JSON.parse(json) as [number, number][]);
  const kept = before.filter(([, first]) => first < firstSeq).slice(1 - INCARNATIONS_MAX);
  const incarnations: [number, number][] = [...kept, [incarnation, firstSeq]];
  await store.putMeta(META, JSON.stringify(incarnations));
  return incarnations.map(([id, first]) => ({ incarnation: id, firstSeq: first }));
}

/** Returns the incarnation that wrote record `seq`, or 0 if that is unknown. */
export function writerOf(incarnations: readonly Incarnation[], seq: number): number {
  return incarnations.findLast(({ firstSeq }) => firstSeq <= seq)?.incarnation ?? 0;
}

/** Tells whether a store with these incarnations and records up to `durableSeq` still has a record that a peer saw. */
export function stillHas(
  incarnations: readonly Incarnation[],
  durableSeq: number,
  { seq, incarnation }: StorePosition,
): boolean {
  if (durableSeq < seq) return false;
  const writer = writerOf(incarnations, seq);
  return incarnation === 0 || writer === 0 || writer === incarnation;
}
