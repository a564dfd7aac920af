import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { instanceId } from '../../../../../base/brands.ts';
import { Prng } from '../../../../../base/prng.ts';
import { blockKey } from '../../../../../binlogsvr/core/store/index-format.ts';
import { emptyCheckpoint, Ledger } from '../../../../../binlogsvr/core/store/ledger.ts';
import { LogIndex } from '../../../../../binlogsvr/core/store/log-index.ts';
import { LogReader } from '../../../../../binlogsvr/core/store/log-reader.ts';
import { segmentPath } from '../../../../../binlogsvr/core/store/segment-files.ts';
import { type Content, KIND, type Slot } from '../../../../../binlogsvr/core/store/segment-format.ts';
import { FIRST_PLACE } from '../../../../../binlogsvr/core/store/segment-writer.ts';
import { openDatabase } from '../../../../../binlogsvr/core/store/store-database.ts';
import { baseAt } from './log-store-purge-contract.ts';
import { B1 } from './log-store-values.ts';
import { entry, Segments } from './segment-records.ts';
import { outcomeOf, scratch } from './store-spies.ts';

const upTo = (last: number): number[] => Array.from({ length: last }, (_, i) => i + 1);
const entriesUpTo = (last: number): Content[] => upTo(last).map((instance) => entry(instance));

async function newLog() {
  const files = new Segments(await scratch());
  const db = await openDatabase(join(files.folder, 'index'), true);
  onTestFinished(() => db.close());
  const index = new LogIndex(db);
  const ledger = new Ledger(emptyCheckpoint(FIRST_PLACE));
  const reader = new LogReader(files.folder, ledger, index);
  const write = (...records: readonly Content[]): Slot[] => {
    const slots = files.append(...records);
    for (const [i, record] of records.entries()) ledger.note(record, slots[i] as Slot);
    return slots;
  };
  const seal = async (applied: number): Promise<void> => {
    ledger.takeApplied(baseAt(applied));
    const plan = ledger.planCheckpoint();
    await index.put(plan.blocks, plan.checkpoint);
    ledger.noteCheckpoint(plan);
  };
  const purge = (last: number) => write({ ...entry(0, JSON.stringify(baseAt(last))), kind: KIND.base });
  const read = async (from: number, maxBytes = 1 << 20): Promise<string[]> =>
    (await reader.read(instanceId(from), maxBytes)).map(({ value }) => `${value}`);
  return { files, db, index, reader, write, seal, purge, read };
}

describe('LogReader', () => {
  it.each([128, 131])('reads all of a log of %i from each edge of a block, and knows its size', async (last) => {
    const { files, reader, write, seal, purge, read } = await newLog();
    const slots = write(...entriesUpTo(last));
    await seal(last);
    for (const from of [1, 63, 64, 65, 127, 128, 129, 131, 132]) {
      expect(await read(from)).toEqual(
        upTo(last)
          .slice(from - 1)
          .map((i) => `v${i}`),
      );
      const { position } = slots[from - 1] ?? files.end;
      expect(await reader.bytesFrom(instanceId(from))).toBe(files.end.position - position);
    }
    purge(70);
    expect(await reader.bytesFrom(instanceId(1))).toBe(files.end.position - (slots[70] as Slot).position);
    expect([await outcomeOf(read(70)), await read(71, 6)]).toEqual(['PURGED', ['v71', 'v72']]);
  });

  it('returns at most 4096 entries, however small they are', async () => {
    const { write, read } = await newLog();
    write(...upTo(4100).map((instance) => entry(instance, '')));
    expect((await read(1)).length).toBe(4096);
  });

  it("never returns another instance's value, whatever the index says", async () => {
    const { index, write, seal, read } = await newLog();
    const slots = write(...entriesUpTo(64));
    await seal(64);
    await index.put([{ last: instanceId(64), slots: slots.with(2, slots[3] as Slot), laterSegment: 1 }], null);
    expect([await read(1), await outcomeOf(read(3))]).toEqual([['v1', 'v2'], 'STORE_CORRUPT']);
    await index.putRepair(instanceId(3), slots[4] as Slot);
    expect([await read(1), await outcomeOf(read(3))]).toEqual([['v1', 'v2'], 'STORE_CORRUPT']);
  });

  it('does not take a purge during a read for damage', async () => {
    const { files, write, seal, purge, read } = await newLog();
    write(...entriesUpTo(128));
    await seal(128);
    await rm(segmentPath(files.folder, 1));
    files.beginNext();
    const reading = outcomeOf(read(1));
    purge(64);
    expect(await reading).toBe('PURGED');
  });

  it('tells what is left of a damaged value, sealed or not', async () => {
    const { files, reader, write, seal } = await newLog();
    const slots = write(...entriesUpTo(66));
    await seal(66);
    for (const instance of [1, 64, 65]) {
      files.damage(slots[instance - 1] as Slot);
      const remains = await reader.remains(instanceId(instance));
      const fitting = ['v1', 'v64', 'v65'].filter((value) => remains?.fits(Buffer.from(value)));
      expect([remains?.ballot, fitting]).toEqual([B1, [`v${instance}`]]);
    }
    await rm(segmentPath(files.folder, 1));
    expect(await reader.remains(instanceId(66))).toBeNull();
  });

  it('has no value for a record that migration found damaged, and trusts only an intact note of its slot', async () => {
    const { files, reader, write, read } = await newLog();
    const note = JSON.stringify({ seq: 1, crc: 2, length: 3 });
    const slots = write(...[note, note, ''].map((text, i) => ({ ...entry(i + 1, text), kind: KIND.damaged })));
    files.damage(slots[1] as Slot);
    for (const instance of [1, 2, 3]) {
      expect(await outcomeOf(read(instance))).toBe('STORE_CORRUPT');
      expect((await reader.remains(instanceId(instance)))?.ballot).toBe(instance === 1 ? B1 : undefined);
    }
  });

  it.each([1, 2, 3, 4])(
    'needs just the segments that a retained value or the replay needs, with seed %i',
    async (seed) => {
      const random = new Prng(seed);
      const { files, reader, write, seal, purge } = await newLog();
      // Except with seed 1, some values come long before their turn.
      const turns = upTo(200).map((instance) => ({
        instance,
        at: instance - (random.chance(seed - 1, 32) ? random.below(90) : 0),
      }));
      const segments: number[] = [];
      for (const { instance } of turns.sort((a, b) => a.at - b.at)) {
        if (seed === 1 || random.chance(1, 2)) files.beginNext();
        segments[instance - 1] = (write(entry(instance))[0] as Slot).segment;
      }
      purge(2);
      await seal(200);
      const checkpointed = files.end.segment;
      files.beginNext();
      for (let purged = 2; purged <= 200; purged += 1) {
        purge(purged);
        expect(await reader.oldestNeededSegment(), `${purged}`).toBe(Math.min(checkpointed, ...segments.slice(purged)));
      }
    },
  );

  it('needs every segment while a lost block hides where its values lie, and counts from the next known one', async () => {
    const { files, db, reader, write, seal, purge } = await newLog();
    const slots = write(...entriesUpTo(130));
    files.beginNext();
    purge(10);
    await seal(130);
    for (const last of [64, 128]) await db.del(blockKey(last));
    expect(await reader.oldestNeededSegment()).toBe(0);
    expect(await reader.bytesFrom(instanceId(64))).toBe(files.end.position - (slots[128] as Slot).position);
  });
});
