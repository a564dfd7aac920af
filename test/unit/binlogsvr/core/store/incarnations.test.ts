import { expect, test } from 'vitest';
import { instanceId, nodeId } from '../../../../../base/brands.ts';
import { Prng } from '../../../../../base/prng.ts';
import type { PeerHello } from '../../../../../binlogsvr/core/peers/peer-transport.ts';
import { PeerWatermarks } from '../../../../../binlogsvr/core/peers/peer-watermarks.ts';
import {
  beginIncarnation,
  INCARNATIONS_MAX,
  stillHas,
  writerOf,
} from '../../../../../binlogsvr/core/store/incarnations.ts';
import type { LogStore } from '../../../../../binlogsvr/core/store/store-port.ts';
import { MemoryDisk, MemoryLogStore } from '../../../../support/fakes/memory-store.ts';

/**
 * The minimal store that incarnations need. `records` holds the writer of each record, so a test can compare contents.
 */
class TinyStore {
  records: number[] = [];
  json: string | null = null;

  get durableSeq(): number {
    return this.records.length;
  }

  getMeta(): Promise<string | null> {
    return Promise.resolve(this.json);
  }

  putMeta(_key: string, value: string): Promise<void> {
    this.json = value;
    return Promise.resolve();
  }

  begin(incarnation: number) {
    return beginIncarnation(this as unknown as LogStore, incarnation);
  }
}

test('a store is distinguished from a restored image that has written more (the drawing above Incarnation)', async () => {
  const store = new TinyStore();
  await store.begin(10);
  store.records.push(10, 10, 10, 10, 10);
  await store.begin(11);
  store.records.push(11, 11, 11);
  const image = { records: [...store.records], json: store.json };
  store.records.push(11, 11, 11, 11);
  const seen = { seq: 10, incarnation: 11 };
  expect(stillHas(await store.begin(12), store.durableSeq, seen)).toBe(true);
  Object.assign(store, image);
  const incarnations = await store.begin(13);
  expect(stillHas(incarnations, store.durableSeq, seen)).toBe(false); // fewer records
  store.records.push(13, 13, 13);
  expect(stillHas(incarnations, store.durableSeq, seen)).toBe(false); // as many records, but different ones
  expect([0, 1, 5, 6, 8, 9].map((seq) => writerOf(incarnations, seq))).toEqual([0, 10, 10, 11, 11, 13]);
  expect(stillHas(incarnations, store.durableSeq, { seq: 8, incarnation: 11 })).toBe(true);
  // An older release reported only the sequence number.
  expect(stillHas(incarnations, store.durableSeq, { ...seen, incarnation: 0 })).toBe(true);
});

test('incarnations that wrote nothing, and the oldest beyond the bound, are forgotten', async () => {
  const store = new TinyStore();
  for (let i = 1; i <= 10; i += 1) await store.begin(i);
  store.records.push(10);
  expect(await store.begin(11)).toEqual([
    { incarnation: 10, firstSeq: 1 },
    { incarnation: 11, firstSeq: 2 },
  ]);
  for (let i = 12; i < 12 + 2 * INCARNATIONS_MAX; i += 1) {
    store.records.push(i);
    expect((await store.begin(i)).length).toBeLessThanOrEqual(INCARNATIONS_MAX);
  }
  const incarnations = await store.begin(999);
  expect(writerOf(incarnations, 1)).toBe(0);
  expect(stillHas(incarnations, store.durableSeq, { seq: 1, incarnation: 10 })).toBe(true); // The writer is unknown.
});

test('in random histories, exactly the records that the store has lost are found missing', async () => {
  for (let seed = 1; seed <= 300; seed += 1) {
    const random = new Prng(seed);
    const store = new TinyStore();
    const images: { records: number[]; json: string | null }[] = [];
    let incarnation = 1;
    let incarnations = await store.begin(incarnation);
    const seen: { seq: number; incarnation: number }[] = [];
    for (let step = 0; step < 40; step += 1) {
      const kind = random.below(10);
      if (kind < 6) {
        for (let n = random.below(3); n >= 0; n -= 1) store.records.push(incarnation);
        seen.push({ seq: store.durableSeq, incarnation: writerOf(incarnations, store.durableSeq) });
      } else if (kind === 6) images.push({ records: [...store.records], json: store.json });
      else {
        const image = kind === 7 ? images.at(random.below(images.length + 1)) : undefined;
        if (image !== undefined) Object.assign(store, { records: [...image.records], json: image.json });
        incarnation += 1;
        incarnations = await store.begin(incarnation);
      }
      for (const each of seen) {
        const isThere = store.records[each.seq - 1] === each.incarnation;
        expect(
          stillHas(incarnations, store.durableSeq, each),
          `seed ${seed} step ${step} ${JSON.stringify(each)}`,
        ).toBe(isThere);
      }
    }
  }
});

test('a peer refuses a store that went back and has gone on, also after a restart of its own', async () => {
  const open = async (disk: MemoryDisk, node: number) =>
    (await MemoryLogStore.open({ disk, cluster: 'test', node: nodeId(node), storeId: `s${node}`, clockWall: () => 0 }))
      .store;
  const disk = new MemoryDisk();
  const store = await open(disk, 1);
  const watermarks = await PeerWatermarks.load(store, 100);
  const hello = (incarnation: number, durableSeq: number, incarnations: PeerHello['lives']): PeerHello => ({
    node: nodeId(2),
    storeId: 's2',
    incarnation,
    durableSeq,
    chosenUpTo: instanceId(0),
    empty: false,
    founders: [],
    leaseAge: null,
    ...(incarnations === undefined ? {} : { lives: incarnations }),
  });
  const first = { incarnation: 7, firstSeq: 1 };
  expect(watermarks.check(hello(7, 8, [first]))).toBeNull();
  watermarks.confirmed(nodeId(2), 's2', 10);
  await watermarks.save();
  await store.close();
  const again = await PeerWatermarks.load(await open(disk, 1), 101);
  for (const each of [watermarks, again]) {
    const back = hello(8, 11, [first, { incarnation: 8, firstSeq: 9 }]);
    expect(each.wentBack(back)).toEqual({ seq: 10, incarnation: 7 });
    expect(each.check(back)).toContain('confirmed record 10 and now has another one');
    expect(each.check(hello(8, 9, [first, { incarnation: 8, firstSeq: 9 }]))).toContain('and now has 9');
    expect(each.check(hello(8, 11, [first, { incarnation: 8, firstSeq: 11 }]))).toBeNull();
  }

  // A store that a peer refuses marks itself as having lost records, unless it still has the record in question.
  const own = await PeerWatermarks.load(await open(new MemoryDisk(), 2), 8);
  own.refused(nodeId(1), { seq: 0, incarnation: 0 });
  await own.tick(0 as never);
  own.refused(nodeId(1), { seq: 10, incarnation: 7 });
  await expect(own.tick(0 as never)).rejects.toMatchObject({ code: 'AMNESIA' });
});
