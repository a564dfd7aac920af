import { describe, expect, test } from 'vitest';
import { nodeId } from '../../../../../base/brands.ts';
import {
  type Bootstrap,
  type BootstrapFacts,
  decideBootstrap,
  electorate,
} from '../../../../../binlogsvr/core/members/bootstrap.ts';
import type { PeerHello } from '../../../../../binlogsvr/core/peers/peer-transport.ts';
import { initialState } from '../../../../../binlogsvr/core/state/state-machine.ts';
import type { Member } from '../../../../../binlogsvr/core/state/values.ts';

const member = (node: number, store = `store-${node}`): Member => ({ node: nodeId(node), storeId: store });
const LIST = [member(1), member(2), member(3)];
const UNBOUND: Bootstrap = { kind: 'unbound' };
const BOUND: Bootstrap = { kind: 'bound', founders: LIST };

function hello(node: number, change: Partial<PeerHello> = {}): PeerHello {
  return {
    ...member(node),
    incarnation: 1,
    durableSeq: 0,
    chosenUpTo: 0,
    empty: true,
    founders: [],
    leaseAge: null,
    ...change,
  };
}

function facts(hellos: readonly PeerHello[], change: Partial<BootstrapFacts> = {}): BootstrapFacts {
  return {
    self: member(1),
    nodes: LIST.map(({ node }) => node),
    empty: true,
    forgot: false,
    met: new Map(hellos.map((h) => [h.node, h])),
    ...change,
  };
}

describe('founding', () => {
  test('waits for every configured node', () => {
    expect(decideBootstrap(UNBOUND, facts([hello(2)]))).toEqual({
      next: null,
      reason: 'bootstrap: waiting to meet node 3',
    });
  });

  test('binds to the stores it met, then votes once all say they are bound to the same', () => {
    const step = decideBootstrap(UNBOUND, facts([hello(3), hello(2)]));
    expect(step.next).toEqual(BOUND);
    expect(decideBootstrap(BOUND, facts([hello(2, { founders: LIST }), hello(3)])).next).toBeNull();
    const all = facts([hello(2, { founders: LIST, empty: false }), hello(3, { founders: LIST })]);
    expect(decideBootstrap(BOUND, all).next).toEqual({ kind: 'confirmed', founders: LIST });
  });

  test('a store that was wiped between binding and voting is never counted', () => {
    const wiped = hello(3, { storeId: 'store-3b' });
    const step = decideBootstrap(BOUND, facts([hello(2, { founders: LIST }), wiped]));
    expect(step.next).toBeNull();
    // The wiped node sees that the others are bound to a list without its new store.
    const own = facts([hello(1, { founders: LIST }), hello(2, { founders: LIST })], { self: member(3, 'store-3b') });
    expect(decideBootstrap(UNBOUND, own)).toMatchObject({
      next: null,
      reason: expect.stringContaining('already belong'),
    });
  });

  /** A founder that has lost its store can never report its binding again. */
  test('who was bound goes by the word of one that is confirmed, when another lost its store since', () => {
    const lost = hello(3, { storeId: 'store-3b' });
    const said = (change: Partial<PeerHello>) =>
      decideBootstrap(BOUND, facts([hello(2, { founders: LIST, ...change }), lost])).next;
    expect(said({})).toBeNull();
    expect(said({ founded: true })).toEqual({ kind: 'confirmed', founders: LIST });
    expect(said({ founded: true, founders: [...LIST.slice(0, 2), member(3, 'store-3b')] })).toBeNull();
    // Node 3 is down.
    expect(decideBootstrap(BOUND, facts([hello(2, { founders: LIST, founded: true })])).next).not.toBeNull();
    expect(
      decideBootstrap(UNBOUND, facts([hello(2, { founders: LIST, founded: true, empty: false }), lost])).next,
    ).toBeNull();
  });

  test('an empty store among stores with records does not found', () => {
    expect(decideBootstrap(UNBOUND, facts([hello(2, { empty: false }), hello(3)])).next).toBeNull();
    expect(decideBootstrap(UNBOUND, facts([hello(2), hello(3)], { empty: false })).next).toBeNull();
    expect(decideBootstrap(UNBOUND, facts([hello(2), hello(3)], { forgot: true })).next).toBeNull();
  });

  test('one node alone founds itself', () => {
    const alone = facts([], { nodes: [nodeId(1)] });
    const { next } = decideBootstrap(UNBOUND, alone);
    expect(next).toEqual({ kind: 'bound', founders: [member(1)] });
    expect(decideBootstrap(next as Bootstrap, alone).next).toEqual({ kind: 'confirmed', founders: [member(1)] });
  });
});

