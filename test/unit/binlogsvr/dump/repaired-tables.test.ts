import { expect, onTestFinished, test } from 'vitest';
import { switchOff } from '../../../../base/rules.ts';
import { RepairedTables } from '../../../../binlogsvr/dump/repaired-tables.ts';
import { RowLog, unitsOf } from './row-log.ts';

const children = [{ table: 'c', ancestors: ['p'], hasPrimaryKey: true, uniqueColumns: [] }];
const REPLICA = { role: 'replica', mysqldPid: 7 } as const;

function asked(): RepairedTables {
  const tables = new RepairedTables();
  tables.reported({ ...REPLICA, repairs: { tables: children } });
  return tables;
}

async function tablesAfterDdl(): Promise<unknown> {
  const repaired = asked();
  const log = await RowLog.make();
  await log.commit(1, { kind: 'ddl' });
  expect(await unitsOf(await log.feed('', { repaired }))).toHaveLength(1);
  return repaired.tables;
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
  expect(tables.tables).toEqual(expected);
});
