import { expect, test } from 'vitest';
import { instanceId } from '../../../../../base/brands.ts';
import { decodeBase, encodeBase } from '../../../../../binlogsvr/core/log/snapshot-codec.ts';
import { stateToJson } from '../../../../../binlogsvr/core/state/state-machine.ts';
import { mastered, propose } from '../../../../script/steps.ts';
import { baseAt } from './stored-log.ts';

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

test('a snapshot has one form on the wire, and is read from the middle of a buffer', () => {
  const base = baseAt(10);
  const text = `{"appliedIndex":10,"json":${JSON.stringify(base.json)},"formatDescription":"YQ=="}`;
  expect(encodeBase({ ...base, wallMs: 1 } as typeof base).toString()).toBe(text);
  expect(decodeBase(Buffer.from(`xx${text}xx`).subarray(2, -2)).base).toEqual(base);
  expect(() => decodeBase(encodeBase({ ...base, formatDescription: '?' }))).toThrow('not a valid snapshot');
});
