import { expect, test } from 'vitest';
import { instanceId, monoMs, nodeId } from '../../../../base/brands.ts';
import { Conditions } from '../../../../binlogsvr/core/conditions.ts';
import { BARRIERS_MAX, QuorumQuery, ReadBarriers } from '../../../../binlogsvr/core/read-barriers.ts';
import { initialState } from '../../../../binlogsvr/core/state/state-machine.ts';
import { fate, mastered } from '../../../script/steps.ts';
import { HandClock } from '../../../support/fakes/hand-clock.ts';

const passing = (barrier: Promise<void>) => barrier.then(() => ({ accepted: true }));

test.each([
  ['answers', ['answer'], 'NO_QUORUM'],
  ['values', [], 'TIMEOUT'],
])('a node that has missed a commit passes no barrier while it gets no %s', async (_, lost, code) => {
  const world = await mastered();
  const kinds = ['accept', 'commit', 'learned', 'promise', ...lost];
  world.tamper = (_, to, message) => (to === 3 && kinds.includes(message.kind) ? null : message);
  await world.append(1);
  expect(await fate(world, passing(world.at(3).barrier(2000)))).toBe(code);
});

test('only so many barriers wait at once', async () => {
  const world = await mastered();
  world.tamper = () => null;
  const barriers = Array.from({ length: BARRIERS_MAX + 1 }, () =>
    world
      .at(3)
      .barrier(100)
      .catch(({ code }) => code),
  );
  expect(await world.done(Promise.all(barriers))).toEqual([...Array(BARRIERS_MAX).fill('NO_QUORUM'), 'BUSY']);
});

test.each([1, 2, 3, 4, 5])('a query of %i voters ends with the highest answer of a majority of them', (size) => {
  const voters = Array.from({ length: size }, (_, i) => nodeId(i + 1));
  const query = new QuorumQuery(1, voters, monoMs(0));
  query.answer(nodeId(9), 99);
  for (const voter of voters) {
    query.answer(voter, 50 - voter);
    query.answer(voter, 0);
    expect(query.reached).toBe(voter * 2 > size ? 49 : null);
  }
});

/** Starts a barrier of one second on node 1 of three. The first query has the id 101. */
function barrier(ownAnswer: number | null, settled = true) {
  const clock = new HandClock();
  const conditions = new Conditions();
  const voting = { nodes: [1, 2, 3].map(nodeId), settled };
  const log = { appliedIndex: instanceId(0), membersSince: instanceId(0), outcome: 'waits' };
  const barriers = new ReadBarriers(
    {
      self: nodeId(1),
      clock,
      conditions,
      voting,
      ownAnswer: () => ownAnswer,
      ask: () => {},
      state: () => ({ ...initialState(), ...log }),
      roundTripMs: () => 0,
      lead: async () => {},
    },
    100,
  );
  barriers.pass(1000).then(
    () => Object.assign(log, { outcome: 'passed' }),
    ({ code }) => Object.assign(log, { outcome: code }),
  );
  const after = async (change: object, ms = 0): Promise<string> => {
    Object.assign(log, change);
    await clock.pass(ms);
    conditions.poke(clock.now());
    await clock.pass(0);
    return log.outcome;
  };
  const answer = async (id: number, from: number, highest: number): Promise<string> => {
    await after({});
    barriers.answer(id, nodeId(from), highest);
    return after({});
  };
  return { voting, after, answer };
}

test.each([
  [7, 3],
  [3, 7],
])('a barrier waits for the higher of its own answer %i and that of a peer, %i', async (own, other) => {
  const { after, answer } = barrier(own);
  await answer(101, 2, other);
  expect([await after({ appliedIndex: 6 }, 500), await after({ appliedIndex: 7 })]).toEqual(['waits', 'passed']);
});

test('a barrier counts neither a node without a vote nor an answer to another query', async () => {
  const { answer } = barrier(null);
  const outcomes = [await answer(101, 2, 0), await answer(100, 3, 0), await answer(101, 3, 0)];
  expect(outcomes).toEqual(['waits', 'waits', 'passed']);
});

test('a barrier asks nobody while a change of the voters is not on disk', async () => {
  const { after, answer } = barrier(0, false);
  expect([await answer(101, 2, 0), await after({}, 1000)]).toEqual(['waits', 'TIMEOUT']);
});

test('a barrier that has applied a change of the voters asks the new ones', async () => {
  const { voting, after, answer } = barrier(0);
  await answer(101, 2, 5);
  voting.nodes = [1, 3, 4].map(nodeId);
  expect(await after({ appliedIndex: 5, membersSince: 5 })).toBe('waits');
  const outcomes = [await answer(101, 3, 5), await answer(102, 2, 5), await answer(102, 4, 5)];
  expect(outcomes).toEqual(['waits', 'waits', 'passed']);
});
