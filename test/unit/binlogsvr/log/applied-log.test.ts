import { expect, test } from 'vitest';
import { instanceId } from '../../../../base/brands.ts';
import { AppliedLog, CACHE_ENTRIES_MAX } from '../../../../binlogsvr/log/applied-log.ts';
import { encodeValue } from '../../../../binlogsvr/state/value-codec.ts';
import type { LogStore } from '../../../../binlogsvr/store/store-port.ts';
import { entry } from '../paxos/paxos-script.ts';

test('small values are kept in memory up to a number, not to the bytes they have', async () => {
  const asked: number[] = [];
  const store = {
    read: async (from: number) => {
      asked.push(from);
      return [];
    },
  } as unknown as LogStore;
  const log = new AppliedLog(store, instanceId(0), async () => {});
  const value = { kind: 'fence', epoch: 1, released: false } as never;
  const bytes = encodeValue(value);
  const last = instanceId(2 * CACHE_ENTRIES_MAX);
  for (let i = 1; i <= last; i += 1) log.push({ ...entry(i, 1 as never, ''), value: bytes }, value);
  const oldest = instanceId(last - CACHE_ENTRIES_MAX + 1);
  expect(await log.read(oldest, last, 1e9)).toHaveLength(CACHE_ENTRIES_MAX);
  expect(asked).toEqual([]);
  await log.read(instanceId(oldest - 1), last, 1e9);
  expect(asked).toEqual([oldest - 1]);
});
