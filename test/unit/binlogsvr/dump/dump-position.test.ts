import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { expect, test } from 'vitest';
import { epochOf } from '../../../../base/brands.ts';
import { DumpStream } from '../../../../binlogsvr/dump/dump-stream.ts';
import { EVENT_TYPE, encodeEvent, parseEventHeader, parseRotate } from '../../../../mysql/binlog/binlog-event.ts';
import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';
import { MemoryLog } from '../../../support/fakes/memory-log.ts';

const recorded = readFileSync(join(import.meta.dirname, '../../../../mysql/testdata/binlog.000001'));
const formatDescription = recorded.subarray(4, 4 + recorded.readUInt32LE(13));

/** Reads the stream. Returns the heartbeat's position and the end of the last event that carried a position. */
async function read(stream: DumpStream): Promise<{ heartbeat: number; sent: number }> {
  let sent = 0;
  for await (const events of stream.events()) {
    for (const event of events) sent = parseEventHeader(event, 0).logPos || sent;
  }
  return { heartbeat: stream.at.position, sent };
}

test('a heartbeat in an empty binlog file is not behind the events that were sent, which would stop a replica', async () => {
  const log = MemoryLog.elected();
  const all = { kind: 'gtid', has: GtidSet.EMPTY } as const;
  const early = await DumpStream.open(log, all, { serverId: 9, crc: true });
  await read(early);
  const file = { kind: 'file', name: 'binlog.000001', formatDescription } as const;
  log.apply({ kind: 'append', epoch: epochOf(1), follows: 0, items: [file] });
  const { heartbeat, sent } = await read(early);
  expect(sent).toBe(4 + formatDescription.length);
  expect(heartbeat).toBe(sent);
  // A client that starts there is sent the same event without a position.
  const late = await DumpStream.open(log, { kind: 'gtid', has: log.state.gtidSet }, { serverId: 9, crc: true });
  const again = await read(late);
  expect(again.heartbeat).toBeGreaterThanOrEqual(again.sent);
});

test('a heartbeat names the end of a transaction that took its file beyond 4 GiB, though its events have 32 bits for it', async () => {
  const log = MemoryLog.elected();
  const stream = await DumpStream.open(log, { kind: 'gtid', has: GtidSet.EMPTY }, { serverId: 9, crc: true });
  const file = { kind: 'file', name: 'binlog.000001', formatDescription } as const;
  const gtid = '3e11fa47-71ca-11e1-9e33-c80aa9429562:1';
  const ends = [2 ** 32 - 1000, 2 ** 32 + 2 ** 31, 2 ** 33 + 5];
  let whole = 0;
  const parts = ends.map((logPos, i) => {
    const events = encodeEvent({ type: EVENT_TYPE.WRITE_ROWS, serverId: 1, body: Buffer.alloc(20), logPos });
    whole = crc32(events, whole);
    const last = i === ends.length - 1;
    return { kind: 'part', gtid, events, first: i === 0, last, crc: last ? whole : 0 } as const;
  });
  log.apply({ kind: 'append', epoch: epochOf(1), follows: 0, items: [file] });
  for (const [i, part] of parts.entries()) {
    log.apply({ kind: 'append', epoch: epochOf(1), follows: i + 1, items: [part] });
  }
  await read(stream);
  expect(stream.at).toEqual({ file: '1-binlog.000001', position: ends.at(-1) });
});

test('a client that asks for no checksums, like mysqlbinlog, gets only the first event without one', async () => {
  const log = MemoryLog.elected();
  const stream = await DumpStream.open(log, { kind: 'file', name: '', position: 4 }, { serverId: 9, crc: false });
  for (const [follows, name] of ['binlog.000001', 'binlog.000002'].entries()) {
    log.apply({ kind: 'append', epoch: epochOf(1), follows, items: [{ kind: 'file', name, formatDescription }] });
  }
  const rotates: Buffer[] = [];
  for await (const events of stream.events()) {
    rotates.push(...events.filter((event) => parseEventHeader(event, 0).type === EVENT_TYPE.ROTATE));
  }
  const names = rotates.map((event, i) => parseRotate(event, i > 0).file);
  expect(names).toEqual(['1-binlog.000001', '1-binlog.000002']);
});
