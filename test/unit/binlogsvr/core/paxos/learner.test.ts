import { describe, expect, test } from 'vitest';
import { NO_BALLOT, type NodeId, nodeId } from '../../../../../base/brands.ts';
import { DEFAULT_BOUNDS, LEARN_RETRY_MS } from '../../../../../binlogsvr/core/paxos/bounds.ts';
import { noEffects } from '../../../../../binlogsvr/core/paxos/effects.ts';
import { Learner } from '../../../../../binlogsvr/core/paxos/learner.ts';
import { LogWindow } from '../../../../../binlogsvr/core/paxos/log-window.ts';
import { CHOSEN_BALLOT, type Effects } from '../../../../../binlogsvr/core/paxos/types.ts';
import { at, ballot, entry, said } from './paxos-script.ts';

const BEHIND = 200;
const PIECE = 10;
const TICK_MS = 50;
const PEERS = [nodeId(2), nodeId(3)];

/**
 * A node that is far behind asks its peers for values. Each peer replies over a link that takes `pieceMs` per reply.
 */
function catchUp(pieceMs: number, ms: number): Readonly<{ known: number; sent: number }> {
  const window = new LogWindow(at(0), [], DEFAULT_BOUNDS);
  const learner = new Learner(window, DEFAULT_BOUNDS, { below: () => 0 } as never);
  const queue: { from: NodeId; first: number }[] = [];
  let sent = 0;
  let busyMs = 0;
  for (let now = 0; now < ms; now += TICK_MS) {
    const effects = noEffects();
    for (const peer of PEERS) learner.hear(peer, at(BEHIND));
    busyMs += TICK_MS;
    while (queue.length > 0 && busyMs >= pieceMs) {
      const { from, first } = queue.shift() as (typeof queue)[number];
      busyMs -= pieceMs;
      sent += 1;
      const entries = Array.from({ length: PIECE }, (_, i) => entry(first + i, CHOSEN_BALLOT, `v${first + i}`));
      learner.onLearned(from, { kind: 'learned', entries, chosenUpTo: at(BEHIND) }, effects);
    }
    if (queue.length === 0) busyMs = Math.min(busyMs, TICK_MS);
    learner.onTick(now, effects);
    for (const { to, message } of effects.sendNow) {
      if (message.kind === 'learn') queue.push({ from: to, first: message.from });
    }
  }
  return { known: window.knownUpTo, sent };
}

test('over a slow link a node that is behind asks for each piece once, but for the first ones', () => {
  const { known, sent } = catchUp(1000, 15_000);
  expect(known).toBeGreaterThanOrEqual(10 * PIECE);
  expect(sent - known / PIECE).toBeLessThanOrEqual(4);
});

/** Returns the peers that the learner asks during a step. */
function asks(step: (effects: Effects) => void): readonly NodeId[] {
  const effects = noEffects();
  step(effects);
  return said(effects.sendNow, 'learn').map(({ to }) => to);
}

describe('a voter that has asked one of two peers does not wait out its patience', () => {
  const [ASKED, OTHER] = PEERS as [NodeId, NodeId];
  const first = { kind: 'learned', entries: [entry(1, CHOSEN_BALLOT, 'v')], chosenUpTo: at(10) } as const;

  function asking(): Learner {
    const learner = new Learner(new LogWindow(at(0), [], DEFAULT_BOUNDS), DEFAULT_BOUNDS, { below: () => 0 } as never);
    for (const peer of PEERS) learner.hear(peer, at(10));
    learner.onTick(0, noEffects());
    expect(asks((effects) => learner.hurry(effects))).toEqual([ASKED]);
    return learner;
  }

  test('for one that is gone, nor gives that one another turn', () => {
    const learner = asking();
    learner.onPeerDown(ASKED);
    expect(asks((effects) => learner.onTick(TICK_MS, effects))).toEqual([OTHER]);
    expect(asks((effects) => learner.onLearned(OTHER, first, effects))).toEqual([OTHER]);
  });

  test('where the answer has come, with what the other had sent just before', () => {
    const learner = asking();
    for (const peer of [OTHER, ASKED]) learner.onLearned(peer, first, noEffects());
    expect(asks((effects) => learner.onTick(TICK_MS, effects))).toEqual([OTHER]);
  });
});

