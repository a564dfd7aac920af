// Tests the rules by which the log decides whether a hand-over between two sites still holds (I12 in docs/SAFETY.md).

import { crc32 } from 'node:zlib';
import { describe, expect, test } from 'vitest';
import { instanceId, nodeId } from '../../../../../base/brands.ts';
import { afterStandbyCommit, NO_SITES } from '../../../../../binlogsvr/core/state/sites-rule.ts';
import { SOURCE_CHARS_MAX } from '../../../../../binlogsvr/core/state/source-rule.ts';
import { apply, initialState } from '../../../../../binlogsvr/core/state/state-machine.ts';
import type { ReplicatedState } from '../../../../../binlogsvr/core/state/state-types.ts';
import type { LogValue } from '../../../../../binlogsvr/core/state/values.ts';
import { eventsOf, UUID } from './random-log.ts';

/** Makes a value that fits the state. */
type Next = (state: ReplicatedState) => object;

const GRANT = eventsOf('GRANT SELECT ON d.* TO u');
const elect: Next = (state) => ({ kind: 'elect', node: 1, basedOnEpoch: state.epoch, executedUpTo: 99 });
const fence: Next = ({ epoch }) => ({ kind: 'fence', epoch, basedOnRenewal: 0, by: 1, release: true });
const turn: Next = () => ({ kind: 'setOperation', version: 0, id: 'c', what: 'swap', by: '', since: 0 });
const skip =
  (numbers: string): Next =>
  ({ epoch }) => ({ kind: 'skip', epoch, gtids: numbers && `${UUID}:${numbers}` });
const demote =
  (fields: object = {}): Next =>
  () => ({ kind: 'demote', operation: 'c', demotions: 0, to: 'b', ...fields });
const promote =
  (epoch: number): Next =>
  () => ({ kind: 'changeSource', from: 'a', to: '', epoch });
const append =
  (...parts: object[]): Next =>
  ({ epoch, appendSeq }) => ({ kind: 'append', epoch, follows: appendSeq, items: parts });
const part = (n: number, fields: object = {}, events = eventsOf('DROP TABLE t')) => {
  return { kind: 'part', gtid: `${UUID}:${n}`, first: true, last: true, crc: crc32(events), events, ...fields };
};
const write = append(part(2));
const define = append(part(2, { defines: true }));
const prepare = append(part(2, { xa: { kind: 'prepare', xid: 'x' } }));
const resolve = (fields: object) => append(part(3, { xa: { kind: 'commit', xid: 'x' }, ...fields }));

/** Applies the values to a cluster in epoch 1 whose baseline holds transaction 1. */
function stateAfter(logVersion: number, source: string, values: readonly Next[]): ReplicatedState {
  const members = [{ node: nodeId(1), storeId: 's' }];
  const baseline: Next = () => ({ kind: 'baseline', node: 1, gtidSet: `${UUID}:1`, members, logVersion, source });
  return [baseline, elect, ...values].reduce(
    (state, next, i) => apply(state, instanceId(i + 1), next(state) as LogValue).state,
    initialState(),
  );
}

test.each<[string, boolean, readonly Next[]]>([
  ['a write', true, [demote({ epoch: 1 }), write]],
  ['DDL that was compared', true, [define, demote({ lastDefinition: `${UUID}:2` })]],
  ['DDL before it', false, [define, demote()]],
  ['DDL behind the one that was compared', false, [define, demote({ lastDefinition: `${UUID}:1` })]],
  ['DDL behind it', false, [demote(), define]],
  ['a prepared XA transaction', false, [demote(), prepare]],
  ['a resolved XA transaction', true, [demote(), prepare, resolve({ isOwnXa: true })]],
  ['a skip', false, [write, demote(), fence, skip('2')]],
  ['the end of the epoch in which it was decided', false, [fence, demote({ epoch: 1 })]],
  ['an election since it was decided', false, [fence, elect, demote({ epoch: 1 })]],
])('after %s a demotion holds: %s, and it always does before log version 5', (_, holds, values) => {
  const sources = [5, 4].map((version) => stateAfter(version, '', [turn, ...values, fence, elect]).source);
  expect(sources).toEqual([holds ? 'b' : '', 'b']);
});

