import { expect, onTestFinished, test } from 'vitest';
import { epochOf, instanceId, nodeId } from '../../../../../base/brands.ts';
import { switchOff } from '../../../../../base/rules.ts';
import { SOURCE_CHARS_MAX } from '../../../../../binlogsvr/core/state/source-rule.ts';
import { apply, initialState, stateFromJson, stateToJson } from '../../../../../binlogsvr/core/state/state-machine.ts';
import type { ReplicatedState } from '../../../../../binlogsvr/core/state/state-types.ts';
import { decodeValue, encodeValue } from '../../../../../binlogsvr/core/state/value-codec.ts';
import type { LogValue } from '../../../../../binlogsvr/core/state/values.ts';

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

test("a standby's log takes gaps in the source's GTIDs, but none that a replica would take for a batch", () => {
  const uuid = '3e11fa47-71ca-11e1-9e33-c80aa9429562';
  const takes = (numbers: string, gno: number, source = 'a'): boolean => {
    const part = {
      kind: 'part',
      gtid: `${uuid}:${gno}`,
      first: true,
      last: true,
      crc: 0,
      events: new Uint8Array(),
    } as const;
    const open = { ...after({ ...BASELINE, gtidSet: `${uuid}:${numbers}`, source }), epoch: epochOf(1), open: true };
    return apply(open, instanceId(2), { kind: 'append', epoch: epochOf(1), follows: 0, items: [part] }).applied
      .accepted;
  };
  expect([takes('1-17', 18), takes('1-17', 35), takes('1-17:34', 35), takes('1-17', 34, '')]).not.toContain(false);
  const batchLike = (): boolean[] => [takes('1-17', 34), takes('1-16:34', 17), takes('1-17:34', 18)];
  expect(batchLike()).toEqual([false, false, false]);
  onTestFinished(switchOff('source-leaves-no-batch-holes'));
  expect(batchLike()).toEqual([true, true, true]);
});

test.each([
  ['ca01060a0161120162', change('a', 'b')],
  ['1207080112002a0161', STANDBY],
])('the stored form %s never changes', (hex, value) => {
  expect(decodeValue(Buffer.from(hex, 'hex'))).toEqual(value);
  expect(decodeValue(encodeValue(value))).toEqual(value);
});
