// Tests the Paxos core in states that random schedules seldom reach, and the checks that stop it if consensus is broken.

import { describe, expect, test } from 'vitest';
import { NO_BALLOT, nodeId } from '../../../../../base/brands.ts';
import { InvariantError } from '../../../../../base/invariant.ts';
import { Prng } from '../../../../../base/prng.ts';
import { Acceptor } from '../../../../../binlogsvr/core/paxos/acceptor.ts';
import { DEFAULT_BOUNDS } from '../../../../../binlogsvr/core/paxos/bounds.ts';
import { noEffects } from '../../../../../binlogsvr/core/paxos/effects.ts';
import { LogWindow } from '../../../../../binlogsvr/core/paxos/log-window.ts';
import type { PaxosNode, PaxosOptions } from '../../../../../binlogsvr/core/paxos/node.ts';
import { assertStep } from '../../../../../binlogsvr/core/paxos/step-invariants.ts';
import { CHOSEN_BALLOT, type Entry, type Input, type Message } from '../../../../../binlogsvr/core/paxos/types.ts';
import { at, ballot, bytes, core, entry, from, said, textOf } from './paxos-script.ts';

const [LOW, MIDDLE, HIGH] = [ballot(1, 2), ballot(2, 2), ballot(3, 2)];
const accept = (one: Entry): Input =>
  from(2, { kind: 'accept', ballot: one.ballot, entries: [one], chosenUpTo: at(0) });
const sync = (node: PaxosNode) => node.step({ kind: 'persisted', upTo: node.recordsHandedOut });
const voters = (upTo: number, since = 0, mayVote = true): Input => {
  return { kind: 'voters', voters: [1, 2, 3].map(nodeId), mayVote, upTo: at(upTo), since: at(since) };
};

