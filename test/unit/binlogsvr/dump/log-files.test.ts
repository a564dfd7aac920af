// The files of the log, and dumps that start at a position in one of them.

import { crc32 } from 'node:zlib';
import { expect, test } from 'vitest';
import { silentLogger } from '../../../../base/ports.ts';
import { type DumpStart, DumpStream } from '../../../../binlogsvr/dump/dump-stream.ts';
import { DumpedLog } from '../../../../binlogsvr/dump/dumped-log.ts';
import { DumpFeed, FEED_EVERY_MS } from '../../../../binlogsvr/dump/feed.ts';
import { LogFiles } from '../../../../binlogsvr/dump/files/log-files.ts';
import { EVENT_TYPE, encodeEvent, parseEventHeader, parseRotate } from '../../../../mysql/binlog/binlog-event.ts';
import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';
import { encodeFormatDescription } from '../../../sim/mysqld/storage/binlog-bytes.ts';
import { RowLog, UUID, unitsOf } from './row-log.ts';

const OPTIONS = { serverId: 9, crc: true };
const formatDescription = encodeFormatDescription(1, 0, 4);

const dumped = (log: RowLog, barrier = async (): Promise<void> => {}): DumpedLog =>
  new DumpedLog({ source: log, serverId: 9, serverUuid: 'u', barrier, clock: log.clock });

/** The offset after transaction `gno`. */
function endOf(log: RowLog, gno: number): number {
  const bytes = log.written.get(gno) as Buffer;
  const { logPos, size } = parseEventHeader(bytes);
  return logPos - size + bytes.length;
}

async function eventsFrom(log: RowLog, start: DumpStart, barrier?: () => Promise<void>): Promise<Buffer[]> {
  const stream = await DumpStream.open(log, await dumped(log, barrier).checkedStart(start), OPTIONS);
  return (await Array.fromAsync(stream.events())).flat();
}

const rowsIn = (events: readonly Buffer[]): number[] =>
  events.filter((event) => event[4] === EVENT_TYPE.WRITE_ROWS).map((event) => event.readUInt32LE(19));

const at = (file: number, position: number): DumpStart => ({ kind: 'file', name: `1-binlog.00000${file}`, position });

/** File 1 has transactions 1 to 4 and starts twice, as after a reconnect of sync. File 2 is empty, and 3 has 5 and 6. */
async function threeFiles(): Promise<RowLog> {
  const log = await RowLog.make();
  await log.commit(2);
  await log.commit(1);
  await restart(log, 'binlog.000001');
  await log.commit(1);
  await log.rotate();
  await log.rotate();
  await log.commit(2);
  return log;
}

const restart = (log: RowLog, name: string): Promise<unknown> =>
  log.append(1, log.state.appendSeq, [{ kind: 'file', name, formatDescription, tellsXa: true }]);

test('each file is listed once, with the end of its last transaction', async () => {
  const log = await threeFiles();
  await restart(log, 'binlog.000003');
  const files = new LogFiles(log);
  const expected = [
    { name: '1-binlog.000001', end: endOf(log, 4) },
    { name: '1-binlog.000002', end: null },
    { name: '1-binlog.000003', end: endOf(log, 6) },
  ];
  expect(await files.list()).toMatchObject(expected);
  expect(await files.list()).toMatchObject(expected);
  expect(await files.positionOf(log.state)).toEqual({
    file: '1-binlog.000003',
    position: endOf(log, 6),
    gtidSet: `${UUID}:1-6`,
  });
});

test('the position after a transaction in chunks is its end, although a refused append lies between them', async () => {
  const log = await RowLog.make();
  const whole = encodeEvent({ type: EVENT_TYPE.WRITE_ROWS, serverId: 1, body: Buffer.alloc(277), logPos: 500 });
  const chunk = (i: number) =>
    ({
      kind: 'part',
      gtid: `${UUID}:1`,
      first: i === 0,
      last: i === 2,
      crc: i === 2 ? crc32(whole) : 0,
      events: whole.subarray(i * 100, i * 100 + 100),
    }) as const;
  await log.append(1, log.state.appendSeq, [chunk(0)]);
  await log.append(1, log.state.appendSeq, [chunk(1)]);
  expect(await log.append(1, log.state.appendSeq - 1, [chunk(1)])).toMatchObject({ accepted: false });
  await log.append(1, log.state.appendSeq, [chunk(2)]);
  expect(await new LogFiles(log).positionOf(log.state)).toMatchObject({ position: 500 });
});

