import { expect, onTestFinished, test } from 'vitest';
import { instanceId, nodeId } from '../../../../base/brands.ts';
import { switchOff } from '../../../../base/rules.ts';
import { SOURCE_CHARS_MAX } from '../../../../binlogsvr/state/source-rule.ts';
import { apply, initialState, stateFromJson, stateToJson } from '../../../../binlogsvr/state/state-machine.ts';
import type { ReplicatedState } from '../../../../binlogsvr/state/state-types.ts';
import { decodeValue, encodeValue } from '../../../../binlogsvr/state/value-codec.ts';
import type { LogValue } from '../../../../binlogsvr/state/values.ts';

const BASELINE = { kind: 'baseline', node: nodeId(1), gtidSet: '', members: [] } as const;
const STANDBY = { ...BASELINE, source: 'a' };
const change = (from: string, to: string): LogValue => ({ kind: 'changeSource', from, to });
const after = (...values: readonly LogValue[]): ReplicatedState =>
  values.reduce((state, value, i) => apply(state, instanceId(i + 1), value).state, initialState());

test('a standby has its source and log version 2 from its baseline on', () => {
  const state = after(STANDBY);
  expect([state.source, state.logVersion]).toEqual(['a', 2]);
  expect(stateFromJson(stateToJson(state))).toEqual(state);
});

test('the saved state of an ordinary cluster does not mention a source', () => {
  expect(stateToJson(after(BASELINE))).not.toContain('source');
});

test('a late duplicate and an oversized source change nothing', () => {
  expect(after(STANDBY, change('a', 'b'), change('b', 'c'), change('a', 'b')).source).toBe('c');
  expect(after(STANDBY, change('a', 'x'.repeat(SOURCE_CHARS_MAX + 1))).source).toBe('a');
});

test('a promoted cluster never follows again', () => {
  const values = [STANDBY, change('a', ''), change('', 'a')];
  expect(after(...values).source).toBe('');
  onTestFinished(switchOff('promotion-is-final'));
  expect(after(...values).source).toBe('a');
});

test.each([
  ['ca01060a0161120162', change('a', 'b')],
  ['1207080112002a0161', STANDBY],
])('the stored form %s never changes', (hex, value) => {
  expect(decodeValue(Buffer.from(hex, 'hex'))).toEqual(value);
  expect(decodeValue(encodeValue(value))).toEqual(value);
});
