import { expect, test } from 'vitest';
import { instanceId } from '../../../../../base/brands.ts';
import { decodeBase, encodeBase } from '../../../../../binlogsvr/core/log/snapshot-codec.ts';
import { stateToJson } from '../../../../../binlogsvr/core/state/state-machine.ts';
import { mastered, propose } from '../../../../script/steps.ts';

test('a snapshot is taken only if it holds the state at its own instance, between two transactions', async () => {
  const world = await mastered();
  const { state } = world.at(1);
  const value = world.appendValue(1);
  const items = value.items.map((item) => (item.kind === 'part' ? { ...item, last: false } : item));
  await world.done(propose(world, 1, { ...value, items }));
  const read = (of: typeof state, appliedIndex = of.appliedIndex) =>
    decodeBase(encodeBase({ appliedIndex, json: stateToJson(of), formatDescription: '' })).state;

  expect(read(state)).toEqual(state);
  expect(() => read(state, instanceId(state.appliedIndex + 1))).toThrow('not valid for a snapshot');
  expect(() => read(world.at(1).state)).toThrow('not valid for a snapshot');
  expect(() => read({ ...state, baseline: null })).toThrow('not valid for a snapshot');
  expect(() => decodeBase(Buffer.from('{}'))).toThrow('not a valid snapshot');
});
