import { expect, test } from 'vitest';
import { instanceId, nodeId } from '../../../../../base/brands.ts';
import {
  LOG_VERSION,
  logVersionObjection,
  PEER_LOG_VERSION_MIN,
  peerAgeObjection,
} from '../../../../../binlogsvr/core/state/log-version.ts';
import { apply, initialState, stateFromJson, stateToJson } from '../../../../../binlogsvr/core/state/state-machine.ts';

const members = [1, 2, 3].map((node) => ({ node: nodeId(node), storeId: `s${node}` }));
const hello = (node: number, logVersion?: number, storeId = `s${node}`) => ({
  node: nodeId(node),
  storeId,
  ...(logVersion === undefined ? {} : { logVersion }),
});

test.each([
  ['all know it', [hello(2, 1), hello(3, 2)], null],
  ['one does not tell', [hello(2, 1), hello(3)], /^node 3 runs an older build/],
  ['one that would join does not tell', [hello(2, 1), hello(3, 1), hello(4)], /^node 4 runs an older build/],
  ['one is away', [hello(3, 1)], /^node 2 is not connected/],
  ['one is there with another store', [hello(2, 1, 'new'), hello(3, 1)], /^node 2 is not connected/],
])('before the first value of a version: %s', (_, connected, objection) => {
  const found = logVersionObjection(1, 1, members, connected);
  if (objection === null) expect(found).toBeNull();
  else expect(found).toMatch(objection);
});

test('the state remembers the newest version of any value, accepted or not, and keeps builds away that know less', () => {
  const { state, applied } = apply(initialState(), instanceId(1), {
    kind: 'setMaintenance',
    node: nodeId(1),
    on: true,
    configVersion: 9,
  });
  expect([applied.accepted, state.logVersion]).toEqual([false, 1]);
  expect(stateFromJson(stateToJson(state))).toEqual(state);
  expect(stateToJson(initialState())).not.toContain('logVersion');
  const newer = stateToJson({ ...state, logVersion: LOG_VERSION + 1 });
  expect(() => stateFromJson(newer)).toThrow(/reached version \d+, this build knows/);
});

test.each([
  [LOG_VERSION, LOG_VERSION, true],
  [LOG_VERSION - 1, LOG_VERSION, false],
  [PEER_LOG_VERSION_MIN, 0, true],
  [PEER_LOG_VERSION_MIN - 1, 0, false],
])('a peer that knows version %i may connect to a log of version %i: %s', (known, reached, may) => {
  expect(peerAgeObjection(2, known, reached) === null).toBe(may);
});
