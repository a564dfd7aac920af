/** Tells the operator what to do about the differences that `phxsql verify` has found. */
import { isDisputed } from './compare.ts';
import type { Difference } from './progress.ts';

/**
 * Removing the data directory is not enough: the node might replay the log, and with it the cause of the difference.
 */
export const remedy = (node: number | 'N'): string =>
  `on its host phxsql node restart ${node} --new-data sets this data aside and copies another node's; then phxsql maintenance off ${node}`;

/** Returns one line for each thing to do. */
export function remedies(differences: readonly Difference[]): readonly string[] {
  const [disputed] = differences.filter(isDisputed);
  const wrong = new Set(differences.filter((each) => !isDisputed(each)).map(({ node }) => node));
  const lines = [...wrong].map((node) => `node ${node}: ${remedy(node)}`);
  if (disputed === undefined) return lines;
  return [
    ...lines,
    `node ${disputed.master}, the master, has other data than nodes ${disputed.right.join(', ')}, and nobody was taken out of service for that: ` +
      "they may have gone wrong alike, and what clients wrote and read is the master's. Compare what differs through a read-write port (the master's) " +
      "and the others' read-only ports. Then phxsql maintenance on N for each node that is wrong, and when all of them are in maintenance, for one after " +
      `the other: ${remedy('N')}`,
  ];
}
