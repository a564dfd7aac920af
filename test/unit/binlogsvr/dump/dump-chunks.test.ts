// Transactions that lie in the log in chunks.

import { crc32 } from 'node:zlib';
import { expect, test, vi } from 'vitest';
import { Prng } from '../../../../base/prng.ts';
import { DumpStream, KEPT_BYTES_MAX } from '../../../../binlogsvr/dump/dump-stream.ts';
import { EVENT_TYPE, encodeEvent } from '../../../../mysql/binlog/binlog-event.ts';
import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';
import { RowLog, UUID } from './row-log.ts';

function transaction(gno: number, bytes: number, fill = gno) {
  const event = encodeEvent({ type: EVENT_TYPE.WRITE_ROWS, serverId: 1, body: Buffer.alloc(bytes / 4, fill) });
  const whole = Buffer.concat([event, event, event, event]);
  const size = Math.ceil(whole.length / 3);
  const chunks = [0, 1, 2].map((i) => ({
    kind: 'part' as const,
    gtid: `${UUID}:${gno}`,
    first: i === 0,
    last: i === 2,
    crc: i === 2 ? crc32(whole) : 0,
    events: whole.subarray(i * size, (i + 1) * size),
  }));
  return { whole, chunks };
}

const open = (log: RowLog) =>
  DumpStream.open(log, { kind: 'gtid', has: GtidSet.EMPTY }, { serverId: 9, crc: true, readBytes: 1 });

const rowsOf = async (stream: DumpStream, inRuns: boolean): Promise<Buffer[]> =>
  (await Array.fromAsync(stream.events({ inRuns }))).flat().filter((event) => event[4] === EVENT_TYPE.WRITE_ROWS);

test('each is sent once and whole, despite refused appends and chunks that were given up', async () => {
  for (let seed = 1; seed <= 12; seed += 1) {
    const random = new Prng(seed);
    const log = await RowLog.make();
    const [stream, inRuns] = [await open(log), seed % 2 === 0];
    const [written, sent]: [Buffer[], Buffer[]] = [[], []];
    for (let gno = 1; gno <= 4; gno += 1) {
      const bytes = random.pick([400, 400, KEPT_BYTES_MAX + 4]);
      const givenUp = transaction(gno, bytes, 99).chunks.slice(0, random.below(3));
      const { whole, chunks } = transaction(gno, bytes);
      for (const chunk of [...givenUp, ...chunks]) {
        expect(await log.append(1, log.state.appendSeq, [chunk])).toMatchObject({ accepted: true });
        if (random.below(3) === 0) await log.append(1, log.state.appendSeq - 1, [chunk]);
        if (chunk.last) written.push(whole);
        if (random.below(3) > 0) continue;
        sent.push(...(await rowsOf(stream, inRuns)));
        expect(sent.length, `seed ${seed}`).toBe(4 * written.length);
      }
    }
    sent.push(...(await rowsOf(stream, inRuns)));
    expect(Buffer.concat(sent).equals(Buffer.concat(written)), `seed ${seed}`).toBe(true);
  }
});

test.each([
  ['a small one is read from the log once', 400, 1],
  ['a large one is read twice, instead of being held in memory', KEPT_BYTES_MAX + 4, 2],
])('%s', async (_, bytes, times) => {
  const log = await RowLog.make();
  const stream = await open(log);
  await rowsOf(stream, false);
  const first = log.state.appliedIndex + 1;
  for (const chunk of transaction(1, bytes).chunks) await log.append(1, log.state.appendSeq, [chunk]);
  const readLog = vi.spyOn(log, 'readLog');
  expect(await rowsOf(stream, false)).toHaveLength(4);
  expect(readLog.mock.calls.filter(([from]) => from === first)).toHaveLength(times);
});
