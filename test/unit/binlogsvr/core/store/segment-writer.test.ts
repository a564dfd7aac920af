import { fork } from 'node:child_process';
import { once } from 'node:events';
import { constants, readFileSync, readlinkSync } from 'node:fs';
import { type FileHandle, open, readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { readRecords, segmentPath } from '../../../../../binlogsvr/core/store/segment-files.ts';
import { type Content, endOf, parseSegment, type Slot } from '../../../../../binlogsvr/core/store/segment-format.ts';
import { FIRST_PLACE, SEGMENT_BYTES_MAX, SegmentWriter } from '../../../../../binlogsvr/core/store/segment-writer.ts';
import { entry, MARKER } from './segment-records.ts';
import { DISK_FAILS, scratch, spyOnFiles, watchSyncs } from './store-spies.ts';

async function newFolder(): Promise<string> {
  const folder = join(await scratch(), 'segments');
  await SegmentWriter.create(folder);
  return folder;
}

async function writerIn(folder: string): Promise<SegmentWriter> {
  const writer = await SegmentWriter.open(folder, MARKER, FIRST_PLACE);
  onTestFinished(() => writer.close());
  return writer;
}

const append = (writer: SegmentWriter, record: Content): Promise<Slot> =>
  new Promise((resolve, reject) => {
    writer.append([record], (error, [slot]) => (error === null ? resolve(slot as Slot) : reject(error)));
  });

const ofSize = (instance: number, bytes: number): Content => ({
  ...entry(instance),
  payload: Buffer.alloc(bytes, instance),
});

/** Tells whether the kernel syncs every write through the descriptor that this process has for the file. */
async function syncsEveryWrite(path: string): Promise<boolean> {
  for (const fd of await readdir('/proc/self/fd')) {
    if ((await Promise.try(() => readlinkSync(`/proc/self/fd/${fd}`)).catch(() => null)) !== path) continue;
    const flags = /flags:\s*(\d+)/.exec(readFileSync(`/proc/self/fdinfo/${fd}`, 'utf8'))?.[1] as string;
    return (Number.parseInt(flags, 8) & constants.O_DSYNC) !== 0;
  }
  return false;
}

describe('SegmentWriter', () => {
  it('syncs every write, and the name of each new segment', async () => {
    const folder = await newFolder();
    const synced = await watchSyncs(folder);
    const writer = await writerIn(folder);
    expect(await syncsEveryWrite(segmentPath(folder, 1))).toBe(true);
    const slots = [await append(writer, ofSize(1, 40_000))];
    while (slots.at(-1)?.segment === 1) slots.push(await append(writer, ofSize(slots.length + 1, 40_000)));
    expect(synced[0]).toBe('.: 0000000001.seg 0000000002.seg');
    expect(await syncsEveryWrite(segmentPath(folder, 2))).toBe(true);
    expect(slots.at(-1)).toMatchObject({ segment: 2, offset: 0, position: endOf(slots.at(-2) as Slot).position });
    expect((await readRecords(folder, slots)).map((record) => record?.instance)).toEqual(slots.map((_, i) => i + 1));
  });

  it('lets a segment grow to twice the largest size while the next one is not ready, and then waits', async () => {
    const folder = await newFolder();
    const writer = await writerIn(folder);
    const named = Promise.withResolvers<void>();
    (await spyOnFiles('sync')).mockReturnValue(named.promise);
    const slots = [
      await append(writer, ofSize(1, SEGMENT_BYTES_MAX)),
      await append(writer, ofSize(2, SEGMENT_BYTES_MAX)),
    ];
    const waiting = append(writer, entry(3));
    named.resolve();
    slots.push(await waiting);
    expect((await readRecords(folder, slots)).map((record) => record?.slot.segment)).toEqual([1, 1, 2]);
  });

  it.each([
    ['is there already', (folder: string) => writeFile(segmentPath(folder, 2), '')],
    ['cannot be named durably', async () => (await spyOnFiles('sync')).mockRejectedValue(DISK_FAILS)],
    ['cannot be filled', async () => (await spyOnFiles('write')).mockRejectedValue(DISK_FAILS)],
  ])('fails rather than use a segment that %s', async (_what, disturb) => {
    const folder = await newFolder();
    const writer = await writerIn(folder);
    await disturb(folder);
    const fillUp = async (): Promise<void> => {
      for (let i = 1; i < 500; i += 1) expect((await append(writer, ofSize(i, 40_000))).segment).toBe(1);
    };
    await expect(fillUp()).rejects.toMatchObject({ code: expect.stringMatching(/^EEXIST$|IO_ERROR$/) });
  });

  it('confirms no group that the disk has refused', async () => {
    const folder = await newFolder();
    const writer = await writerIn(folder);
    await using readOnly = await open(segmentPath(folder, 1));
    const { fd } = readOnly;
    const spy = vi.spyOn(Object.getPrototypeOf(readOnly) as FileHandle, 'fd', 'get').mockReturnValue(fd);
    const refused = append(writer, entry(1));
    spy.mockRestore();
    await expect(refused).rejects.toMatchObject({ code: 'EBADF' });
  });

  it('writes all of a group and nothing else if the disk takes it in pieces', async () => {
    const folder = await newFolder();
    const child = fork(join(import.meta.dirname, 'segment-writer-pieces.ts'), [folder]);
    expect(await once(child, 'exit')).toEqual([0, null]);
    const file = await readFile(segmentPath(folder, 1));
    const records = [...parseSegment(file, MARKER, 1, 0)];
    expect(records.map(({ instance, intact }) => intact && instance)).toEqual([1, 2, 3]);
    expect(file.findLastIndex((byte) => byte !== 0) + 1).toBe(endOf(records[2]?.slot as Slot).offset);
  });
});