describe('an acceptor', () => {
  /** It knows that 'v' was chosen at instance 2, and waits for instance 1. */
  function behindAGap(): Acceptor {
    const window = new LogWindow(at(0), [], DEFAULT_BOUNDS);
    const acceptor = new Acceptor(window, DEFAULT_BOUNDS, NO_BALLOT, true);
    window.record(at(2), MIDDLE, bytes('v'), noEffects());
    window.markChosen(window.get(at(2))!);
    return acceptor;
  }

  test('stops if another value is proposed at or above the ballot that has chosen one', () => {
    const offer = (b: typeof LOW) => () => {
      const effects = noEffects();
      behindAGap().onAccept(
        nodeId(2),
        { kind: 'accept', ballot: b, entries: [entry(2, b, 'w')], chosenUpTo: at(0) },
        at(0),
        effects,
      );
      return effects;
    };
    expect(offer(LOW)()).toEqual(noEffects());
    for (const b of [MIDDLE, HIGH]) expect(offer(b)).toThrow(InvariantError);
  });

  test('votes for a value that it has learned only once that is on its disk', () => {
    const node = core(1, [1, 2, 3]);
    node.step(from(3, { kind: 'learned', entries: [entry(2, LOW, 'v')], chosenUpTo: at(2) }));
    expect(node.step(accept(entry(2, LOW, 'v'))).sendAfterPersist).toEqual([]);
    sync(node);
    expect(node.step(accept(entry(2, LOW, 'v'))).sendAfterPersist).toHaveLength(1);
  });

  test('starts with the highest ballot that it has promised or accepted', () => {
    const tail = [entry(1, MIDDLE, 'a'), entry(2, LOW, 'b')];
    expect([LOW, HIGH].map((promised) => core(1, [1, 2, 3], { promised, tail }).promised)).toEqual([MIDDLE, HIGH]);
  });

  test('has a promise on disk only when the accepted value that raised it is', () => {
    const node = core(1, [1, 2, 3]);
    node.step(accept(entry(1, LOW, 'a')));
    expect(node.promiseDurable).toBe(false);
    sync(node);
    node.step(accept(entry(2, LOW, 'b')));
    expect(node.promiseDurable).toBe(true);
  });

  test('lets its own proposer neither use a ballot twice nor propose at another than the promised one', () => {
    const acceptor = new Acceptor(new LogWindow(at(0), [], DEFAULT_BOUNDS), DEFAULT_BOUNDS, MIDDLE, true);
    for (const b of [LOW, MIDDLE]) expect(() => acceptor.promiseOwn(b, noEffects())).toThrow(InvariantError);
    for (const b of [LOW, HIGH])
      expect(() => acceptor.acceptOwn(at(1), b, bytes('a'), noEffects())).toThrow(InvariantError);
  });

  test('counts as its own vote only what is on disk at that ballot, and only while it may vote', () => {
    const window = new LogWindow(at(0), [entry(1, LOW, 'a')], DEFAULT_BOUNDS);
    const acceptor = new Acceptor(window, DEFAULT_BOUNDS, LOW, true);
    acceptor.acceptOwn(at(2), LOW, bytes('b'), noEffects());
    expect([1, 2, 3].map((instance) => acceptor.hasVoted(at(instance), LOW))).toEqual([true, false, false]);
    expect(acceptor.hasVoted(at(1), HIGH)).toBe(false);
    acceptor.mayVote = false;
    expect(acceptor.hasVoted(at(1), LOW)).toBe(false);
  });

  test.each([
    [4, 3, { kind: 'promise' }, [1, 2, 3, 4]],
    [3, 1, { kind: 'promisePart', from: 1, more: true }, [1, 2, 3]],
    [3, 2, { kind: 'promisePart', from: 2, more: false }, [2, 3, 4]],
  ])('with room for %i of 4 values, asked from %i on, promises %j', (promiseBytes, first, form, instances) => {
    const tail = [1, 2, 3, 4].map((instance) => entry(instance, LOW, 'v'));
    const node = core(1, [1, 2, 3], { tail, bounds: { ...DEFAULT_BOUNDS, promiseBytes } });
    const { sendAfterPersist } = node.step(from(2, { kind: 'prepare', ballot: HIGH, from: at(first) }));
    expect(sendAfterPersist).toMatchObject([
      { message: { ...form, accepted: instances.map((instance) => ({ instance })) } },
    ]);
  });

  test('tells a repair what it holds, and never that it accepted nothing where it has emitted a value', () => {
    const node = core(1, [1, 2, 3], { chosenUpTo: at(5), tail: [entry(7, LOW, 'a'), entry(8, CHOSEN_BALLOT, 'b')] });
    expect([4, 5, 6, 7, 8].map((instance) => node.holding(at(instance)))).toEqual([
      { kind: 'unknown' },
      { kind: 'unknown' },
      { kind: 'nothing' },
      { kind: 'accepted', ballot: LOW, value: bytes('a') },
      { kind: 'chosen', value: bytes('b') },
    ]);
  });

  test('does not go back to earlier voters when it is told of them late', () => {
    const node = core(1, [1, 2, 3], { chosenUpTo: at(5), votersSince: at(5) });
    node.step(voters(3, 3));
    const stale = { kind: 'accept', ballot: LOW, entries: [entry(6, LOW, 'v')], chosenUpTo: at(4) } as const;
    expect(node.step(from(2, stale)).persist).toEqual([]);
  });
});

test('a learner keeps values behind a gap within its limit, and takes any value that continues the log', () => {
  const node = core(1, [1, 2, 3], { bounds: { ...DEFAULT_BOUNDS, aheadBytes: 4 } });
  const learn = (...instances: number[]) => {
    const entries = instances.map((instance) => entry(instance, LOW, 'vv'));
    return node.step(from(2, { kind: 'learned', entries, chosenUpTo: at(9) })).persist.length;
  };
  expect([learn(5, 6, 7, 8), learn(1, 2, 3)]).toEqual([2, 3]);
});

test.each([1, 2, 3])('a late accept is chosen only by a commit of its own ballot (seed %i)', (seed) => {
  const random = new Prng(seed);
  for (let round = 0; round < 100; round += 1) {
    const node = core(1, [1, 2, 3]);
    const commits = [1, 2, 3].map(() => ({
      ballot: random.pick([LOW, MIDDLE, HIGH]),
      chosenUpTo: at(random.below(3)),
    }));
    for (const commit of commits) node.step(from(2, { kind: 'commit', ...commit }));
    const late = entry(2, random.pick([LOW, MIDDLE, HIGH]), 'v');
    node.step(accept(late));
    const isCovered = commits.some((each) => each.ballot === late.ballot && each.chosenUpTo >= late.instance);
    const isNewest = commits.every((each) => each.ballot <= late.ballot);
    // A node need not remember the commit of a ballot that has been outbid.
    if (isNewest || !isCovered) expect(node.holding(late.instance).kind).toBe(isCovered ? 'chosen' : 'accepted');
  }
});

