import { expect, onTestFinished, test } from 'vitest';
import { Prng } from '../../../base/prng.ts';
import { encodeRotate } from '../../../mysql/binlog/binlog-event.ts';
import { eventsOf } from '../../../mysql/binlog/event-splitter.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { encodeAck } from '../../../mysql/protocol/semi-sync.ts';
import { APPEND_BYTES_MAX, type Batch, CHUNK_BYTES, PENDING_BYTES_MAX } from '../../../sync/dump-reader.ts';
import type { DumpRequest } from '../../../sync/source-connection.ts';
import { SyncStream } from '../../../sync/sync-stream.ts';
import { encodeFormatDescription, encodeTransaction } from '../../sim/mysqld/storage/binlog-bytes.ts';
import { HandClock } from '../../support/fakes/hand-clock.ts';

const FILE = 'binlog.000007';
const UUID = '3e11fa47-71ca-11e1-9e33-c80aa9429562';

/** Returns a binlog that is larger than sync may hold, and the ack for each of its commits. */
function binlogOf(random: Prng) {
  const events = [encodeRotate({ file: FILE, position: 4, serverId: 1, crc: true }), encodeFormatDescription(1, 0, 4)];
  const acks: string[] = [];
  for (let start = 4 + events[1]!.length, gno = 1; start < 1.5 * PENDING_BYTES_MAX; gno += 1) {
    const writes = { k: 'v'.repeat(random.pick([1, 20_000, 60_000, 200_000])) };
    const bytes = encodeTransaction({ uuid: UUID, writes, gno, sequence: gno, serverId: 1, timestamp: 0, start });
    events.push(...eventsOf(bytes));
    start += bytes.length;
    acks.push(Buffer.from(encodeAck(FILE, start)).toString('hex'));
  }
  return { events, acks };
}

test.each([1, 2, 3])(
  'behind a slow log, sync keeps its limits and acks only what is accepted (seed %i)',
  async (seed) => {
    const random = new Prng(seed);
    const { events, acks } = binlogOf(random);
    const dump = Promise.withResolvers<DumpRequest>();
    const appends: (() => void)[] = [];
    const batches: Batch[] = [];
    const seen = { isPaused: false, pauses: 0, appends: 0, accepted: 0, acked: 0 };
    const connection = {
      alive: true,
      serverUuid: UUID,
      onClose: () => {},
      query: async () => {},
      startDump: dump.resolve,
      sendAck: (ack: Uint8Array) => (seen.acked = 1 + acks.indexOf(Buffer.from(ack).toString('hex'))),
      pause: () => Object.assign(seen, { isPaused: true, pauses: seen.pauses + 1 }),
      resume: () => (seen.isPaused = false),
      destroy: () => {},
    };
    const append = (_: number, follows: number) => {
      expect(follows).toBe(seen.appends++);
      return new Promise((resolve) => appends.push(() => resolve({ accepted: true })));
    };
    const applied = (batch: Batch) => {
      batches.push(batch);
      seen.accepted += batch.transactions;
    };
    const stream = new SyncStream({
      connection,
      epoch: 1,
      state: { appendSeq: 0, gtidSet: GtidSet.EMPTY, file: { epoch: 1, name: FILE } },
      store: { append },
      guardFile: async () => {},
      clock: new HandClock(),
      events: { attached: () => {}, applied },
    } as never);
    const stop = new AbortController();
    onTestFinished(() => stop.abort());
    let failure: unknown = null;
    stream.run(stop.signal).catch((error: unknown) => (failure = error));
    const { onPacket } = await dump.promise;

    // The log stands still until sync has stopped reading, and then accepts appends at random moments.
    while (events.length > 0 || appends.length > 0) {
      for (let count = random.below(40); count > 0 && events.length > 0 && !seen.isPaused; count -= 1)
        onPacket(Buffer.concat([Buffer.from([0, 0xef, 0]), events.shift()!]));
      expect(stream.reader.pendingBytes).toBeLessThanOrEqual(PENDING_BYTES_MAX + CHUNK_BYTES);
      if (seen.pauses > 0 && random.chance(2, 3)) appends.shift()?.();
      await new Promise(setImmediate);
      expect(failure).toBeNull();
      expect(seen.acked).toBe(seen.accepted);
    }
    expect(seen).toMatchObject({ isPaused: false, acked: acks.length });
    expect(Math.max(...batches.map(({ bytes }) => bytes))).toBeLessThanOrEqual(APPEND_BYTES_MAX);
  },
);
