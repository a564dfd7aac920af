import { expect, test, vi } from 'vitest';
import { silentLogger } from '../../../../../base/ports.ts';
import { GivingUp } from '../../../../../binlogsvr/core/history/giving-up.ts';
import type { AgentReport } from '../../../../../proto/binlogsvr-types.ts';

/** `told` is the order as the agent last heard of it. */
function node(hasMysql: boolean) {
  const seen = { told: '', dropStore: vi.fn() };
  const changed = (): void => {
    seen.told = order.what;
  };
  const order: GivingUp = new GivingUp({ log: silentLogger, hasMysql: () => hasMysql, changed });
  return {
    begin: (data: boolean, store: boolean) => order.begin({ data, store, storeId: 'a' }, seen.dropStore),
    report: (gaveUp: string) => order.reported({ gaveUp } as AgentReport),
    now: () => [order.what, seen.told, order.dropsStore, seen.dropStore.mock.calls.length],
  };
}

test('a node that gives up only its data keeps its store, and can give that up later', () => {
  const { begin, report, now } = node(true);
  expect(now()).toEqual(['', '', false, 0]);
  begin(true, false);
  expect(now()).toEqual(['data', 'data', false, 0]);
  report('data');
  expect(now()).toEqual(['', '', false, 0]);
  begin(false, true);
  report('store');
  expect(now()).toEqual(['store', 'store', true, 1]);
});

test.each([true, false])('a node without MySQL waits for no agent (with the store: %s)', (store) => {
  const { begin, now } = node(false);
  begin(false, store);
  expect(now()).toEqual(store ? ['store', 'store', true, 1] : ['', '', false, 0]);
});
