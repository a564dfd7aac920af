import { expect, test } from 'vitest';
import { NO_BALLOT, nodeId } from '../../../base/brands.ts';
import { DEFAULT_BOUNDS } from '../../../binlogsvr/core/paxos/bounds.ts';
import type { Message } from '../../../binlogsvr/core/paxos/types.ts';
import { at, ballot, core, entry, from, Script, said } from '../../unit/binlogsvr/core/paxos/paxos-script.ts';
import { without } from '../steps.ts';

/** A part holds two values of one letter each. */
const bounds = { ...DEFAULT_BOUNDS, promiseBytes: 2 };
const CHOSEN = ['a', 'b', 'c', 'd', 'e'];
const tailOf = (values: readonly string[]) => values.map((value, i) => entry(i + 1, ballot(1, 1), value));

/** A and B have chosen five values. Then A dies, and B restarts without knowing that they were chosen. */
function afterPowerCut(): Script {
  const script = new Script([1, 2, 3], { bounds });
  script.elect(1, [1, 2]);
  for (const value of CHOSEN) script.propose(1, value);
  script.settle([1, 2]);
  expect(script.emitted.get(1)).toEqual(CHOSEN);
  script.restart(2, { bounds });
  return script;
}

/*
 * 33a: the proposer takes the first part of a promise for all of it.
 *
 *       B (holds a to e at 1 to 5)          C (holds nothing)
 *       "a, b and more" ──────────────────► decides a and b, and proposes x at 3
 */
function takeOver() {
  const script = afterPowerCut();
  script.elect(3, [2, 3]);
  script.propose(3, 'x');
  script.settle([2, 3]);
  return script;
}

test('33a: A new leader decides a long tail part by part, with one ballot, before it proposes anything new.', () => {
  const script = takeOver();
  for (const node of [2, 3]) expect(script.emitted.get(node)).toEqual([...CHOSEN, 'x']);
  expect(script.disks.get(2)?.filter(({ kind }) => kind === 'promised')).toHaveLength(2);
});

test('33a: Without part-covers-only-itself a chosen value is overwritten.', () => {
  without('part-covers-only-itself');
  expect(takeOver().emitted.get(3)).toEqual(['a', 'b', 'x']);
});

/*
 * 33b: a part arrives at a proposer that has restarted, uses the same ballot and knows less than when it asked.
 *
 *       B (holds a to e at 1 to 5)          C
 *                                           knows 1 to 3 to be chosen, and asks from 4 on
 *                                           crashes before its promise is on disk, and campaigns again from 1 on
 *       "d, e and no more" ───────────────► has no value for 1 to 3
 */
function askedByAnEarlierProcess() {
  const script = afterPowerCut();
  script.restart(3, { bounds, chosenUpTo: at(3) });
  script.step(3, { kind: 'campaign' });
  script.deliver(({ to }) => to === 2);
  script.restart(3, { bounds });
  script.fsync(2);
  script.step(3, { kind: 'campaign' });
  script.fsync(3);
  script.settle([2, 3]);
  return script.emitted.get(3);
}

test('33b: A part that begins above what the proposer knows does not count.', () => {
  expect(askedByAnEarlierProcess()).toEqual(CHOSEN);
});

test('33b: Without part-leaves-no-gap chosen values are replaced by no-ops.', () => {
  without('part-leaves-no-gap');
  expect(askedByAnEarlierProcess()).toEqual(['noop', 'noop', 'noop', 'd', 'e']);
});

test('33: A lease that is first seen during a campaign does not withhold the next part of a promise.', () => {
  const acceptor = core(2, [1, 2, 3], { bounds, tail: tailOf(CHOSEN), promised: ballot(2, 3) });
  const ask = (round: number) =>
    acceptor.step(from(3, { kind: 'prepare', ballot: ballot(round, 3), from: at(3) }, { leaseRuns: true }));
  expect(said(ask(2).sendAfterPersist, 'promisePart')).toMatchObject([{ accepted: tailOf(CHOSEN).slice(2, 4) }]);
  expect(said(ask(3).sendNow, 'nack')).toMatchObject([{ reason: 'lease', promised: NO_BALLOT }]);
});

test('33: A campaign in parts survives the higher ballot of a minority, but not that of its majority.', () => {
  const script = afterPowerCut();
  script.step(3, { kind: 'campaign' });
  script.fsync(3);
  script.deliver(({ to }) => to === 2);
  script.fsync(2);
  script.deliver(({ to }) => to === 3);
  const nack: Message = { kind: 'nack', ballot: script.core(3).promised, promised: ballot(9, 1), reason: 'ballot' };
  expect(script.step(3, from(1, nack)).leadership).toBeNull();
  expect(script.core(3).campaigning).toBe(true);
  expect(script.step(3, from(2, nack)).leadership).toBe('lost');
});

test('33: A silent acceptor is asked ever more rarely, so that repeated parts do not congest a slow link.', () => {
  const proposer = core(3, [2, 3]);
  proposer.step({ kind: 'campaign' });
  const askedAt: number[] = [];
  for (let now = 0; now <= 5000; now += 50) {
    const prepares = said(proposer.step({ kind: 'tick', now }).sendNow, 'prepare');
    if (prepares.some(({ to }) => to === nodeId(2))) askedAt.push(now);
  }
  expect(askedAt).toEqual([200, 600, 1400, 3000, 4600]);
});