test('a learner serves every instance that it has emitted, and no instance 0', () => {
  const node = core(1, [1, 2, 3], { chosenUpTo: at(7) });
  const served = (first: number) => node.step(from(2, { kind: 'learn', from: at(first) })).serveLearn.length;
  expect([0, 1, 7, 8].map(served)).toEqual([0, 1, 1, 0]);
});

test.each(['promise', 'promisePart', 'accepted'])('no step may send a %s before its record is on disk', (kind) => {
  const standing = { promised: LOW, chosenUpTo: at(0), mayVote: true };
  const sendNow = [{ to: nodeId(2), message: { kind } as Message }];
  expect(() => assertStep(standing, standing, { ...noEffects(), sendNow })).toThrow(InvariantError);
});

describe('a proposer', () => {
  const changesVoters = (value: Uint8Array): boolean => textOf(value) === 'voters';
  const promise = (node: PaxosNode, peer: number, accepted: readonly Entry[] = [], chosenUpTo = 0) =>
    node.step(from(peer, { kind: 'promise', ballot: node.promised, chosenUpTo: at(chosenUpTo), accepted }));
  const part = (node: PaxosNode, peer: number, accepted: readonly Entry[], more = true) =>
    node.step(
      from(peer, { kind: 'promisePart', ballot: node.promised, chosenUpTo: at(0), accepted, from: at(1), more }),
    );
  const vote = (node: PaxosNode, peer: number, ...instances: number[]) =>
    node.step(from(peer, { kind: 'accepted', ballot: node.promised, instances: instances.map(at) }));
  const propose = (node: PaxosNode, value: string) => node.step({ kind: 'propose', value: bytes(value), lane: 'data' });
  const proposed = ({ sendNow }: ReturnType<typeof sync>) =>
    said(sendNow, 'accept').flatMap(({ to, entries }) => (to === 2 ? entries.map(({ value }) => textOf(value)) : []));

  function candidate(nodes = [1, 2, 3], overrides: Partial<PaxosOptions> = {}): PaxosNode {
    const node = core(1, nodes, { promised: HIGH, changesVoters, ...overrides });
    node.step({ kind: 'campaign' });
    sync(node);
    return node;
  }

  function leader(): PaxosNode {
    const node = candidate();
    promise(node, 2);
    return node;
  }

  test('gives up after a snapshot, and does not lead again before it knows the voters of that snapshot', () => {
    const node = leader();
    propose(node, 'a');
    expect(node.step({ kind: 'installed', upTo: at(9) }).leadership).toBe('lost');
    expect(node.inFlight).toBe(0);
    node.step({ kind: 'campaign' });
    sync(node);
    promise(node, 2, [], 9);
    expect(propose(node, 'b').proposed).toBeNull();
    node.step(voters(9));
    sync(node);
    promise(node, 2, [], 9);
    expect(propose(node, 'b').proposed).toBe(10);
  });

  test('gives up when a snapshot decides an instance that it was filling', () => {
    const node = candidate();
    promise(node, 2, [entry(1, LOW, 'a')]);
    const { leadership } = node.step({ kind: 'installed', upTo: at(1) });
    expect([leadership, node.proposerState]).toEqual(['lost', 'idle']);
  });

  test('does not count as leader between a change of the voters and the news of them', () => {
    const node = leader();
    propose(node, 'voters');
    vote(node, 2, 1);
    sync(node);
    expect(node).toMatchObject({ chosenUpTo: 1, leading: false, campaigning: true });
  });

  test('counts no promise of a voter that lacks the change which it found at its start', () => {
    const node = candidate([1, 2, 3], { chosenUpTo: at(5), votersSince: at(5) });
    expect([promise(node, 2, [], 4).leadership, promise(node, 2, [], 5).leadership]).toEqual([null, 'won']);
  });

  test('takes no value and no position from the promise of a stranger', () => {
    const node = candidate();
    promise(node, 9, [entry(1, HIGH, 'foreign')], 5);
    expect(promise(node, 2).leadership).toBe('won');
  });

  test('waits for the furthest position that any promise calls chosen', () => {
    const node = candidate([1, 2, 3, 4, 5]);
    promise(node, 2, [], 5);
    expect([proposed(promise(node, 3, [entry(1, LOW, 'stale')])), node.proposerState]).toEqual([[], 'catching-up']);
  });

  test('fills only what the shortest part covers, and asks for the rest before it leads', () => {
    const node = candidate([1, 2, 3, 4, 5]);
    const tail = ['a', 'b', 'c'].map((value, i) => entry(i + 1, LOW, value));
    part(node, 2, tail.slice(0, 1));
    expect(proposed(part(node, 3, tail, false))).toEqual(['a']);
    for (const peer of [2, 3]) vote(node, peer, 1);
    expect(said(sync(node).sendNow, 'prepare').map(({ to, from }) => [to, from])).toEqual(
      [2, 4, 5].map((to) => [to, 2]),
    );
    // A second copy of the first part says nothing about instance 2.
    expect(part(node, 2, tail.slice(0, 1)).sendNow).toEqual([]);
    expect(node.proposerState).toBe('preparing');
    expect(proposed(promise(node, 2, [entry(2, MIDDLE, 'newer')], 1))).toEqual(['newer', 'c']);
  });

  test('counts no part that announces more and holds nothing', () => {
    const node = candidate();
    expect([part(node, 2, []).sendNow, node.proposerState]).toEqual([[], 'preparing']);
  });

  test('fills the holes around a value that it knows to be chosen, and leaves that record alone', () => {
    const node = candidate([1, 2, 3], { tail: [entry(2, CHOSEN_BALLOT, 'b')] });
    expect(proposed(promise(node, 2, [entry(2, HIGH, 'stale'), entry(3, LOW, 'c')]))).toEqual(['noop', 'c']);
  });

  test('counts neither the promises nor the votes of its earlier ballot', () => {
    const node = candidate([1, 2, 3, 4, 5]);
    for (const peer of [2, 3]) promise(node, peer);
    propose(node, 'a');
    vote(node, 2, 1);
    node.step({ kind: 'voters', voters: [1, 2, 3, 4, 5].map(nodeId), mayVote: true, upTo: at(0) });
    sync(node);
    expect([proposed(promise(node, 4)), proposed(promise(node, 5))]).toEqual([[], ['a']]);
    sync(node);
    expect([vote(node, 4, 1).chosen.length, vote(node, 5, 1).chosen.length]).toEqual([0, 1]);
  });

  test('counts votes in the order of the instances, so it stops at a change that a rival has had chosen below', () => {
    const node = leader();
    for (const value of ['a', 'b']) propose(node, value);
    sync(node);
    vote(node, 2, 2);
    node.step(from(3, { kind: 'learned', entries: [entry(1, HIGH, 'voters')], chosenUpTo: at(1) }));
    expect(sync(node).chosen.map(({ value }) => textOf(value))).toEqual(['voters']);
  });

  test("keeps its ballot out of its reports while it catches up, because it may emit a rival's values", () => {
    const node = candidate();
    const reported = () => said(node.step({ kind: 'peerUp', peer: nodeId(3) }).sendNow, 'commit');
    expect(reported()).toMatchObject([{ ballot: NO_BALLOT }]);
    promise(node, 2, [], 5);
    expect(reported()).toMatchObject([{ ballot: NO_BALLOT }]);
  });

  test("gives up while it fills if a rival's value is chosen there", () => {
    const node = candidate();
    promise(node, 2, [entry(1, LOW, 'a')]);
    expect(node.step(from(3, { kind: 'learned', entries: [entry(1, HIGH, 'b')], chosenUpTo: at(1) })).leadership).toBe(
      'lost',
    );
  });

  test('keeps to the limit that was measured for its disk', () => {
    const node = leader();
    node.step({ kind: 'flight', bytesMax: 2 });
    expect(['a', 'b', 'c'].map((value) => propose(node, value).proposed)).toEqual([1, 2, null]);
  });
});
