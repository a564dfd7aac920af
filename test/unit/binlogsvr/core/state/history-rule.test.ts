// Tests where a history begins, and which values leave a mark in it (I10 in docs/SAFETY.md).

import { crc32 } from 'node:zlib';
import { expect, test } from 'vitest';
import { instanceId } from '../../../../../base/brands.ts';
import { apply, initialState } from '../../../../../binlogsvr/core/state/state-machine.ts';
import type { ReplicatedState } from '../../../../../binlogsvr/core/state/state-types.ts';
import type { LogValue } from '../../../../../binlogsvr/core/state/values.ts';
import { UUID } from './random-log.ts';

const baseline = (logVersion?: number, storeId = 's') => {
  return { kind: 'baseline', node: 1, gtidSet: '', members: [{ node: 1, storeId }], logVersion };
};
const mark = (nonce = 1) => ({ kind: 'markHistory', nonce });
const elect = (incarnation?: number) => ({ kind: 'elect', node: 1, basedOnEpoch: 0, executedUpTo: 0, incarnation });
const renew = (renewal: number, incarnation?: number) => ({ kind: 'renew', epoch: 1, renewal, incarnation });
const append = (text: string) => {
  const part = {
    kind: 'part',
    gtid: `${UUID}:1`,
    first: true,
    last: true,
    crc: crc32(text),
    events: Buffer.from(text),
  };
  return { kind: 'append', epoch: 1, follows: 0, items: [part] };
};
const FENCE = { kind: 'fence', epoch: 1, basedOnRenewal: 0, by: 1, release: true };
const NOOP = { kind: 'noop' };

const stateAfter = (values: readonly object[]): ReplicatedState =>
  values.reduce<ReplicatedState>(
    (state, value, i) => apply(state, instanceId(i + 1), value as LogValue).state,
    initialState(),
  );

test.each<[string, readonly object[], readonly number[]]>([
  ['a baseline of version 4', [NOOP, baseline(4), NOOP], [2]],
  ['a baseline of an older version', [baseline(3), elect(), FENCE], []],
  ['a second baseline', [baseline(), baseline(4)], []],
  ['a mark before the baseline', [mark()], []],
  ['the first mark of an upgraded log', [baseline(3), elect(), mark(), mark()], [3, 4]],
  ['a change of master', [baseline(4), elect(), append('a'), FENCE], [1, 2, 4]],
  ['renewals of two processes', [baseline(4), elect(7), renew(1, 7), renew(2, 8), renew(3, 8)], [1, 2, 4]],
  ['renewals of unknown processes', [baseline(4), elect(), renew(1)], [1, 2]],
])('the marks after %s', (_, values, instances) => {
  const { history, digest } = stateAfter(values);
  expect(history.marks.map(({ instance }) => instance)).toEqual(instances);
  expect([history.since, history.id !== '', digest !== 0]).toEqual([
    instances[0] ?? 0,
    ...Array(2).fill(instances.length > 0),
  ]);
});

test.each<[string, 'id' | 'digest', (n: number) => readonly object[]]>([
  ['founding stores', 'id', (n) => [baseline(4, `s${n}`)]],
  ['first marks', 'id', (n) => [baseline(), mark(n)]],
  ['later marks', 'digest', (n) => [baseline(4), mark(n)]],
  ['elected processes', 'digest', (n) => [baseline(4), elect(n)]],
  ['renewing processes', 'digest', (n) => [baseline(4), elect(), renew(1, n)]],
  ['bytes of a transaction', 'digest', (n) => [baseline(4), elect(), append(`${n}`)]],
])('logs that differ only in their %s keep another %s', (_, name, logOf) => {
  const [one, other] = [1, 2]
    .map((n) => stateAfter([...logOf(n), NOOP]))
    .map(({ history, digest }) => ({ ...history, digest }));
  expect(one?.[name]).not.toBe(other?.[name]);
});
