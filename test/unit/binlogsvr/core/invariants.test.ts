import { afterEach, describe, expect, it, vi } from 'vitest';
import { type Ballot, instanceId, NO_INSTANCE, nodeId } from '../../../../base/brands.ts';
import { InvariantError } from '../../../../base/invariant.ts';
import { Acceptor } from '../../../../binlogsvr/core/paxos/acceptor.ts';
import { noEffects } from '../../../../binlogsvr/core/paxos/effects.ts';
import { assertStep } from '../../../../binlogsvr/core/paxos/step-invariants.ts';
import { assertLaterState } from '../../../../binlogsvr/core/state/state-invariants.ts';
import { initialState } from '../../../../binlogsvr/core/state/state-machine.ts';
import type { ReplicatedState } from '../../../../binlogsvr/core/state/state-types.ts';
import { World } from '../log-world.ts';

afterEach(() => vi.restoreAllMocks());

describe('a step of Paxos', () => {
  const standing = { promised: 5 as Ballot, chosenUpTo: instanceId(9), mayVote: true };
  const vote = [{ to: 2, message: { kind: 'accepted' } }];

  it.each<[string, object, object]>([
    ['the promise has gone back', { promised: 4 }, {}],
    ['a chosen instance is open again', { chosenUpTo: 8 }, {}],
    ['a vote does not wait for the disk', {}, { sendNow: vote }],
    ['a node votes that may not', { mayVote: false }, { sendAfterPersist: vote }],
  ])('is refused if %s', (why, change, effects) => {
    expect(() => assertStep(standing, { ...standing, ...change }, { ...noEffects(), ...effects })).toThrow(why);
  });
});

describe('a later state', () => {
  const counts = { epoch: 3, appendSeq: 3, lastTransactionIndex: 3, configVersion: 3, logVersion: 3 };
  const before = { ...initialState(), ...counts, appliedIndex: 7, master: 1, open: false } as ReplicatedState;

  it.each<[string, object]>([
    ...Object.keys(counts).map((name): [string, object] => [`${name} has gone back`, { [name]: 2 }]),
    ['the applied index has not advanced', { appliedIndex: 7 }],
    ['an epoch has a second master', { master: 2 }],
    ['a closed epoch is open again', { open: true }],
  ])('is refused if %s', (why, change) => {
    expect(() => assertLaterState(before, { ...before, appliedIndex: instanceId(8), ...change })).toThrow(why);
  });
});

it('a node that finds an invariant broken stops, even if its caller catches the error', async () => {
  const world = await World.start();
  const node = world.at(2);
  const prepare = { kind: 'prepare', ballot: (2 ** 40) as Ballot, from: instanceId(1) } as const;
  const onPrepare = vi.spyOn(Acceptor.prototype, 'onPrepare').mockImplementation((to, { ballot }, _, __, effects) => {
    effects.sendNow.push({ to, message: { kind: 'promise', ballot, chosenUpTo: NO_INSTANCE, accepted: [] } });
  });
  const deliver = () => node.onMessage(nodeId(1), world.at(1).self.storeId, prepare);
  expect(deliver).toThrow(InvariantError);
  expect(world.fatal.splice(0)).toEqual([expect.any(InvariantError)]);
  deliver();
  expect(onPrepare).toHaveBeenCalledOnce();
});