describe('a node that is no voter', () => {
  const [LEADER, FOLLOWER] = [nodeId(1), nodeId(2)];

  /** Returns a learner that has heard that the leader is at instance 10. */
  function behind(): Learner {
    const learner = new Learner(new LogWindow(at(0), [], DEFAULT_BOUNDS), DEFAULT_BOUNDS, { below: () => 0 } as never);
    learner.setVoters(nodeId(4), [LEADER, FOLLOWER, nodeId(3)]);
    expect(asks((effects) => learner.onCommit(LEADER, ballot(1, LEADER), at(10), effects))).toEqual([]);
    return learner;
  }

  test('asks a follower at once, and the leader not for the rest before a tick has passed', () => {
    const learner = behind();
    expect(asks((effects) => learner.onTick(0, effects))).toEqual([]);
    expect(asks((effects) => learner.onCommit(FOLLOWER, NO_BALLOT, at(1), effects))).toEqual([FOLLOWER]);
    const learned = { kind: 'learned', entries: [entry(1, CHOSEN_BALLOT, 'v')], chosenUpTo: at(1) } as const;
    expect(asks((effects) => learner.onLearned(FOLLOWER, learned, effects))).toEqual([]);
    expect(asks((effects) => learner.onTick(TICK_MS, effects))).toEqual([LEADER]);
  });

  test('asks the leader at once where that is the only voter', () => {
    const learner = behind();
    learner.setVoters(nodeId(4), [LEADER]);
    expect(asks((effects) => learner.onCommit(LEADER, ballot(1, LEADER), at(11), effects))).toEqual([LEADER]);
  });

  test('that stays behind asks all in turn: the leader may be the only one that is near', () => {
    const learner = behind();
    learner.onCommit(FOLLOWER, NO_BALLOT, at(10), noEffects());
    for (const now of [0, TICK_MS]) learner.onTick(now, noEffects());
    const learned = { kind: 'learned', entries: [entry(1, CHOSEN_BALLOT, 'v')], chosenUpTo: at(10) } as const;
    expect(asks((effects) => learner.onLearned(FOLLOWER, learned, effects))).toEqual([LEADER]);
  });

  test('does not wait for ever for a follower that was ahead and is gone', () => {
    const learner = behind();
    expect(asks((effects) => learner.onCommit(FOLLOWER, NO_BALLOT, at(10), effects))).toEqual([FOLLOWER]);
    const asked: NodeId[] = [];
    for (let now = 0; now <= LEARN_RETRY_MS; now += TICK_MS)
      asked.push(...asks((effects) => learner.onTick(now, effects)));
    expect(asked).toEqual([LEADER]);
  });
});

test.each([
  ['does not ask for values that late accepts are bringing', 1, false],
  ['asks for a value that the accepts have left out', 2, true],
])('A follower on a thin link %s.', (_, first, asks) => {
  const window = new LogWindow(at(0), [], DEFAULT_BOUNDS);
  const learner = new Learner(window, DEFAULT_BOUNDS, { below: () => 0 } as never);
  const effects = noEffects();
  learner.onCommit(nodeId(2), ballot(1, 2), at(BEHIND), effects);
  for (let now = 0; now < 4000; now += TICK_MS) {
    if (now % 400 === 0) {
      const next = entry(first + now / 400, ballot(1, 2), 'x'.repeat(256 * 1024));
      window.record(next.instance, next.ballot, next.value, effects);
      learner.onAccept(nodeId(2), { kind: 'accept', ballot: next.ballot, entries: [next], chosenUpTo: at(0) }, effects);
    }
    learner.onTick(now, effects);
  }
  expect(effects.sendNow.length > 0).toBe(asks);
  expect(learner.catchesUp).toBe(true);
  const later = noEffects();
  learner.onTick(10_000, later);
  expect(learner.catchesUp).toBe(false);
  expect(later.sendNow).toMatchObject([{ message: { kind: 'learn' } }]);
});

test('A node that catches up asks a distant peer only once while a near one replies.', () => {
  const window = new LogWindow(at(0), [], DEFAULT_BOUNDS);
  const learner = new Learner(window, DEFAULT_BOUNDS, { below: () => 0 } as never);
  const effects = noEffects();
  for (const peer of PEERS) learner.hear(peer, at(BEHIND));
  learner.hurry(effects);
  for (let instance = 1, now = 0; instance <= 6; instance += 1) {
    const { to } = effects.sendNow.at(-1)!;
    now += to === 3 ? 250 : TICK_MS;
    learner.onTick(now, effects);
    const entries = [entry(instance, CHOSEN_BALLOT, 'v')];
    learner.onLearned(to, { kind: 'learned', entries, chosenUpTo: at(BEHIND) }, effects);
  }
  expect(effects.sendNow.map(({ to }) => to)).toEqual([2, 3, 2, 2, 2, 2, 2]);
});

test('a node whose disk does not keep up asks for no more values than its limit holds', () => {
  const bounds = { ...DEFAULT_BOUNDS, learnPendingBytes: 100 };
  const window = new LogWindow(at(0), [], bounds);
  const learner = new Learner(window, bounds, { below: () => 0 } as never);
  for (let now = 0; now < 10_000; now += TICK_MS) {
    const effects = noEffects();
    learner.hear(nodeId(2), at(BEHIND));
    learner.onTick(now, effects);
    for (const { to, message } of effects.sendNow) {
      if (message.kind !== 'learn') continue;
      const entries = [entry(message.from, CHOSEN_BALLOT, 'ten bytes.')];
      learner.onLearned(to, { kind: 'learned', entries, chosenUpTo: at(BEHIND) }, effects);
    }
  }
  expect(window.unwrittenBytes()).toBe(110);
});