test('a dump from the end of any transaction gets exactly the later ones', async () => {
  const log = await threeFiles();
  for (let gno = 1; gno <= 6; gno += 1) {
    const events = await eventsFrom(log, at(gno <= 4 ? 1 : 3, endOf(log, gno)));
    expect(rowsIn(events)).toEqual([1, 2, 3, 4, 5, 6].slice(gno));
    const rotates = events
      .filter((event) => event[4] === EVENT_TYPE.ROTATE)
      .map((event) => parseRotate(event).position);
    expect(rotates).toEqual([endOf(log, gno), ...(gno <= 4 ? [4, 4] : [])]);
  }
  expect(rowsIn(await eventsFrom(log, at(1, 4)))).toEqual([1, 2, 3, 4, 5, 6]);
  expect(rowsIn(await eventsFrom(log, at(2, 4)))).toEqual([5, 6]);
});

test('a dump may start at an event within a transaction, but not within an event', async () => {
  const log = await threeFiles();
  const afterGtid = parseEventHeader(log.written.get(2) as Buffer).logPos;
  expect(rowsIn(await eventsFrom(log, at(1, afterGtid)))).toEqual([2, 3, 4, 5, 6]);
  await expect(eventsFrom(log, at(1, afterGtid + 1))).rejects.toThrow('bogus data in log event');
});

test('an unknown position is refused, but only after this node has caught up with the others', async () => {
  const log = await threeFiles();
  await expect(eventsFrom(log, { kind: 'file', name: 'nosuch.000009', position: 4 })).rejects.toThrow('Could not find');
  await expect(eventsFrom(log, at(4, 4))).rejects.toThrow('Could not find');
  await expect(eventsFrom(log, at(1, endOf(log, 4) + 1))).rejects.toThrow('position > file size');
  await expect(eventsFrom(log, at(3, endOf(log, 6) + 1))).rejects.toThrow('position > file size');
  const ahead = { kind: 'gtid', has: GtidSet.parse(`${UUID}:1-7`) } as const;
  await expect(eventsFrom(log, ahead)).rejects.toThrow(`never committed '${UUID}:7'`);
  expect(rowsIn(await eventsFrom(log, ahead, () => log.commit(2)))).toEqual([8]);
  expect(await eventsFrom(log, at(4, 4), () => log.rotate())).toHaveLength(2);
  const foreign = GtidSet.parse(`${UUID}:1-7,bbbbbbbb-0000-0000-0000-000000000001:1-9`);
  expect(rowsIn(await eventsFrom(log, { kind: 'gtid', has: foreign }))).toEqual([8]);
});

test('a consumer and a replica get the same bytes and heartbeat in runs as the stream gives event by event', async () => {
  const log = await threeFiles();
  await log.commit(40);
  for (const start of [at(1, endOf(log, 1)), { kind: 'gtid', has: GtidSet.parse(`${UUID}:1-2:5:9`) } as const]) {
    const read = async (from: DumpFeed | DumpStream): Promise<unknown> => [
      Buffer.concat((await Array.fromAsync(from.events())).flat()).toString('hex'),
      from.at,
    ];
    const eventByEvent = await read(await DumpStream.open(log, start, OPTIONS));
    for (const consumer of [true, false]) {
      const options = { ...OPTIONS, consumer, clock: log.clock, log: silentLogger };
      expect(await read(await DumpFeed.open(log, start, options))).toEqual(eventByEvent);
    }
  }
});

test('a consumer is woken at once by a lone commit, and only after a pause by the next one', async () => {
  const log = await RowLog.make();
  const feed = await log.feed('', { consumer: true });
  const { signal } = new AbortController();
  await unitsOf(feed);
  await unitsOf(feed);
  await Promise.all([feed.wait(signal), log.commit(1)]);
  await Array.fromAsync(feed.events());
  let woken = false;
  const waited = feed.wait(signal).then(() => {
    woken = true;
  });
  await log.commit(1);
  await log.clock.pass(FEED_EVERY_MS - 1);
  expect(woken).toBe(false);
  await log.clock.pass(1);
  await waited;
});
