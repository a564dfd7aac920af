import { expect, test } from 'vitest';
import { PhxError } from '../../../base/errors.ts';
import { Prng } from '../../../base/prng.ts';
import { encodeHeartbeat, encodeRotate, eventCrc, parseEventHeader } from '../../../mysql/binlog/binlog-event.ts';
import { eventsOf } from '../../../mysql/binlog/event-splitter.ts';
import { encodeErr } from '../../../mysql/protocol/result.ts';
import {
  APPEND_BYTES_MAX,
  type Batch,
  type BinlogPosition,
  CHUNK_BYTES,
  DumpReader,
  OversizedEvent,
} from '../../../sync/dump-reader.ts';
import { SyncMeters } from '../../../sync/meters.ts';
import { encodeFormatDescription, encodeTransaction } from '../../sim/mysqld/storage/binlog-bytes.ts';
import { ScriptedBinlog } from './scripted-source.ts';

const packet = (event: Buffer): Buffer => Buffer.concat([Buffer.from([0, 0xef, 0]), event]);

const transactionOf = (gno: number, k = 'v'): Buffer =>
  encodeTransaction({
    uuid: '3e11fa47-71ca-11e1-9e33-c80aa9429562',
    writes: { k },
    gno,
    sequence: gno,
    serverId: 1,
    timestamp: 0,
    start: 0,
  });

test('a heartbeat of a drained stream is acked once per position (docs/SCHEDULES.md 18)', () => {
  const reader = new DumpReader('');
  reader.packet(packet(encodeRotate({ file: 'binlog.000007', position: 4, serverId: 1, crc: true })));
  const beat = packet(encodeHeartbeat({ file: 'binlog.000007', logPos: 900, serverId: 1 }));
  expect(reader.packet(beat)).toEqual({ file: 'binlog.000007', position: 900 });
  expect(reader.packet(beat)).toBeNull();
  const later = packet(encodeHeartbeat({ file: 'binlog.000007', logPos: 950, serverId: 1 }));
  expect(reader.packet(later)).toEqual({ file: 'binlog.000007', position: 950 });
});

test('a heartbeat for the previous binlog file is not acked under the name of the new one', () => {
  const reader = new DumpReader('');
  const rotate = (file: string): Buffer => packet(encodeRotate({ file, position: 4, serverId: 1, crc: true }));
  reader.packet(rotate('binlog.000007'));
  reader.packet(rotate('binlog.000008'));
  const late = encodeHeartbeat({ file: 'binlog.000007', logPos: 134_217_800, serverId: 1 });
  expect(reader.packet(packet(late))).toBeNull();
  const beat = encodeHeartbeat({ file: 'binlog.000008', logPos: 157, serverId: 1 });
  expect(reader.packet(packet(beat))).toEqual({ file: 'binlog.000008', position: 157 });
});

test('an event that mysqld cannot send names the connection of its transaction, and never that of an earlier one', () => {
  const message = 'log event entry exceeded max_allowed_packet; Increase max_allowed_packet on source';
  const connectionAfter = (events: number): unknown => {
    const reader = new DumpReader('');
    reader.packet(packet(encodeRotate({ file: 'binlog.000007', position: 4, serverId: 1, crc: true })));
    reader.packet(packet(encodeFormatDescription(1, 0, 4)));
    const all = [1, 2].flatMap((gno) => [...eventsOf(transactionOf(gno))]);
    for (const event of all.slice(0, events)) reader.packet(packet(event));
    try {
      return reader.packet(encodeErr({ errno: 1236, sqlState: 'HY000', message }));
    } catch (error) {
      return error instanceof OversizedEvent && error.connectionId;
    }
  };
  // Each transaction has a GTID, a BEGIN of connection 1, rows and a commit.
  expect([5, 6].map(connectionAfter)).toEqual([0, 1]);
});

test('ERR and EOF end the stream with their reason', () => {
  const error = Buffer.concat([Buffer.from([0xff, 0xd4, 0x04]), Buffer.from('#HY000no such file')]);
  expect(() => new DumpReader('').packet(error)).toThrow(/no such file/);
  expect(() => new DumpReader('').packet(Buffer.from([0xfe, 0, 0, 0, 0]))).toThrow(PhxError);
});

