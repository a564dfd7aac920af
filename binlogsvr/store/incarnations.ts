import type { LogStore } from './store-port.ts';

/**
 * Which process wrote which of a store's records. Numbers alone do not tell a store from an older image of itself: that one, too, goes on
 * counting, and soon has as many records, of another content. So every process that opens a store writes down, before it says or
 * writes anything else, from which record on the records are its own:
 *
 *      record     1 2 3 4 5 6 7 8 9 10 11 12            image taken at 8, restored after 12:
 *      life       A A A A A B B B B B  B  B                       1 … 5 A, 6 … 8 B, 9 … C
 *                                                        who saw record 10 of B refuses a store in which C wrote it
 */
export type Life = Readonly<{
  /** Of the process, at random; never 0. */
  incarnation: number;
  firstSeq: number;
}>;

/** A record somebody saw; `life`: of the process that wrote it, 0: not known. */
export type StorePosition = Readonly<{ seq: number; life: number }>;

/** Lives that wrote nothing do not count. Of a record before the oldest that is remembered nobody knows who wrote it. */
export const LIVES_MAX = 128;

const META = 'lives';

/** Begins a life: on disk when it resolves. Answers with all that are remembered, this one last. @throws PhxError STORE_IO */
export async function beginLife(store: LogStore, incarnation: number): Promise<readonly Life[]> {
  const firstSeq = store.durableSeq + 1;
  const json = await store.getMeta(META);
  const before = json === null ? [] : (JSON.parse(json) as [number, number][]);
  const kept = before.filter(([, first]) => first < firstSeq).slice(1 - LIVES_MAX);
  const lives: [number, number][] = [...kept, [incarnation, firstSeq]];
  await store.putMeta(META, JSON.stringify(lives));
  return lives.map(([life, first]) => ({ incarnation: life, firstSeq: first }));
}

/** Whose record that is; 0: nobody knows. */
export function writerOf(lives: readonly Life[], seq: number): number {
  return lives.findLast(({ firstSeq }) => firstSeq <= seq)?.incarnation ?? 0;
}

/** Whether a store with these lives, and records up to `durableSeq`, still has the record that was seen. */
export function stillHas(lives: readonly Life[], durableSeq: number, { seq, life }: StorePosition): boolean {
  if (durableSeq < seq) return false;
  const writer = writerOf(lives, seq);
  return life === 0 || writer === 0 || writer === life;
}
