import { expect, test, vi } from 'vitest';
import { nodeId } from '../../../../../base/brands.ts';
import { Removal } from '../../../../../binlogsvr/core/peers/removal.ts';

const SELF = { node: nodeId(1), storeId: 'own' };

function removalWith(...removed: readonly (typeof SELF)[]) {
  const changed = vi.fn();
  return { changed, removal: new Removal({ state: { removed } as never, self: SELF, events: { changed } }) };
}

test('The log removes a store, and not its node.', () => {
  const former = { ...SELF, storeId: 'former' };
  const { removal } = removalWith(former);
  expect([removal.of(former), removal.of(SELF), removal.self]).toEqual([true, false, false]);
  const own = removalWith(SELF).removal;
  own.forgetReport();
  expect(own.self).toBe(true);
});

test('A reported removal holds until the node that reported it first, or an operator, takes it back.', () => {
  const { removal, changed } = removalWith();
  removal.told(2);
  expect(changed).toHaveBeenCalledOnce();
  removal.told(3);
  removal.forgetReport(3);
  expect(removal.self).toBe(true);
  removal.forgetReport(2);
  expect(removal.self).toBe(false);
  removal.told(3);
  expect(removal.self).toBe(true);
  removal.forgetReport();
  expect(removal.self).toBe(false);
});
