import { crc32 } from 'node:zlib';
import { expect, test } from 'vitest';
import { epochOf, nodeId } from '../../../../base/brands.ts';
import { mayLackGtidsOfRotation } from '../../../../binlogsvr/api/rotation-check.ts';
import type { AppendItem } from '../../../../binlogsvr/state/values.ts';
import { BINLOG_FILE_BYTES_MAX } from '../../../../mysql/binlog/binlog-file.ts';
import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';
import { without } from '../../../script/steps.ts';
import { encodeTransaction } from '../../../sim/mysqld/storage/binlog-bytes.ts';
import { MemoryLog } from '../../../support/fakes/memory-log.ts';

const UUID = 'aaaaaaaa-0000-0000-0000-000000000001';
const MASTER = 1001;

/**
 * Returns a log with the master's transactions 1 to 3 in one file and 4 and 5 in the next. If `fills` is true,
 * transaction 3 fills the first file.
 */
function logOf(fills: boolean, nodes = 3): MemoryLog {
  const log = new MemoryLog();
  const members = Array.from({ length: nodes }, (_, i) => ({ node: nodeId(i + 1), storeId: `s${i}` }));
  log.apply({ kind: 'baseline', node: nodeId(1), gtidSet: '', members });
  log.apply({ kind: 'elect', node: nodeId(1), basedOnEpoch: epochOf(0), executedUpTo: log.state.appliedIndex });
  const file = (name: string): AppendItem => ({ kind: 'file', name, formatDescription: new Uint8Array(1) });
  const part = (gno: number, start: number): AppendItem => {
    const events = encodeTransaction({
      uuid: UUID,
      gno,
      writes: {},
      serverId: MASTER,
      timestamp: 0,
      sequence: gno,
      start,
    });
    return { kind: 'part', gtid: `${UUID}:${gno}`, first: true, last: true, crc: crc32(events), events };
  };
  const third = part(3, BINLOG_FILE_BYTES_MAX - (fills ? 10 : 1000));
  [file('b.1'), part(1, 200), part(2, 400), third, file('b.2'), part(4, 200), part(5, 400)].forEach((item, follows) => {
    log.apply({ kind: 'append', epoch: epochOf(1), follows, items: [item] });
  });
  return log;
}

const doubted = (log: MemoryLog, upTo: number, serverId = MASTER): Promise<boolean> =>
  mayLackGtidsOfRotation(log, GtidSet.parse(upTo === 0 ? '' : `${UUID}:1-${upTo}`), serverId);

test('a former master is doubted only if it lacks the last transactions of a file that it filled', async () => {
  const full = logOf(true);
  const verdicts = await Promise.all([0, 1, 2, 3, 4, 5].map((upTo) => doubted(full, upTo)));
  expect(verdicts).toEqual([false, true, true, false, false, false]);
  expect(await doubted(logOf(false), 1)).toBe(false);
});

test('a replica at the same place is not, and neither is the only node of a cluster', async () => {
  expect(await doubted(logOf(true), 2, MASTER + 1)).toBe(false);
  expect(await doubted(logOf(true, 1), 2)).toBe(false);
});

test('without crash-at-rotation-is-doubted those transactions would be sent again, whether it holds them or not', async () => {
  without('crash-at-rotation-is-doubted');
  expect(await doubted(logOf(true), 2)).toBe(false);
});
