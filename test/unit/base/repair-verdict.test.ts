import { expect, test } from 'vitest';
import { type CheckState, NO_CHECK_STATE } from '../../../base/check/check-state.ts';
import { provedUpTo } from '../../../base/check/proof.ts';
import { repairVerdict, rivalsOf } from '../../../base/check/repair-verdict.ts';
import { withClone } from '../../../observe/check/findings.ts';
import { without } from '../../script/steps.ts';
import { findingOf } from '../../support/fakes/check-states.ts';

/** `13 2` means that nodes 1 and 3 are equal, and node 2 differs. */
const found = (text: string, writers: number[], name = 't') =>
  findingOf(
    text.split(' ').map((group) => [...group].map(Number)),
    { writers, tracedIn: 7, name },
  );
const verdictOn = (check: Partial<CheckState>, master = 1, hasUnlogged = false) =>
  repairVerdict({ ...NO_CHECK_STATE, ...check }, { epoch: 7, master, hasUnlogged });
const proof = (authors: number[], nodes = {}) => ({ nodes, subjects: [], count: 1, authors });

test.each([
  ['13 2', [1], 1, [2]],
  ['1 23', [1], 1, [2, 3]],
  ['1 23', [1], 2, [2, 3]],
  ['12 3', [1, 2], 2, [3]],
  ['1 2 3', [2], 2, [1, 3]],
])('of %s, written by %j, master %i has the nodes %j repaired', (groups, writers, master, wrong) => {
  expect(verdictOn({ findings: [found(groups, writers)] }, master)).toMatchObject({ kind: 'repair', wrong });
});

test.each<[string, Partial<CheckState>]>([
  ['nodes 1 and 2 may each have written s.t as master', { findings: [found('1 23', [1, 2])] }],
  ['is not among the compared nodes', { findings: [found('1 2', [3])] }],
  ['is not among the compared nodes', { findings: withClone([found('1 2 3', [3])], 3, 2) }],
  ['no node has the right data in all', { findings: [found('1 23', [1]), found('13 2', [2], 'u')] }],
  [
    's.t differs again after the repair of node 2',
    { findings: [found('1 23', [1])], repaired: [{ schema: 's', name: 't', nodes: [2], at: 0 }] },
  ],
])('an operator decides if %j', (why, check) => {
  expect(verdictOn(check)).toMatchObject({ kind: 'operator', why: expect.stringContaining(why) });
});

test.each([
  [{}, 'repair'],
  [{ election: 'never' }, 'operator'],
  [{ kind: 'learner' }, 'operator'],
  [{ maintenance: true }, 'operator'],
])('if the master is wrong and the only right node is %j, the verdict is %s', (seat, kind) => {
  const check = { ...NO_CHECK_STATE, findings: [found('1 23', [1])] };
  const members = [{ node: 1, ...seat }, { node: 2 }, { node: 3 }];
  expect(repairVerdict(check, { epoch: 7, master: 2, hasUnlogged: false, members }).kind).toBe(kind);
});

test.each([
  [[1], 7, []],
  [[1], 8, [1]],
  [[1, 2], 7, [1]],
])('after writes of %j, the rivals of the wrong master of epoch %i are %j', (writers, epoch, rivals) => {
  expect(rivalsOf([found('1 23', writers)], { epoch, master: 2 })).toEqual(rivals);
});

test.each([
  [[3], 'pending'],
  [[1, 3], 'pending'],
  [[1, 2, 3], 'operator'],
  [[0, 3], 'operator'],
  [[4], 'operator'],
])('while member 3 has not been compared, the verdict on what %j have written is %s', (writers, kind) => {
  const check = { ...NO_CHECK_STATE, findings: [found('1 2', writers)] };
  const members = [1, 2, 3].map((node) => ({ node }));
  expect(repairVerdict(check, { epoch: 7, master: 1, hasUnlogged: false, members }).kind).toBe(kind);
});

test('an operator decides beside unlogged writes, but not after the repair of another node or table', () => {
  const findings = [found('12 3', [1])];
  const repaired = [
    { schema: 's', name: 't', nodes: [2], at: 0 },
    { schema: 's', name: 'u', nodes: [3], at: 0 },
  ];
  expect([true, false].map((is) => verdictOn({ findings, repaired }, 1, is).kind)).toEqual(['operator', 'repair']);
});

test.each<[string, Partial<CheckState>]>([
  ['this master has not searched the log', { findings: [{ ...found('1 23', [1]), tracedIn: 6 }] }],
  ['this master has not been compared', { findings: [found('2 3', [2])] }],
  ['a wrong node has unproved DDL of its own', { findings: [found('1 23', [1])], proof: proof([2]) }],
])('nothing is decided while %s', (_, check) => expect(verdictOn(check)).toEqual({ kind: 'pending' }));

test.each([
  ['an-author-is-compared-first', { proof: proof([2]) }, 'pending'],
  ['a-repair-is-not-repeated', { repaired: [{ schema: 's', name: 't', nodes: [2], at: 0 }] }, 'operator'],
] as const)('without %s, node 2 is repaired all the same', (rule, more, kind) => {
  const check = { findings: [found('1 23', [1])], ...more };
  expect(verdictOn(check).kind).toBe(kind);
  without(rule);
  expect(verdictOn(check)).toMatchObject({ kind: 'repair', wrong: [2, 3] });
});

test('a node is proved only as far as the master is, and not beyond a position to which it has gone back', () => {
  const record = (upTo: number) => ({ upTo, attachId: 5, clonedAt: 0 });
  const check = { ...NO_CHECK_STATE, proof: proof([], { 1: record(90), 2: record(80), 3: record(40) }) };
  const upTo = (master: number, id: number, findings = check.findings) =>
    [1, 2, 4].map((node) =>
      provedUpTo(
        { check: { ...check, findings }, master, attachedOf: (of) => (of === 2 ? { id, position: 7 } : null) },
        node,
      ),
    );
  expect(upTo(1, 5)).toEqual([Infinity, 80, 0]);
  expect(upTo(3, 5)).toEqual([40, 40, 0]);
  expect(upTo(1, 6)).toEqual([Infinity, 7, 0]);
  expect(upTo(1, 5, [found('1 3', [1])])).toEqual([Infinity, -1, -1]);
  without('replayed-data-is-proved-again');
  expect(upTo(1, 6)).toEqual([Infinity, 80, 0]);
});