test('a transaction that ends beyond 4 GiB of its file is acked where it ends, not where its 32-bit header says', () => {
  const reader = new DumpReader('');
  const file = 'binlog.000007';
  reader.packet(packet(encodeRotate({ file, position: 4, serverId: 1, crc: true })));
  reader.packet(packet(encodeFormatDescription(1, 0, 4)));
  const transaction = transactionOf(1);
  // The transaction's first event ends below 4 GiB, and the others end above it.
  let end = 2 ** 32 - parseEventHeader(transaction).size - 1;
  for (let at = 0; at < transaction.length;) {
    const { size } = parseEventHeader(transaction.subarray(at));
    const event = Buffer.from(transaction.subarray(at, at + size));
    end += size;
    event.writeUInt32LE(end % 2 ** 32, 13);
    event.writeUInt32LE(eventCrc(event), size - 4);
    reader.packet(packet(event));
    at += size;
  }
  expect(end).toBeGreaterThan(2 ** 32);
  expect(reader.applied(reader.take())).toEqual({ file, position: end });
});

test('the age of the oldest waiting commit is known until its append is applied', () => {
  let now = 1000;
  const reader = new DumpReader('', () => now);
  const meters = new SyncMeters();
  meters.reader = reader;
  const commit = (gno: number): void => {
    const transaction = transactionOf(gno);
    for (let at = 0; at < transaction.length;) {
      const { size } = parseEventHeader(transaction.subarray(at));
      reader.packet(packet(transaction.subarray(at, at + size)));
      at += size;
    }
  };
  reader.packet(packet(encodeRotate({ file: 'binlog.000007', position: 4, serverId: 1, crc: true })));
  reader.packet(packet(encodeFormatDescription(1, 0, 4)));
  expect(meters.waiting(now)).toEqual({ commits: 0, oldestMs: 0 });
  commit(1);
  now += 300;
  commit(2);
  now += 50;
  expect(meters.waiting(now)).toEqual({ commits: 2, oldestMs: 350 });
  const first = reader.take();
  now += 50;
  commit(3);
  now += 20;
  expect(meters.waiting(now)).toEqual({ commits: 3, oldestMs: 420 });
  reader.applied(first);
  expect(meters.waiting(now)).toEqual({ commits: 1, oldestMs: 20 });
  reader.applied(reader.take());
  expect(meters.waiting(now)).toEqual({ commits: 0, oldestMs: 0 });
});

function readerWithFile(): Readonly<{ reader: DumpReader; commit: (gno: number, bytes?: number) => void }> {
  const reader = new DumpReader('binlog.000007');
  reader.packet(packet(encodeRotate({ file: 'binlog.000007', position: 4, serverId: 1, crc: true })));
  reader.packet(packet(encodeFormatDescription(1, 0, 4)));
  const commit = (gno: number, bytes = 1): void => {
    for (const event of eventsOf(transactionOf(gno, 'v'.repeat(bytes)))) reader.packet(packet(event));
  };
  return { reader, commit };
}

test('commits leave one by one while the window has room, and together after it was full', () => {
  const { reader, commit } = readerWithFile();
  const batches = [1, 2, 3, 4].flatMap((gno) => {
    commit(gno);
    return reader.canTake(2) ? [reader.take()] : [];
  });
  expect(batches.map(({ transactions }) => transactions)).toEqual([1, 1]);
  reader.applied(batches[0]!);
  expect(reader.canTake(2) && reader.take().transactions).toBe(2);
});

test('no batch is acknowledged before an earlier one, and no heartbeat while any is in flight', () => {
  const { reader, commit } = readerWithFile();
  const [first, , third] = [1, 2, 3].map((gno) => {
    commit(gno);
    return reader.take();
  });
  reader.applied(first!);
  expect(reader.idle).toBe(false);
  expect(() => reader.applied(third!)).toThrow('before an earlier one');
});

test('the bytes in flight are bounded, however large the window is', () => {
  const { reader, commit } = readerWithFile();
  let bytes = 0;
  for (let gno = 1; gno <= 100; gno += 1) {
    commit(gno, 60_000);
    if (reader.canTake(1000)) bytes += reader.take().bytes;
  }
  expect(bytes).toBeGreaterThanOrEqual(APPEND_BYTES_MAX);
  expect(bytes).toBeLessThan(2 * APPEND_BYTES_MAX);
});

