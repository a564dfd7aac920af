import { expect, test } from 'vitest';
import { type TrustFacts, trustOf } from '../../../base/check/trust.ts';
import { withClone, withMismatch } from '../../../observe/check/findings.ts';
import { findingOf } from '../../support/fakes/check-states.ts';

const judged = (facts: Partial<TrustFacts>) =>
  trustOf({ self: 1, members: [1, 2, 3, 4], master: 1, findings: [], reports: [], ...facts });
const suspects = (facts: Partial<TrustFacts>) => judged(facts).suspects.map(({ node }) => node);

test.each([
  ['a replica differs', [[1, 3], [2]], 1, [2]],
  ['all replicas differ alike', [[1], [2, 3]], 1, [2, 3]],
  ['an equal node has taken over', [[1, 3], [2]], 3, [2]],
  ['a node that was never compared has taken over', [[1, 3], [2]], 4, [2]],
  ['the suspect has taken over', [[1, 3], [2]], 2, [2]],
  ['a suspect with the data of most nodes has taken over', [[1], [2, 3]], 2, [1]],
])('names the suspects when %s', (_, groups, master, expected) => {
  const findings = withMismatch([], findingOf(groups));
  expect(suspects({ master, findings })).toEqual(expected);
});

test('the data of the master that wrote it stays right, although a node with that of most nodes has taken over', () => {
  const findings = [findingOf([[1], [2, 3]], { writers: [1], tracedIn: 1 })];
  expect(suspects({ master: 2, findings })).toEqual([2, 3]);
});

test('what a suspect master finds does not count against the trusted nodes, until an operator copies its data', () => {
  const groups = [[1, 3], [2]];
  const found = [findingOf(groups), findingOf(groups, { master: 2 }), findingOf(groups, { name: 'u', master: 2 })];
  const findings = found.reduce(withMismatch, []);
  expect(suspects({ master: 2, findings })).toEqual([2]);
  expect(suspects({ master: 2, findings: withClone(findings, 1, 2) })).toEqual([3]);
});

test('a node that was never compared counts as having the trusted data', () => {
  const findings = [findingOf([[1, 3], [2]])];
  expect([1, 2, 4].map((self) => judged({ self, findings }).unlike)).toEqual([[2], [1, 3, 4], [2]]);
});

test('a FULLTEXT search never counts against a node', () => {
  expect(judged({ findings: [findingOf([[1, 3], [2]], { aspect: 'fulltext' })] })).toEqual({
    suspects: [],
    unlike: [],
    unproved: [],
  });
});

test('a master that cannot read a table is suspect, and is not known to differ', () => {
  expect(judged({ findings: [findingOf([[1], [2, 3]], { unreadable: [1] })] })).toEqual({
    suspects: [{ node: 1, why: 'it cannot read s.t' }],
    unlike: [],
    unproved: [],
  });
});

test('objects that a newer MySQL cannot read count only while some node can read them', () => {
  const reports = (...nodes: number[]) => [1, 2, 3].map((node) => ({ node, unreadable: nodes.includes(node) }));
  expect([suspects({ reports: reports(2) }), suspects({ reports: reports(1, 2, 3) })]).toEqual([[2], []]);
});

test('a node that may hold unlogged writes is suspect once another is master, and delays no failover', () => {
  const reports = [1, 2, 3].map((node) => ({ node, unreadable: false, unlogged: node === 1 }));
  expect([1, 2].map((master) => suspects({ master, reports }))).toEqual([[], [1]]);
});
