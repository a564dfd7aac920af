import { expect, test } from 'vitest';
import { instanceId } from '../../../../../base/brands.ts';
import { AppliedLog, CACHE_ENTRIES_MAX, CACHE_MS } from '../../../../../binlogsvr/core/log/applied-log.ts';
import { initialState } from '../../../../../binlogsvr/core/state/state-machine.ts';
import { encodeValue } from '../../../../../binlogsvr/core/state/value-codec.ts';
import type { LogStore } from '../../../../../binlogsvr/core/store/store-port.ts';
import { entry } from '../paxos/paxos-script.ts';

/** `asked` lists the instances that were read from the store. */
function emptyLog() {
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
  const push = (instance: number, now: number) => {
    const judged = { state: { ...initialState(), appliedIndex: instanceId(instance) }, accepted: true };
    log.push({ ...entry(instance, 1 as never, ''), value: bytes }, value, judged, now);
  };
  return { log, asked, push };
}

test('small values are kept in memory up to a number, not to the bytes they have', async () => {
  const { log, asked, push } = emptyLog();
  const last = instanceId(2 * CACHE_ENTRIES_MAX);
  for (let i = 1; i <= last; i += 1) push(i, 0);
  const oldest = instanceId(last - CACHE_ENTRIES_MAX + 1);
  expect(await log.read(oldest, last, 1e9)).toHaveLength(CACHE_ENTRIES_MAX);
  expect(asked).toEqual([]);
  await log.read(instanceId(oldest - 1), last, 1e9);
  expect(asked).toEqual([oldest - 1]);
});

test('a value leaves memory once it is old, and is then read from the store', async () => {
  const { log, asked, push } = emptyLog();
  push(1, 0);
  push(2, 1);
  push(3, CACHE_MS + 1);
  expect(await log.read(instanceId(2), instanceId(3), 1e9)).toHaveLength(2);
  expect(asked).toEqual([]);
  await log.read(instanceId(1), instanceId(3), 1e9);
  expect(asked).toEqual([1]);
});

test('the state after a value is remembered as long as the value is', () => {
  const { log, push } = emptyLog();
  push(1, 0);
  push(2, 1);
  push(3, CACHE_MS + 1);
  const remembered = [1, 2, 3, 4].map((instance) => log.judgedAt(instanceId(instance))?.state.appliedIndex);
  expect(remembered).toEqual([undefined, 2, 3, undefined]);
});

test('a reader never starts in the middle of a transaction', async () => {
  const store = { base: null, sampleAtOrBelow: async () => null } as unknown as LogStore;
  const log = new AppliedLog(store, instanceId(9), async () => {});
  const startWith = async (chunk: unknown) => {
    const current = { ...initialState(), appliedIndex: instanceId(9), chunk: chunk as never };
    return (await log.sampleFor(current.gtidSet, current)).state.appliedIndex;
  };
  expect([await startWith(null), await startWith({})]).toEqual([9, 0]);
});
