/** Tells the operator what to do about the differences that `phxsql verify` has found. */
import { isDisputed } from './compare.ts';
import type { Difference } from './progress.ts';

/**
 * Removing the data directory is not enough: the node might replay the log, and with it the cause of the difference.
 */
export const remedy = (node: number | 'N'): string =>
  `run phxsql node restart ${node} --new-data on its host, which sets its data aside and clones another node's; then run phxsql maintenance off ${node}`;

/** Returns one line for each thing to do. */
export function remedies(differences: readonly Difference[]): readonly string[] {
  const [disputed] = differences.filter(isDisputed);
  const wrong = new Set(differences.filter((each) => !isDisputed(each)).map(({ node }) => node));
  const lines = [...wrong].map((node) => `node ${node}: ${remedy(node)}`);
  if (disputed === undefined) return lines;
  return [
    ...lines,
    `node ${disputed.master}, the master, differs from nodes ${disputed.right.join(', ')}. No node was taken out of service, because ` +
      "the replicas may all have gone wrong in the same way, and clients wrote and read the master's data. Compare what differs through a read-write port " +
      "and the replicas' read-only ports. Then run phxsql maintenance on N for each node that is wrong. When all of them are in maintenance, repair one after " +
      `the other: ${remedy('N')}`,
  ];
}
