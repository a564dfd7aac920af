import { expect, it } from 'vitest';
import { nextStep, requireRepairable } from '../../../../cli/commands/node/repair.ts';
import type { MemberStatus } from '../../../../proto/binlogsvr-types.ts';

const members = (learners: readonly number[]): MemberStatus[] =>
  [1, 2, 3].map(
    (node) => ({ node, kind: learners.includes(node) ? 'learner' : 'voter', election: 'neutral' }) as MemberStatus,
  );

it.each<[string, number[], number[], string]>([
  ['a replica is cloned', [2], [], 'clone 2'],
  ['a wrong master first switches over to the chosen node', [1, 2], [], 'switch over 3'],
  ['or to another right node if the chosen one is a learner', [1], [3], 'switch over 2'],
  ['or waits for a wrong node to be repaired that it can switch over to', [1, 2], [3], 'clone 2'],
])('in a repair from node 3 under master 1, %s', (_, wrong, learners, step) => {
  expect(Object.values(nextStep(wrong, 3, 1, members(learners))).join(' ')).toBe(step);
});

it('refuses to repair a master that nobody can take over from', () => {
  expect(() => nextStep([1], 3, 1, members([2, 3]))).toThrow('no other node may be elected');
});

it.each([
  [{ reachable: true, unlogged: {} }, 'node 2 may hold unlogged writes that node 1 lacks'],
  [{ reachable: false }, 'node 2 cannot be reached'],
])('unlogged writes are not spread if another node is like %j', (other, refusal) => {
  const nodes = [
    { id: 1, unlogged: {} },
    { id: 2, ...other },
    { id: 3, reachable: true },
  ];
  expect(() => requireRepairable({ nodes } as never, [2, 3], 1, '')).toThrow(refusal);
  expect(() => requireRepairable({ nodes } as never, [3], 1, '')).not.toThrow();
});
