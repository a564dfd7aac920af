import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { epochOf } from '../../../../base/brands.ts';
import type { ReplicatedState } from '../../../../binlogsvr/core/state/state-types.ts';
import { decodeValue } from '../../../../binlogsvr/core/state/value-codec.ts';
import { type DumpStart, DumpStream } from '../../../../binlogsvr/dump/dump-stream.ts';
import { LogFiles } from '../../../../binlogsvr/dump/files/log-files.ts';
import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';
import { MemoryLog } from '../../../support/fakes/memory-log.ts';
import { crcOf, UUID } from '../log-world.ts';

const EVENT_BYTES = 100;
const GONE = { code: 'PURGED', message: 'Could not find first log file name in binary log index file' };

/** Returns an event of EVENT_BYTES at `position` in its file. */
function eventAt(position: number): Buffer {
  const event = Buffer.alloc(EVENT_BYTES);
  event.writeUInt32LE(1_700_000_000, 0);
  event[4] = 2;
  event.writeUInt32LE(7, 5);
  event.writeUInt32LE(EVENT_BYTES, 9);
  event.writeUInt32LE(position + EVENT_BYTES, 13);
  return event;
}

/**
 * PurgedLog has two files of five transactions each, which start at position 200. It is purged up to the second
 * transaction of file 2.
 */
const recorded = readFileSync(join(import.meta.dirname, '../../../../mysql/testdata/binlog.000001'));
const formatDescription = recorded.subarray(4, 4 + recorded.readUInt32LE(13));

class PurgedLog extends MemoryLog {
  #base: ReplicatedState = this.state;

  static make(lastPurged = 7): PurgedLog {
    const log = new PurgedLog();
    for (const bytes of MemoryLog.elected().values) log.apply(decodeValue(bytes));
    let gno = 0;
    for (const name of ['binlog.000001', 'binlog.000002']) {
      const file = { kind: 'file', name, formatDescription } as const;
      for (let i = 0; i < 5; i += 1) {
        gno += 1;
        const events = eventAt(200 + i * EVENT_BYTES);
        const part = {
          kind: 'part',
          gtid: `${UUID}:${gno}`,
          first: true,
          last: true,
          crc: crcOf(events),
          events,
        } as const;
        log.apply({ kind: 'append', epoch: epochOf(1), follows: gno - 1, items: i === 0 ? [file, part] : [part] });
        if (gno === lastPurged) log.#base = log.state;
      }
    }
    return log;
  }

  override async sampleFor(set: GtidSet | null): Promise<{ state: ReplicatedState }> {
    return set === null ? { state: this.#base } : super.sampleFor(set);
  }
}

async function transactions(start: DumpStart, lastPurged?: number): Promise<number> {
  const stream = await DumpStream.open(PurgedLog.make(lastPurged), start, { serverId: 9, crc: true });
  let count = 0;
  for await (const events of stream.events()) if (events[0]?.length === EVENT_BYTES) count += 1;
  return count;
}

const file = (name: string, position: number): DumpStart => ({ kind: 'file', name, position });

test('a tool that asks by file and position gets all behind it or an error, never a gap', async () => {
  expect(await transactions(file('', 4))).toBe(3);
  expect(await transactions(file('1-binlog.000002', 400))).toBe(3);
  expect(await transactions(file('1-binlog.000002', 500))).toBe(2);
  await expect(transactions(file('1-binlog.000002', 300))).rejects.toMatchObject(GONE);
  await expect(transactions(file('1-binlog.000002', 4))).rejects.toMatchObject(GONE);
  await expect(transactions(file('1-binlog.000001', 4))).rejects.toMatchObject(GONE);
});

test('a position in a file whose last transactions are purged gets an error, and not the next file', async () => {
  await expect(transactions(file('1-binlog.000001', 300), 5)).rejects.toMatchObject(GONE);
  expect(await transactions(file('1-binlog.000002', 4), 5)).toBe(5);
});

test('a client that starts at the current position gets the next transaction, even if the start of the file is purged', async () => {
  const log = PurgedLog.make();
  const { position } = await new LogFiles(log).positionOf(log.state);
  expect(position).toBe(700);
  expect(await transactions(file('1-binlog.000002', position))).toBe(0);
});

test('a client that asks by GTID is told which purged transactions it lacks', async () => {
  const has = GtidSet.parse(`${UUID}:1-6`);
  await expect(transactions({ kind: 'gtid', has })).rejects.toMatchObject({
    message: expect.stringContaining(`is '${UUID}:1-6', and the missing transactions are '${UUID}:7'`),
  });
  expect(await transactions({ kind: 'gtid', has: GtidSet.parse(`${UUID}:1-7`) })).toBe(3);
});

test('in a file that has just begun a heartbeat names the end of its format description, which the replica has counted', async () => {
  const log = MemoryLog.elected();
  const stream = await DumpStream.open(log, { kind: 'gtid', has: GtidSet.EMPTY }, { serverId: 9, crc: true });
  log.apply({
    kind: 'append',
    epoch: epochOf(1),
    follows: 0,
    items: [{ kind: 'file', name: 'binlog.000001', formatDescription }],
  });
  for await (const _ of stream.events());
  expect(stream.at).toEqual({ file: '1-binlog.000001', position: 4 + formatDescription.length });
});

test('the stream reports progress of the log without transactions, so that a heartbeat can be sent', async () => {
  const log = MemoryLog.elected();
  const stream = await DumpStream.open(log, { kind: 'gtid', has: GtidSet.EMPTY }, { serverId: 9, crc: true });
  const pieces: number[] = [];
  log.apply({ kind: 'renew', epoch: epochOf(1), renewal: 1 });
  for await (const events of stream.events()) pieces.push(events.length);
  expect(pieces).toEqual([0]);
});
