import { expect, it } from 'vitest';
import { chooseProposer } from '../../../cli/proposer.ts';
import type { View } from '../../../proto/binlogsvr-types.ts';

const VOTER = {
  epoch: 4,
  open: true,
  master: 1,
  voting: true,
  quorum: true,
  baseline: true,
  leader: false,
  leaseRemainingMs: 0,
};
const LAPSED = { takeoverDue: true };

it.each<[string, Partial<View>, Partial<View>, number[]]>([
  ['holds its lease', { leaseRemainingMs: 900 }, {}, [1, 1, 1, 1]],
  ['holds a lease that the others have not seen', { leaseRemainingMs: 900 }, LAPSED, [1, 1, 1, 1]],
  ['has lost its lease', LAPSED, LAPSED, [2, 3, 1, 2]],
  ['is cut off', { ...LAPSED, quorum: false }, LAPSED, [2, 3, 2, 3]],
  ['has missed an election', { epoch: 3 }, { master: 3 }, [3, 3, 3, 3]],
  ['is not the master', { open: false }, { open: false }, [1, 2, 3, 1]],
])('a command asks the right nodes in turn if node 1 claims to lead and %s', (_, first, others, expected) => {
  const views = [{ ...first, leader: true }, others, others].map(
    (view, i) => ({ ...VOTER, ...view, node: i + 1 }) as View,
  );
  const asked: number[] = [];
  while (asked.length < expected.length) asked.push(chooseProposer(views, asked)?.node ?? 0);
  expect(asked).toEqual(expected);
});
