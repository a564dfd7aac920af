import { expect, test } from 'vitest';
import { NO_BALLOT, nodeId } from '../../../base/brands.ts';
import type { Input } from '../../../binlogsvr/core/paxos/types.ts';
import { at, ballot, entry, from, Script, textOf } from '../../unit/binlogsvr/core/paxos/paxos-script.ts';
import { without } from '../steps.ts';

const changesVoters = (value: Uint8Array): boolean => textOf(value).startsWith('voters');

/*
 * 5: phase 1 is valid only for the set of voters that it ran with. A, B and C are nodes 1 to 3. D and E, nodes 4 and 5,
 * are added.
 *
 *       A (ballot 9.1, won with {A,B})      B         C                     D                     E
 *       "voters A-E" at 1: chosen by {A,B}
 *                                                     learns 1              learns 1              learns 1
 *                                                     prepare 2.3 ────────► promised ───────────► promised
 *                                                     v at 2 ─────────────► accepted: chosen by {C,D,E}
 *       w at 2, still at 9.1 ─────────────► accepted ─────────────────────► accepted: chosen by {A,B,D}
 *
 * If A repeats phase 1 with the voters A to E, its majority includes C, D or E, so it proposes v.
 */
function schedule() {
  const everybody: Input = { kind: 'voters', voters: [1, 2, 3, 4, 5].map(nodeId), mayVote: true, upTo: at(1) };
  const script = new Script([1, 2, 3, 4, 5], {
    voters: [1, 2, 3].map(nodeId),
    changesVoters,
  });
  script.restart(1, {
    voters: [1, 2, 3].map(nodeId),
    promised: ballot(8, 2),
    changesVoters: (v) => textOf(v)[0] === 'v',
  });
  script.elect(1, [1, 2]);
  script.propose(1, 'voters A-E');
  script.settle([1, 2]);
  for (const node of [3, 4, 5]) {
    const entries = [entry(1, NO_BALLOT, 'voters A-E')];
    script.step(node, from(1, { kind: 'learned', entries, chosenUpTo: at(1) }));
    script.fsync(node);
    script.step(node, everybody);
  }
  script.elect(3, [3, 4, 5]);
  script.propose(3, 'v');
  script.deliver(({ to }) => to === 4 || to === 5);
  for (const node of [3, 4, 5]) script.fsync(node);
  script.deliver(({ to }) => to === 3);
  script.drop(); // D and E have accepted v, but do not learn that it is chosen.
  script.step(1, everybody);
  script.step(2, everybody);
  script.settle([1, 2, 4]);
  script.propose(1, 'w');
  script.settle([1, 2, 4]);
  return [script.emitted.get(1)?.[1], script.emitted.get(3)?.[1]];
}

test('5: a leader proposes under new voters only after a phase 1 with them', () => {
  expect(schedule()).toEqual(['v', 'v']);
});

test('5: without phase1-after-membership one instance gets two values', () => {
  without('phase1-after-membership');
  expect(schedule()).toEqual(['w', 'v']);
});

/*
 * 5b: a value is proposed while a change of the voters is still in flight.
 *
 *       A (won with {A,B})         B                  C               D               E
 *       "voters A-E" at 1 ───────► accepted
 *       w at 2, behind it ───────► accepted: chosen by {A,B}, of three
 *                                                     learns 1        learns 1        learns 1
 *                                                     v at 2 ───────► accepted ─────► chosen by {C,D,E}, of five
 */
function behindTheChange() {
  const script = new Script([1, 2, 3, 4, 5], {
    voters: [1, 2, 3].map(nodeId),
    changesVoters,
  });
  script.elect(1, [1, 2]);
  script.propose(1, 'voters A-E');
  script.propose(1, 'w');
  script.settle([1, 2]);
  for (const node of [3, 4, 5]) {
    const entries = [entry(1, NO_BALLOT, 'voters A-E')];
    script.step(node, from(1, { kind: 'learned', entries, chosenUpTo: at(1) }));
    script.fsync(node);
    script.step(node, { kind: 'voters', voters: [1, 2, 3, 4, 5].map(nodeId), mayVote: true, upTo: at(1) });
  }
  script.elect(3, [3, 4, 5]);
  script.propose(3, 'v');
  script.settle([3, 4, 5]);
  return [script.emitted.get(1)?.[1], script.emitted.get(3)?.[1]];
}

test('5b: nothing is proposed behind a change of the voters', () => {
  expect(behindTheChange()).toEqual([undefined, 'v']);
});

test('5b: without change-travels-alone one instance gets two values', () => {
  without('change-travels-alone');
  expect(behindTheChange()).toEqual(['w', 'v']);
});

