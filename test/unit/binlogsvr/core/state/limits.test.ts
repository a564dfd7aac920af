// Tests each limit of the apply rule from both sides. Builds that disagree on one character would apply different logs.

import { expect, test } from 'vitest';
import { instanceId } from '../../../../../base/brands.ts';
import { apply, initialState, stateFromJson, stateToJson } from '../../../../../binlogsvr/core/state/state-machine.ts';
import { NO_XA, XA_FOLLOWED_MAX } from '../../../../../binlogsvr/core/state/unresolved-xa.ts';
import type { LogValue } from '../../../../../binlogsvr/core/state/values.ts';

const CHECK = {
  epoch: 1,
  off: '',
  stalled: '',
  pass: null,
  last: null,
  findings: [],
  masters: [],
  wereEqual: [],
  clones: {},
};
const text = (length: number): string => 'x'.repeat(length);
const setting = (name: string, length: number) => ({ name, value: text(length - name.length) });
const add = (fields: object) => {
  return {
    kind: 'addMember',
    configVersion: 1,
    member: { node: 2, storeId: 't', address: { host: 'h', rpc: 9 }, ...fields },
  };
};

function accepts(value: object): boolean {
  const baseline = { kind: 'baseline', node: 3, gtidSet: '', members: [{ node: 3, storeId: 's' }], source: 'a' };
  const { state } = apply(initialState(), instanceId(1), baseline as unknown as LogValue);
  return apply(state, instanceId(2), value as LogValue).applied.accepted;
}

/** Each line has the last number that is accepted, and the first that is refused. */
test.each<[string, number, number, (n: number) => object]>([
  [
    'the state of the check',
    98_304,
    98_305,
    (n) => ({ kind: 'setCheck', version: 0, json: JSON.stringify(CHECK).padEnd(n) }),
  ],
  [
    'the settings',
    32_768,
    32_769,
    (n) => ({ kind: 'changeSettings', version: 0, set: [setting('a', 9), setting('b', n - 9)], unset: [] }),
  ],
  ['a source', 8192, 8193, (n) => ({ kind: 'changeSource', from: 'a', to: text(n) })],
  ['a record of a site', 8192, 8193, (n) => ({ kind: 'setSiteRecord', name: 'skipped', from: '', to: text(n) })],
  ['the wanted voters', 1, 0, (voters) => ({ kind: 'setWantedVoters', voters, configVersion: 1 })],
  ['the wanted voters', 9, 10, (voters) => ({ kind: 'setWantedVoters', voters, configVersion: 1 })],
  ['a node id', 1, 0, (node) => add({ node })],
  ['a node id', 255, 256, (node) => add({ node })],
  ['a node id', 2, 2.5, (node) => add({ node })],
  ['a store id', 64, 65, (n) => add({ storeId: text(n) })],
  ['a host name', 1, 0, (n) => add({ address: { host: text(n), rpc: 9 } })],
  ['a port', 1, 0, (rpc) => add({ address: { host: 'h', rpc } })],
  ['a port', 65_535, 65_536, (rpc) => add({ address: { host: 'h', rpc } })],
])('for %s the log accepts %d, and refuses %d', (_, last, beyond, valueWith) => {
  expect([accepts(valueWith(last)), accepts(valueWith(beyond))]).toEqual([true, false]);
});

test('a saved state lists no more XA transactions than are followed', () => {
  const read = (length: number) => {
    const prepared = Array.from({ length }, (_, i) => ({ xid: `${i}`, gtid: 'g', from: instanceId(1) }));
    return stateFromJson(stateToJson({ ...initialState(), xa: { ...NO_XA, prepared, last: 'g' } }));
  };
  expect(read(XA_FOLLOWED_MAX).xa.prepared).toHaveLength(XA_FOLLOWED_MAX);
  expect(() => read(XA_FOLLOWED_MAX + 1)).toThrow(/not a state/);
});