test('a node that is configured alone and may not found waits for the members to call, and says how it may', () => {
  const { next, reason } = decideBootstrap(UNBOUND, facts([], { nodes: [nodeId(1)], joining: true }));
  expect(next).toBeNull();
  expect(reason).toMatch(
    /waiting for the members of its cluster to connect\. To bootstrap a new cluster instead, .*found_until/,
  );
  expect(decideBootstrap(UNBOUND, facts([], { joining: true })).reason).toMatch(/^joining/);
});

test('a node that is configured alone listens first whether members of a cluster call', () => {
  const alone = (listened: boolean, ...hellos: PeerHello[]) =>
    decideBootstrap(UNBOUND, facts(hellos, { nodes: [nodeId(1)], listened }));
  expect(alone(false)).toMatchObject({
    next: null,
    reason: expect.stringMatching(/^bootstrap: waiting to see whether/),
  });
  expect(alone(true).next).toMatchObject({ kind: 'bound' });
  for (const listened of [false, true]) {
    const { next, reason } = alone(listened, hello(2, { chosenUpTo: 7, empty: false }));
    expect({ next, reason }).toEqual({ next: null, reason: expect.stringMatching(/^empty store: node 2 already/) });
  }
});

describe('who votes', () => {
  const nodes = LIST.map(({ node }) => node);

  test('before the baseline: a confirmed founder', () => {
    expect(electorate(initialState(), BOUND, 'why', member(1), nodes)).toMatchObject({ mayVote: false, reason: 'why' });
    const confirmed: Bootstrap = { kind: 'confirmed', founders: LIST };
    expect(electorate(initialState(), confirmed, '', member(1), nodes)).toMatchObject({ members: LIST, mayVote: true });
  });

  test('after it: whom the log names, whatever was founded', () => {
    const state = { ...initialState(), baseline: { node: nodeId(1), gtidSet: '' }, members: LIST };
    expect(electorate(state, UNBOUND, 'x', member(1), nodes).mayVote).toBe(true);
    const fresh = electorate(state, UNBOUND, 'x', member(1, 'fresh'), nodes);
    expect(fresh).toMatchObject({ mayVote: false, reason: expect.stringContaining('learns the log') });
  });
});

test('a peer that is bound to the same list may have records, and one that is bound to another may not take part', () => {
  const next = (change: Partial<PeerHello>) => decideBootstrap(UNBOUND, facts([hello(2, change), hello(3)])).next;
  expect(next({ founders: LIST, empty: false })).toEqual(BOUND);
  expect(next({ founders: LIST.with(0, member(1, 'earlier')) })).toBeNull();
  expect(next({ founders: [...LIST, member(4)] })).toBeNull();
});

test('all founders record the same list, and a confirmed store takes no further step', () => {
  expect(decideBootstrap(UNBOUND, facts([hello(2), hello(1)], { self: member(3) })).next).toEqual(BOUND);
  const confirmed: Bootstrap = { kind: 'confirmed', founders: LIST };
  expect(decideBootstrap(confirmed, facts([hello(2), hello(3)]))).toEqual({ next: null, reason: '' });
});

test('a store that the log has removed, does not name, or names as a learner has no vote', () => {
  const members = [...LIST, { ...member(4), kind: 'learner' } as const];
  const state = { ...initialState(), baseline: { node: nodeId(1), gtidSet: '' }, members, removed: [member(5)] };
  for (const self of [member(4), member(5), member(6)]) {
    const founded: Bootstrap = { kind: 'confirmed', founders: [self] };
    expect(electorate(state, founded, '', self, [self.node])).toMatchObject({ members: LIST, mayVote: false });
  }
});
