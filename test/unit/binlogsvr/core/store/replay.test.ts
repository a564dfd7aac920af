import { readFile, rm, truncate, writeFile } from 'node:fs/promises';
import { describe, expect, it } from 'vitest';
import { instanceId } from '../../../../../base/brands.ts';
import { emptyCheckpoint } from '../../../../../binlogsvr/core/store/ledger.ts';
import { replay, settleEnd } from '../../../../../binlogsvr/core/store/replay.ts';
import { listSegments, segmentPath } from '../../../../../binlogsvr/core/store/segment-files.ts';
import { endOf, type Slot } from '../../../../../binlogsvr/core/store/segment-format.ts';
import type { DurableHint } from '../../../../../binlogsvr/core/store/store-state.ts';
import { entry, MARKER, Segments } from './segment-records.ts';
import { scratch, spyOnFiles, watchSyncs } from './store-spies.ts';

/** The groups of each segment. The checkpoint follows the second group. Instance 7 was never accepted. */
const LAYOUT = [[[2, 1]], [[3], [6]], [[5], [8, 4]]];
const RECORDS = LAYOUT.flat(2).length;

async function written() {
  const files = new Segments(await scratch());
  const slots = new Map<number, Slot>();
  for (const groups of LAYOUT) {
    for (const group of groups) {
      const records = group.map((instance, i) => ({ ...entry(instance), seq: slots.size + i + 1 }));
      for (const [i, slot] of files.append(...records).entries()) slots.set(group[i] as number, slot);
    }
    files.beginNext();
  }
  const slotOf = (instance: number): Slot => slots.get(instance) as Slot;
  const open = [2, 1, 3].map((instance) => [instanceId(instance), slotOf(instance)] as const);
  const checkpoint = { ...emptyCheckpoint(endOf(slotOf(3))), seq: 3, open };
  const replayed = (applied = 0, hint: Partial<DurableHint> = {}) => {
    const saved = applied === 0 ? null : { appliedIndex: instanceId(applied), json: '{}' };
    return replay(files.folder, MARKER, checkpoint, saved, { seq: 0, position: 0, ...hint });
  };
  return { files, slotOf, replayed };
}

describe('the replay after a checkpoint', () => {
  it('reports the values above the saved state in order, and has amnesia if the state is beyond a hole', async () => {
    const { slotOf, replayed } = await written();
    for (let applied = 0; applied <= 6; applied += 1) {
      const { ledger, tail, amnesia, lastGroupOffset } = await replayed(applied);
      expect([amnesia, ledger.durableSeq, ledger.end, lastGroupOffset]).toEqual([
        null,
        RECORDS,
        endOf(slotOf(4)),
        slotOf(8).offset,
      ]);
      expect(tail.map(({ value }) => `${value}`)).toEqual([1, 2, 3, 4, 5, 6, 8].slice(applied).map((i) => `v${i}`));
    }
    for (const applied of [7, 8])
      expect((await replayed(applied)).amnesia).toBe('log entry 7 was applied and is missing');
  });

  it('has amnesia exactly if the hint names more than is there', async () => {
    const { files, replayed } = await written();
    const { position } = files.end;
    expect((await replayed(0, { seq: RECORDS, position })).amnesia).toBeNull();
    expect((await replayed(0, { seq: RECORDS + 1 })).amnesia).toMatch(/record 8 was durable/);
    expect((await replayed(0, { position: position + 1 })).amnesia).toMatch(/bytes of records were durable/);
  });

  it.each([1, 2, 3, 5, 6])('has amnesia if the record of instance %i is damaged, applied or not', async (instance) => {
    const { files, slotOf, replayed } = await written();
    files.damage(slotOf(instance));
    for (const applied of [0, 3]) expect((await replayed(applied)).amnesia).toMatch(`log entry ${instance}`);
  });

  it('takes a damaged last group for a torn one only if no hint says that it was on disk', async () => {
    const { files, slotOf, replayed } = await written();
    files.damage(slotOf(4));
    const { amnesia, ledger, lastGroupOffset } = await replayed();
    expect([amnesia, ledger.end, lastGroupOffset]).toEqual([null, endOf(slotOf(5)), 0]);
    for (const hint of [{ seq: RECORDS }, { position: files.end.position }]) {
      expect((await replayed(0, hint)).amnesia).toBe('acceptor record 7 (log entry 4) is damaged');
    }
  });

  it('has amnesia if the segment of the checkpoint has lost its end, or is gone', async () => {
    const { files, slotOf, replayed } = await written();
    await truncate(segmentPath(files.folder, 2), slotOf(6).offset);
    expect((await replayed()).amnesia).toBe('acceptor record 4 is missing');
    await rm(segmentPath(files.folder, 2));
    expect((await replayed()).amnesia).toBe('segment 2 is missing');
  });
});

describe('the end of the files', () => {
  it('loses what follows it and nothing else', async () => {
    const { files, slotOf } = await written();
    const before = await readFile(segmentPath(files.folder, 2));
    const synced = await watchSyncs(files.folder);
    const end = endOf(slotOf(3));
    await settleEnd(files.folder, end, 0);
    expect(await listSegments(files.folder)).toEqual([1, 2]);
    expect(await readFile(segmentPath(files.folder, 2))).toEqual(before.subarray(0, end.offset));
    expect(synced).toEqual(['.: 0000000001.seg 0000000002.seg', `0000000002.seg: ${end.offset} bytes`]);
  });

  it('is written again before it is synced, because a failed sync leaves pages that only look clean', async () => {
    const folder = await scratch();
    await writeFile(segmentPath(folder, 1), 'earlier|newest\0\0\0\0\0\0\0\0\0\0\0\0');
    const disk = Buffer.alloc(14, '?');
    (await spyOnFiles('write')).mockImplementation(async (...args) => {
      const [bytes, at, length, position] = args as [Buffer, number, number, number];
      expect(position + length).toBe(disk.length);
      return { bytesWritten: bytes.copy(disk, position, at, at + Math.min(4, length)) };
    });
    let synced = '';
    (await spyOnFiles('datasync')).mockImplementation(async () => (synced = `${disk}`));
    await settleEnd(folder, { segment: 1, offset: 14, position: 14 }, 8);
    expect(synced).toBe('????????newest');
  });
});
