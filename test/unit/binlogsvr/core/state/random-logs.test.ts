// Checks what must hold for every value of every log (L2 and L3 in docs/SAFETY.md).

import { deepStrictEqual } from 'node:assert';
import { createHash } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { instanceId } from '../../../../../base/brands.ts';
import { LOG_VERSION, LOG_VERSION_OF } from '../../../../../binlogsvr/core/state/log-version.ts';
import { assertLaterState } from '../../../../../binlogsvr/core/state/state-invariants.ts';
import { apply, stateFromJson, stateToJson } from '../../../../../binlogsvr/core/state/state-machine.ts';
import type { ReplicatedState } from '../../../../../binlogsvr/core/state/state-types.ts';
import { decodeValue, encodeValue } from '../../../../../binlogsvr/core/state/value-codec.ts';
import { randomLog } from './random-log.ts';

const UNCONDITIONAL = ['noop', 'allowBatches', 'beginVersion5', 'markHistory'];
/** Later versions have more rules, and so get more logs. */
const STEPS_BY_VERSION = Array.from({ length: LOG_VERSION + 1 }, (_, version) =>
  Array.from({ length: version < 4 ? 3 : 10 }, (_, i) => randomLog(100 * version + i, version, 200)).flat(),
);
const STEPS = STEPS_BY_VERSION.flat();

/** Leaves out what even a refused value changes. */
const substanceOf = (state: ReplicatedState) => ({ ...state, appliedIndex: 0, logVersion: 0, history: 0, digest: 0 });

describe('in random logs', () => {
  test('every kind of value is accepted, and every conditional kind is also refused', () => {
    const seen = new Set(STEPS.map(({ applied }) => `${applied.value.kind} ${applied.accepted}`));
    const fatesOf = (kind: string) => [`${kind} true`, ...(UNCONDITIONAL.includes(kind) ? [] : [`${kind} false`])];
    expect(seen).toEqual(new Set(Object.keys(LOG_VERSION_OF).flatMap(fatesOf)));
  });

  test('every value is the same after the way through bytes', () => {
    for (const { applied } of STEPS) deepStrictEqual(decodeValue(encodeValue(applied.value)), applied.value);
  });

  test('every state is the same after it was saved and read', () => {
    const comparable = (state: ReplicatedState) => ({ ...state, gtidSet: state.gtidSet.toString() });
    for (const { after } of STEPS.filter(({ applied }) => applied.accepted))
      deepStrictEqual(comparable(stateFromJson(stateToJson(after))), comparable(after));
  });

  test('no value takes the state back, and a refused one changes nothing', () => {
    for (const { before, after, applied } of STEPS) {
      assertLaterState(before, after);
      if (!applied.accepted) deepStrictEqual(substanceOf(after), substanceOf(before));
    }
  });

  test('a second copy of a value changes nothing', () => {
    for (const { after, applied } of STEPS.filter((step) => step.applied.accepted)) {
      const { state } = apply(after, instanceId(after.appliedIndex + 1), applied.value);
      deepStrictEqual(substanceOf(state), substanceOf(after));
    }
  });
});

/*
 * Nodes of two builds apply the same log during an upgrade, and a new build reads what an old one has stored. So a rule
 * or a stored form may change only with a new log version, which gets a new line here. The line of an existing version
 * may be replaced only if that version is not released yet, or if random-log.ts alone has changed.
 */
test.each([
  [0, '521a4bac213beabc'],
  [1, 'fdda14b79e762a91'],
  [2, '637a6fcc54477fb5'],
  [3, 'ab2fb702ed63bd49'],
  [4, '98a57e6d1e4a0426'],
  [5, '7e3edde4cd6fa3a1'],
])('every build gives logs of version %i the same bytes, verdicts and states', (version, fingerprint) => {
  const hash = createHash('sha256');
  for (const { after, applied } of STEPS_BY_VERSION[version] ?? []) {
    hash.update(encodeValue(applied.value));
    hash.update(`${applied.code} ${JSON.stringify(applied.transactions)} ${stateToJson(after)}`);
  }
  expect(hash.digest('hex').slice(0, 16)).toBe(fingerprint);
});
