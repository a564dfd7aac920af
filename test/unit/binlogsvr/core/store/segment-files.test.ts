import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { Prng } from '../../../../../base/prng.ts';
import {
  listSegments,
  readBytes,
  readRecords,
  segmentPath,
} from '../../../../../binlogsvr/core/store/segment-files.ts';
import { HEADER_BYTES, type Slot } from '../../../../../binlogsvr/core/store/segment-format.ts';
import { entry, Segments } from './segment-records.ts';
import { outcomeOf, scratch, spyOnFiles } from './store-spies.ts';

describe('the segment files', () => {
  it('are listed in order, without the other files of their folder', async () => {
    const folder = await scratch();
    for (const segment of [10, 2, 4_000_000_000, 9]) await writeFile(segmentPath(folder, segment), '');
    for (const name of ['3.seg', '0000000004.seg.bak', 'x0000000005.seg']) await writeFile(join(folder, name), '');
    expect(await listSegments(folder)).toEqual([2, 9, 10, 4_000_000_000]);
  });

  it('count as lost if they are missing, but not if the disk fails', async () => {
    const folder = await scratch();
    await mkdir(segmentPath(folder, 1));
    await writeFile(segmentPath(folder, 2), 'abcdef');
    expect(await listSegments(join(folder, 'gone'))).toEqual([]);
    expect(await outcomeOf(listSegments(segmentPath(folder, 2)))).toBe('ENOTDIR');
    expect(await outcomeOf(readBytes(folder, 1, 0, 10))).toBe('STORE_IO');
    expect(`${await readBytes(folder, 2, 2, 10)}`).toBe('cdef');
    expect(await readBytes(folder, 3, 0, 10)).toHaveLength(0);
  });

  it('are read to the end by a disk that returns a few bytes at a time', async () => {
    const folder = await scratch();
    const file = Buffer.from('abcdefghijklmnop');
    await writeFile(segmentPath(folder, 1), file);
    (await spyOnFiles('read')).mockImplementation(async (...args) => {
      const [into, at, length, position] = args as [Buffer, number, number, number];
      expect(at + length).toBeLessThanOrEqual(into.length);
      return { bytesRead: file.copy(into, at, position, position + Math.min(3, length)) };
    });
    expect(`${await readBytes(folder, 1, 4, 10)}`).toBe('efghijklmn');
  });

  it('give each slot its own record or none, in whatever order the slots lie', async () => {
    const random = new Prng(1);
    const files = new Segments(await scratch());
    const known = Array.from({ length: 24 }, (_, i): readonly [Slot, number | null] => {
      if (i % 8 === 7) files.beginNext();
      const slot = files.append(entry(i + 1, 'x'.repeat(random.pick([1, 100, 3000]))))[0] as Slot;
      if (i % 5 === 1) files.damage(slot);
      // A record that is sound in itself may be an older one, which lay in the same place.
      return i % 5 === 2 ? [{ ...slot, crc: slot.crc + 1 }, null] : [slot, i % 5 === 1 ? null : i + 1];
    });
    for (let round = 0; round < 25; round += 1) {
      const wanted =
        round < 5 ? known.filter(() => random.chance(2, 3)) : known.slice(16).map(() => random.pick(known));
      const records = await readRecords(
        files.folder,
        wanted.map(([slot]) => slot),
      );
      expect(records.map((record) => record?.instance ?? null)).toEqual(wanted.map(([, instance]) => instance));
    }
  });

  it('are not read into memory where they lie between two distant records', async () => {
    const files = new Segments(await scratch());
    const slots = files.append(entry(1, 'x'.repeat(9000)), entry(2), entry(3, 'x'.repeat(9000)), entry(4));
    const read = await spyOnFiles('read');
    await readRecords(files.folder, [slots[1], slots[3]] as Slot[]);
    expect(read.mock.calls.map(([into]) => (into as Buffer).length)).toEqual([HEADER_BYTES + 2, HEADER_BYTES + 2]);
  });
});