/** Creates the voters A, B and C, and the newcomer D that will replace A. */
const beforeReplacement = (): Script => new Script([1, 2, 3, 4], { voters: [1, 2, 3].map(nodeId), changesVoters });

function learnReplacement(script: Script, nodes: readonly number[]): void {
  for (const node of nodes) {
    script.step(node, from(1, { kind: 'learned', entries: [entry(1, NO_BALLOT, 'voters B-D')], chosenUpTo: at(1) }));
    script.fsync(node);
    script.step(node, { kind: 'voters', voters: [2, 3, 4].map(nodeId), mayVote: true, upTo: at(1) });
  }
}

/** The first campaign may only tell the node which ballot it has to exceed. */
function win(script: Script, node: number, nodes: readonly number[]): void {
  for (let i = 0; i < 2; i += 1) script.elect(node, nodes);
  expect(script.core(node).leading).toBe(true);
}

/*
 * 5c: a leader that did not find a change of the voters gets a majority of the old voters for a later instance.
 *
 *       A                  B                             C                                  D
 *                                                        "voters B-D" at 1 reaches nobody
 *       promised ◄──────── leads, finds nothing
 *                          u at 1 reaches nobody
 *       accepted ◄──────── w at 2: votes of {A,B}
 *       accepted ◄────────────────────────────────────── leads again, 1 is chosen ────────► learns 1
 *                                                        v at 2: chosen by {C,D} ─────────► accepted
 *                          learns 1
 */
function aboveAnUnseenChange() {
  const script = beforeReplacement();
  win(script, 3, [1, 3]);
  script.propose(3, 'voters B-D');
  script.settle([3]);
  script.restart(3, { voters: [1, 2, 3].map(nodeId), changesVoters });
  win(script, 2, [1, 2]);
  script.propose(2, 'u');
  script.drop();
  script.propose(2, 'w');
  script.settle([1, 2]);
  script.elect(3, [1, 3]);
  script.elect(3, [1, 3]);
  learnReplacement(script, [4, 3]);
  script.settle([3, 4]);
  script.propose(3, 'v');
  script.settle([3, 4]);
  learnReplacement(script, [2]);
  return [script.emitted.get(2), script.emitted.get(3)];
}

test('5c: A leader does not count a value as chosen while a lower instance is open.', () => {
  expect(aboveAnUnseenChange()).toEqual([['voters B-D'], ['voters B-D', 'v']]);
});

test('5c: Without chosen-in-order one instance gets two values.', () => {
  without('chosen-in-order');
  expect(aboveAnUnseenChange()).toEqual([
    ['voters B-D', 'w'],
    ['voters B-D', 'v'],
  ]);
});

/*
 * 5d: an accept from before a change of the voters arrives after it, with a higher ballot than the new voters use.
 *
 *       A (ballot 9.1)               B                           C                       D
 *       w at 2 is delayed
 *       crashes before its write
 *       accepted ◄────────────────── "voters B-D" at 1           learns 1                learns 1
 *                                                                accepted ◄───────────── v at 2, ballot 1.4: chosen
 *                                                                w at 2 arrives
 *                                    leads with C
 */
function lateAcceptOfTheOldVoters() {
  const script = beforeReplacement();
  const oldVoters = { voters: [1, 2, 3].map(nodeId), changesVoters };
  script.restart(1, { ...oldVoters, promised: ballot(8, 2) });
  win(script, 1, [1, 2]);
  script.propose(1, 'u');
  script.drop();
  script.propose(1, 'w');
  const delayed = script.mail.filter(({ to }) => to === 3);
  script.drop();
  script.restart(1, oldVoters);
  win(script, 2, [1, 2]);
  script.propose(2, 'voters B-D');
  script.settle([1, 2]);
  learnReplacement(script, [3, 4]);
  win(script, 4, [3, 4]);
  script.propose(4, 'v');
  script.deliver(({ to }) => to === 3);
  for (const node of [3, 4]) script.fsync(node);
  script.deliver(({ to }) => to === 4);
  script.mail = delayed;
  script.deliver();
  learnReplacement(script, [2]);
  script.settle([2, 3]);
  return [script.emitted.get(2)?.[1], script.emitted.get(4)?.[1]];
}

test('5d: An acceptor that knows a change of the voters ignores a leader that does not.', () => {
  expect(lateAcceptOfTheOldVoters()).toEqual(['v', 'v']);
});

test('5d: Without accept-knows-the-voters one instance gets two values.', () => {
  without('accept-knows-the-voters');
  expect(lateAcceptOfTheOldVoters()).toEqual(['w', 'v']);
});
