import { expect, it } from 'vitest';
import { epochOf, instanceId, nodeId } from '../../../../../base/brands.ts';
import { logEvent } from '../../../../../binlogsvr/core/state/log-events.ts';
import type { Applied, ReplicatedState } from '../../../../../binlogsvr/core/state/state-types.ts';
import type { LogValue } from '../../../../../binlogsvr/core/state/values.ts';

const state = { epoch: 5, master: 2, configVersion: 3 } as ReplicatedState;
const of = (value: LogValue, accepted = true) => {
  const applied: Applied = { instance: instanceId(9), value, accepted, code: null, reason: '', transactions: [] };
  return logEvent(applied, state);
};

const fence = (release: boolean): LogValue => ({
  kind: 'fence',
  epoch: epochOf(5),
  basedOnRenewal: 1,
  by: nodeId(3),
  release,
});

it.each<[string, LogValue, string]>([
  ['given back', fence(true), 'node 2 stepped down as master'],
  ['closed', fence(false), 'node 3 removed node 2 as master: its lease was over'],
  [
    'handed over',
    { kind: 'transfer', epoch: epochOf(4), to: nodeId(2), executedUpTo: instanceId(1) },
    'node 2 became master by switchover',
  ],
  ['removed', { kind: 'removeMember', node: nodeId(3), configVersion: 2 }, 'node 3 was removed'],
  [
    'rule',
    { kind: 'setElection', node: nodeId(3), election: 'never', configVersion: 2 },
    'the election rule of node 3 is never',
  ],
])('%s', (_, value, what) => {
  const event = of(value);
  expect(event?.what).toBe(what);
  expect(event?.facts['instance']).toBe(9);
});

it('says nothing of what was refused, nor of what happens all the time', () => {
  expect(of(fence(true), false)).toBeNull();
  expect(of({ kind: 'renew', epoch: epochOf(5), renewal: 1 })).toBeNull();
  expect(of({ kind: 'noop' })).toBeNull();
});
