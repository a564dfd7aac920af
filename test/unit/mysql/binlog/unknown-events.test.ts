// Tests that all readers of binlog events agree about the events that a newer MySQL may write.

import { describe, expect, it } from 'vitest';
import { findTail } from '../../../../agent/recovery/tail-scan.ts';
import { TransactionGrouper } from '../../../../backup/archive/transactions.ts';
import { ApplierInput } from '../../../../mysql/binlog/applier/applier-input.ts';
import { EVENT_FLAG_IGNORABLE, EVENT_TYPE, encodeEvent, isGtidEvent } from '../../../../mysql/binlog/binlog-event.ts';
import { BINLOG_MAGIC, BinlogFileScanner } from '../../../../mysql/binlog/binlog-file.ts';
import { TransactionAssembler } from '../../../../mysql/binlog/transaction-stream.ts';
import { eventsOfFile, phxError } from '../fixtures.ts';

const FILE = eventsOfFile('binlog.000001').map(({ event }) => event);
const ROTATE = FILE.find((event) => event[4] === EVENT_TYPE.ROTATE) as Buffer;
const IGNORABLE = encodeEvent({ type: 77, serverId: 1, flags: EVENT_FLAG_IGNORABLE, body: Buffer.alloc(0) });
const REQUIRED = encodeEvent({ type: 77, serverId: 1, body: Buffer.alloc(40) });

const beforeEachTransaction = (extra: Buffer): Buffer[] =>
  FILE.flatMap((event) => (isGtidEvent(event[4] ?? 0) ? [extra, event] : [event]));
const asFile = (events: readonly Buffer[]): Buffer => Buffer.concat([BINLOG_MAGIC, ...events]);

const READERS: Record<string, (events: readonly Buffer[]) => readonly unknown[]> = {
  'a local binlog': (events) => new BinlogFileScanner().push(asFile(events)).map(({ gtid, crc }) => [gtid, crc]),
  "the master's stream": (events) => {
    const assembler = new TransactionAssembler();
    return [ROTATE, ...events].flatMap((event) => assembler.push(event));
  },
  'an archive': (events) => new TransactionGrouper(0).push(events),
};

describe.each(Object.entries(READERS))('the reader of %s', (_, read) => {
  it('skips an ignorable event between transactions', () => {
    expect(read(FILE).length).toBeGreaterThan(5);
    expect(read(beforeEachTransaction(IGNORABLE))).toEqual(read(FILE));
  });

  it.each([2, 4])('refuses any other unknown event at index %i, and does not call it damage', (at) => {
    expect(phxError(() => read(FILE.toSpliced(at, 0, REQUIRED)))).toMatchObject({
      code: 'MYSQL_UNSUITABLE',
      message: expect.stringMatching(/type 77.*upgrade PhxSQL/),
    });
  });
});

it('recovery truncates nothing because of an unknown event', async () => {
  const tailWith = (extra: Buffer) =>
    findTail(
      { path: 'binlog.index', lines: ['binlog.000001'] },
      {
        async *read() {
          yield asFile(beforeEachTransaction(extra));
        },
      },
      { compareTail: async (transactions) => ({ matching: [...transactions].length, reason: '' }) },
    );
  expect(await tailWith(IGNORABLE)).toMatchObject({ held: true });
  await expect(tailWith(REQUIRED)).rejects.toMatchObject({ code: 'MYSQL_UNSUITABLE' });
});

it.each([IGNORABLE, REQUIRED])('bytes that only begin like an unknown event are still damage (%#)', (event) => {
  const whole = FILE.slice(0, 4);
  for (const garbage of [event.subarray(0, -1), Buffer.from(event).fill(0, event.length - 4)]) {
    const scanner = new BinlogFileScanner();
    scanner.push(asFile([...whole, garbage]));
    scanner.end();
    expect(scanner.corrupt?.offset).toBe(asFile(whole).length);
  }
});

it('the applier gets the ignorable events inside a transaction, and the same other events as without them', () => {
  const given = new ApplierInput([]).push(FILE.flatMap((event) => [event, IGNORABLE]));
  expect(given.filter((event) => event === IGNORABLE)).toHaveLength(FILE.length);
  expect(given.filter((event) => event !== IGNORABLE)).toEqual(new ApplierInput([]).push(FILE));
});
