import { expect, test } from 'vitest';
import { instanceId } from '../../../../../base/brands.ts';
import type { SettingsChange } from '../../../../../base/cluster-settings.ts';
import { SETTINGS_CHARS_MAX } from '../../../../../binlogsvr/core/state/settings-rule.ts';
import { apply, initialState, stateFromJson, stateToJson } from '../../../../../binlogsvr/core/state/state-machine.ts';
import type { ReplicatedState } from '../../../../../binlogsvr/core/state/state-types.ts';
import { decodeValue, encodeValue } from '../../../../../binlogsvr/core/state/value-codec.ts';

const change = (state: ReplicatedState, what: Partial<SettingsChange>) =>
  apply(state, instanceId(state.appliedIndex + 1), { kind: 'changeSettings', version: 0, set: [], unset: [], ...what });
const [a, b, c] = ['a', 'b', 'c'].map((name) => ({ name: `mysqld.${name}`, value: '1' })) as [
  Setting,
  Setting,
  Setting,
];
type Setting = SettingsChange['set'][number];

test('changes add up, sorted by name, and need log version 2', () => {
  const { state } = change(initialState(), { set: [c, b] });
  const next = change(state, { version: 1, set: [{ ...c, value: '' }, a], unset: [b.name] }).state;
  expect(next.settings).toEqual({ version: 2, values: [a, { ...c, value: '' }] });
  expect(next.logVersion).toBe(2);
  expect(stateFromJson(stateToJson(next))).toEqual(next);
});

test('a duplicate cannot bring back what a later change removed', () => {
  const removed = change(change(initialState(), { set: [a] }).state, { version: 1, unset: [a.name] }).state;
  const { state, applied } = change(removed, { set: [a] });
  expect([applied.code, state.settings.values]).toEqual(['NOT_SUCCESSOR', []]);
});

test('the settings cannot grow without a bound', () => {
  const { state, applied } = change(initialState(), { set: [{ ...a, value: 'x'.repeat(SETTINGS_CHARS_MAX) }] });
  expect([applied.code, state.settings.version]).toEqual(['TOO_LARGE', 0]);
});

test('the stored forms never change', () => {
  const bytes = Buffer.from('8a011409000000000000f03f12060a01611201311a0162', 'hex');
  const value = { kind: 'changeSettings', version: 1, set: [{ name: 'a', value: '1' }], unset: ['b'] } as const;
  expect(decodeValue(bytes)).toEqual(value);
  expect(Buffer.from(encodeValue(value))).toEqual(bytes);
  expect(stateToJson(initialState())).not.toContain('settings');
  expect(stateToJson(change(initialState(), { set: [a] }).state)).toContain(
    '"settings":{"version":1,"values":[{"name":"mysqld.a","value":"1"}]}',
  );
});