test('a demotion can be withdrawn whatever has happened since it was decided', () => {
  const values = [turn, define, demote({ lastDefinition: `${UUID}:2` }), fence, demote({ to: '', epoch: 1 }), elect];
  expect(stateAfter(5, '', values).source).toBe('');
});

test('a standby cannot be demoted to another source', () => {
  expect(stateAfter(5, 'a', [turn, demote(), fence, elect]).source).toBe('a');
});

test.each<[string, boolean, readonly Next[]]>([
  ['the open epoch', true, [promote(1)]],
  ['no certain epoch', true, [fence, promote(0)]],
  ['a closed epoch', false, [fence, promote(1)]],
  ['an earlier epoch', false, [fence, elect, promote(1)]],
])('a promotion that was decided in %s holds: %s, and it always does before log version 5', (_, holds, values) => {
  expect([5, 4].map((version) => stateAfter(version, 'a', values).source)).toEqual([holds ? '' : 'a', '']);
});

test('only the source resolves an XA transaction at a standby, from log version 5 on', () => {
  const open = (version: number, fields: object) =>
    stateAfter(version, 'a', [prepare, resolve(fields)]).xa.prepared.length;
  expect([open(5, { isOwnXa: true }), open(5, {}), open(4, { isOwnXa: true })]).toEqual([1, 0, 0]);
});

test('the state counts the transactions up to the last definition, from log version 5 on', () => {
  const values = [append(part(2), part(3, { defines: true }), part(4)), append(part(5))];
  expect([5, 4].map((version) => stateAfter(version, '', values).definedAt)).toEqual([3, 0]);
});

describe('upkeep', () => {
  const grant = append(part(2, {}, GRANT), part(3));

  test('is listed only by a standby, from log version 4 on', () => {
    const lists = [stateAfter(4, 'a', [grant]), stateAfter(3, 'a', [grant]), stateAfter(5, '', [grant])];
    expect(lists.map(({ sites }) => sites.upkeep)).toEqual([`${UUID}:2`, '', '']);
  });

  test('is never the last chunk of a longer transaction', () => {
    const head = eventsOf('DROP TABLE t');
    const chunks = [part(2, { last: false }, head), part(2, { first: false, crc: crc32(GRANT, crc32(head)) }, GRANT)];
    const state = stateAfter(5, 'a', [append(...chunks)]);
    expect([state.gtidSet.toString(), state.sites.upkeep]).toEqual([`${UUID}:1-2`, '']);
  });

  test('is no longer listed once the list is full', () => {
    const upkeep = `${UUID}:${Array.from({ length: SOURCE_CHARS_MAX / 4 }, (_, i) => 1001 + 2 * i).join(':')}`;
    expect(afterStandbyCommit({ ...NO_SITES, upkeep }, `${UUID}:2`, GRANT).upkeep).toBe(upkeep);
  });
});

describe('a skip', () => {
  const writes = append(part(2), part(3), part(4));

  test.each<[string, readonly Next[], string]>([
    ['of logged transactions adds to the earlier ones', [fence, skip('2'), skip('4')], `${UUID}:2:4`],
    ['under a master is refused', [skip('2')], ''],
    ['of an earlier epoch is refused', [fence, elect, fence, (state) => ({ ...skip('2')(state), epoch: 1 })], ''],
    ['of a transaction of the baseline is refused', [fence, skip('1-2')], ''],
    ['of a transaction that the log lacks is refused', [fence, skip('4-5')], ''],
    ['of a malformed set is refused', [fence, skip('x-')], ''],
  ])('%s', (_, values, skipped) => {
    expect(stateAfter(5, '', [writes, ...values]).skipped).toBe(skipped);
  });

  test('of nothing leaves a demotion alone', () => {
    expect(stateAfter(5, '', [turn, demote(), fence, skip(''), elect]).source).toBe('b');
  });

  test('of an XA PREPARE ends that XA transaction, and no other', () => {
    const other = append(part(3, { xa: { kind: 'prepare', xid: 'y' } }));
    expect(stateAfter(5, '', [prepare, other, fence, skip('2')]).xa.prepared).toMatchObject([{ xid: 'y' }]);
  });
});
