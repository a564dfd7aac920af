import { expect, test, vi } from 'vitest';
import { monoMs, nodeId } from '../../../../../base/brands.ts';
import { Prng } from '../../../../../base/prng.ts';
import { PeerWatermarks } from '../../../../../binlogsvr/core/peers/peer-watermarks.ts';
import type { Incarnation } from '../../../../../binlogsvr/core/store/incarnations.ts';
import { DEFAULT_PACE } from '../../../../../binlogsvr/core/upkeep-pace.ts';
import { helloOf } from './hellos.ts';

const PEER = nodeId(2);
const STORE = helloOf(2).storeId;

/** Returns the part of this node's store that the watermarks use. Each `start` is a new process. */
function ownStore() {
  const meta = new Map<string, string>();
  const store = {
    durableSeq: 0,
    getMeta: async (key: string) => meta.get(key) ?? null,
    putMeta: vi.fn(async (key: string, value: string) => void meta.set(key, value)),
    markForgotten: vi.fn(async () => {}),
  };
  let incarnation = 100;
  return { meta, store, start: () => PeerWatermarks.load(store as never, ++incarnation) };
}

test('In random histories, a peer is refused exactly if it lacks the newest record that it has confirmed.', async () => {
  let refusals = 0;
  for (let seed = 1; seed <= 100; seed += 1) {
    const random = new Prng(seed);
    const { start } = ownStore();
    let watermarks = await start();
    let now = 0;
    let incarnation = 0;
    /** The peer's disk has the writer of each record. */
    let disk = { records: [] as number[], lives: [] as Incarnation[] };
    const images = [disk];
    let confirmed = { seq: 0, incarnation: 0 };
    const write = (): void => {
      disk = { ...disk, records: [...disk.records, ...Array(random.below(3)).fill(incarnation)] };
      images.push(disk);
    };
    const note = (): void => {
      if (disk.records.length > confirmed.seq)
        confirmed = { seq: disk.records.length, incarnation: disk.records.at(-1)! };
    };
    for (let life = 0; life < 8; life += 1) {
      if (random.chance(1, 3)) disk = random.pick(images);
      const firstSeq = disk.records.length + 1;
      const earlier = disk.lives.filter((each) => each.firstSeq < firstSeq);
      disk = { ...disk, lives: [...earlier, { incarnation: ++incarnation, firstSeq }] };
      write();
      const hello = helloOf(2, { incarnation, durableSeq: disk.records.length, lives: disk.lives });
      const hasLost = (disk.records[confirmed.seq - 1] ?? 0) !== confirmed.incarnation;
      expect(watermarks.wentBack(hello), `seed ${seed}`).toEqual(hasLost ? confirmed : null);
      expect(watermarks.check(hello) !== null, `seed ${seed}`).toBe(hasLost);
      refusals += Number(hasLost);
      if (hasLost) continue;
      note();
      if (random.chance(1, 2)) await watermarks.save();
      for (let votes = random.below(3); votes > 0; votes -= 1) {
        write();
        note();
        // Messages and hellos of one process may arrive late, and in any order.
        for (const seq of [disk.records.length, random.below(disk.records.length + 1)])
          watermarks.confirmed(PEER, STORE, seq);
        if (random.chance(1, 3)) expect(watermarks.check(hello), `seed ${seed}`).toBeNull();
      }
      if (random.chance(1, 2)) {
        now += DEFAULT_PACE.floorsMs;
        await watermarks.tick(monoMs(now));
        watermarks = await start();
      }
    }
  }
  expect(refusals).toBeGreaterThan(100);
});

test('The watermarks keep their stored form, and those of a release without writers are read.', async () => {
  const { meta, start } = ownStore();
  meta.set('peer-floors', '[[3,[["old",7]]]]');
  const watermarks = await start();
  expect(watermarks.wentBack(helloOf(3, { storeId: 'old', durableSeq: 6 }))).toEqual({ seq: 7, incarnation: 0 });
  watermarks.check(helloOf(2, { incarnation: 5, durableSeq: 4, lives: [{ incarnation: 5, firstSeq: 1 }] }));
  // This peer's build does not say which process wrote its records.
  watermarks.check(helloOf(4, { incarnation: 6, durableSeq: 1 }));
  watermarks.confirmed(nodeId(4), 'store 4', 2);
  watermarks.confirmed(nodeId(4), 'a store that has not said hello', 3);
  await watermarks.save();
  expect(meta.get('peer-floors')).toBe('[[3,[["old",7,0]]],[2,[["store 2",4,5]]],[4,[["store 4",2,0]]]]');
});

test('The writer of a record stays known while the peer runs a build that does not name writers.', async () => {
  const watermarks = await ownStore().start();
  const writtenBy = (incarnation: number) =>
    helloOf(2, { incarnation, durableSeq: 4, lives: [{ incarnation, firstSeq: 1 }] });
  watermarks.check(writtenBy(5));
  expect(watermarks.check(helloOf(2, { incarnation: 6, durableSeq: 4 }))).toBeNull();
  expect(watermarks.wentBack(writtenBy(7))).toEqual({ seq: 4, incarnation: 5 });
});

test('Of each node, the four stores that have said hello last are remembered.', async () => {
  const watermarks = await ownStore().start();
  watermarks.check(helloOf(3, { durableSeq: 5 }));
  for (const storeId of 'abcdae') watermarks.check(helloOf(2, { storeId, durableSeq: 5 }));
  const isKnown = (node: number, storeId: string) => watermarks.wentBack(helloOf(node, { storeId, incarnation: 2 }));
  expect([...'abcde'].filter((storeId) => isKnown(2, storeId))).toEqual([...'acde']);
  expect(isKnown(3, 'store 3')).not.toBeNull();
});

test('Saves do not overlap, and what is confirmed during one is in the next.', async () => {
  const { store, start } = ownStore();
  const watermarks = await start();
  watermarks.check(helloOf(2, { durableSeq: 5 }));
  const written = Promise.withResolvers<undefined>();
  store.putMeta.mockClear().mockReturnValueOnce(written.promise);
  void watermarks.save();
  watermarks.confirmed(PEER, STORE, 6);
  const saving = watermarks.save();
  expect(store.putMeta).toHaveBeenCalledOnce();
  written.resolve(undefined);
  await saving;
  await watermarks.save();
  expect((await start()).wentBack(helloOf(2, { durableSeq: 5 }))?.seq).toBe(6);
});

test.each([
  [{ seq: 5, incarnation: 101 }, false],
  [{ seq: 5, incarnation: 0 }, false],
  [{ seq: 6, incarnation: 101 }, true],
  [{ seq: 5, incarnation: 99 }, true],
])('A peer that has seen %o makes a store of five records give itself up: %s.', async (seen, givesUp) => {
  const { store, start } = ownStore();
  const watermarks = await start();
  store.durableSeq = 5;
  for (const by of [2, 3]) watermarks.refused(nodeId(by), seen);
  expect(store.markForgotten).toHaveBeenCalledTimes(Number(givesUp));
  const code = await watermarks.tick(monoMs(0)).catch((error) => error.code);
  expect(code).toBe(givesUp ? 'AMNESIA' : undefined);
});
