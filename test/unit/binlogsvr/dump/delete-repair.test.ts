import { expect, onTestFinished, test } from 'vitest';
import { switchOff } from '../../../../base/rules.ts';
import { DeleteRepair, REPAIR_BYTES_MAX, RepairedTables } from '../../../../binlogsvr/dump/delete-repair.ts';
import { EVENT_TYPE, encodeEvent } from '../../../../mysql/binlog/binlog-event.ts';
import { RowLog, unitsOf } from './row-log.ts';

const children = [{ table: 'c', ancestors: ['p'] }];
const REPLICA = { role: 'replica', mysqldPid: 7 } as const;

function asked(): RepairedTables {
  const tables = new RepairedTables();
  tables.reported({ ...REPLICA, repairDeletes: { children } });
  return tables;
}

async function tablesAfterDdl(): Promise<unknown> {
  const repaired = asked();
  const log = await RowLog.make();
  await log.commit(1, { kind: 'ddl' });
  expect(await unitsOf(await log.feed('', { repaired }))).toHaveLength(1);
  return repaired.children;
}

test('a DDL ends the repair, because it may take the primary key of a table away', async () => {
  expect(await tablesAfterDdl()).toEqual([]);
});

test('without delete-repair-ends-at-ddl the repair would go on with keys that are gone', async () => {
  onTestFinished(switchOff('delete-repair-ends-at-ddl'));
  expect(await tablesAfterDdl()).toEqual(children);
});

test.each([
  [REPLICA, children],
  [{ ...REPLICA, mysqldPid: 8 }, []],
  [{ ...REPLICA, role: 'promoting' as const }, []],
])('after the report %j the tables to repair are %j', (report, expected) => {
  const tables = asked();
  tables.reported(report);
  expect(tables.children).toEqual(expected);
});

test('a transaction is held back until it is whole, unless it is too large', () => {
  const event = (type: number, bytes = 0): Buffer => encodeEvent({ type, serverId: 1, body: Buffer.alloc(bytes) });
  const [head, rows, xid] = [event(EVENT_TYPE.GTID), event(EVENT_TYPE.WRITE_ROWS, 8), event(EVENT_TYPE.XID)];
  const repair = new DeleteRepair(asked());
  expect([repair.push([head, rows]), repair.push([xid])]).toEqual([[], []]);
  expect(repair.push([])).toEqual([[head, rows, xid], []]);
  const megabyte = event(EVENT_TYPE.WRITE_ROWS, 1024 ** 2);
  const large = [head, ...Array.from({ length: REPAIR_BYTES_MAX / 1024 ** 2 }, () => megabyte)];
  expect(repair.push(large).map(({ length }) => length)).toEqual([large.length]);
  expect(repair.push([xid])).toEqual([[xid]]);
});