test('a batch stops at the budget, of which the batches in flight have used a part', () => {
  const { reader, commit } = readerWithFile();
  for (let gno = 1; gno <= 20; gno += 1) commit(gno, 10_000);
  const { bytes: each } = reader.take(1);
  expect([reader.canTake(9, each), reader.canTake(9, each + 1)]).toEqual([false, true]);
  expect([reader.take(4 * each).transactions, reader.take(6 * each + 1).transactions]).toEqual([3, 3]);
});

test('a heartbeat without a file or a position is not acked, and one at the same position of the next file is', () => {
  const binlog = new ScriptedBinlog();
  const reader = new DumpReader('');
  expect(reader.packet(binlog.heartbeat({ file: '', position: 900 }))).toBeNull();
  for (const file of ['binlog.000007', 'binlog.000008']) {
    for (const each of binlog.begin(file)) reader.packet(each);
    reader.applied(reader.take());
    expect(reader.packet(binlog.heartbeat({ file, position: 0 }))).toBeNull();
    expect(reader.packet(binlog.heartbeat())).toEqual(binlog.end);
  }
});

test('in random streams, everything is appended once and in order, and an ack covers just what was applied', () => {
  for (let seed = 1; seed <= 30; seed += 1) {
    const random = new Prng(seed);
    const binlog = new ScriptedBinlog();
    const fileOf = (number: number): string => `binlog.00000${number}`;
    const logIsIn = random.pick(['', fileOf(1)]);
    const reader = new DumpReader(logIsIn);
    /** The files and transactions that the log must still get. */
    const owed: { name: string; end: BinlogPosition | null }[] = [];
    const inFlight: Batch[] = [];
    let files = 0;
    const send = (packets: readonly Buffer[]): void => {
      for (const each of packets) expect(reader.packet(each)).toBeNull();
    };
    const rotate = (): void => {
      const name = fileOf(++files);
      send(binlog.begin(name));
      if (name !== logIsIn) owed.push({ name, end: null });
    };
    const commit = (): void => {
      send(binlog.commit(random.chance(1, 15) ? 2 * CHUNK_BYTES : 1));
      owed.push({ name: `${binlog.gno}`, end: binlog.end });
    };
    const beat = (): void => {
      // mysqld may have skipped transactions that the log already has.
      binlog.end = { ...binlog.end, position: binlog.end.position + 100 };
      const ack = reader.packet(binlog.heartbeat(binlog.end, random.pick([1, 2])));
      expect(ack, `seed ${seed}`).toEqual(owed.length === 0 ? binlog.end : null);
    };
    const take = (): void => {
      if (reader.canTake(3)) inFlight.push(reader.take(random.pick([1, APPEND_BYTES_MAX])));
    };
    const apply = (): void => {
      const batch = inFlight.shift();
      if (batch === undefined) return;
      const names = batch.items.flatMap((item) =>
        item.kind === 'file' ? item.name : item.last ? item.gtid.split(':')[1] : [],
      );
      const done = owed.splice(0, names.length);
      expect(names, `seed ${seed}`).toEqual(done.map(({ name }) => name));
      expect(reader.applied(batch), `seed ${seed}`).toEqual(done.findLast(({ end }) => end !== null)?.end ?? null);
    };
    rotate();
    for (let step = 0; step < 60; step += 1) {
      random.pick([commit, commit, beat, beat, take, take, take, apply, apply, apply, rotate])();
    }
    for (let step = 0; step < 100; step += 1) for (const act of [take, apply]) act();
    expect([owed, reader.idle, reader.pendingBytes, reader.inFlightBytes]).toEqual([[], true, 0, 0]);
  }
});

test('an event that mysqld sends without a position does not move the acks behind it', () => {
  const binlog = new ScriptedBinlog();
  const reader = new DumpReader('');
  const [rotate] = binlog.begin('binlog.000007');
  const description = encodeFormatDescription(1, 0, 4);
  description.writeUInt32LE(0, 13);
  description.writeUInt32LE(eventCrc(description), description.length - 4);
  for (const each of [rotate!, packet(description), ...binlog.commit()]) reader.packet(each);
  expect(reader.applied(reader.take())).toEqual(binlog.end);
});
