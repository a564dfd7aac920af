/** Tells the operator what to do about the differences that `phxsql verify` has found. */
import { nodeList } from '../../base/text/wording.ts';
import { isDisputed } from '../../compare/compare.ts';
import type { Difference } from './progress.ts';

/**
 * Removing the data directory is not enough: the node might replay the log, and with it the cause of the difference.
 */
export const remedy = ({ node, master }: Pick<Difference, 'node' | 'master'>): string =>
  `run phxsql repair ${node} --from ${master}, which sets its data aside and clones node ${master}; if it is in maintenance then, run phxsql maintenance off ${node}`;

const FIRST_DECIDE =
  'A former master may have the only right copy, and a majority proves nothing. phxsql status says whether the cluster repairs this by itself. If not, look at the rows with phxsql sql --direct --node N, and decide';

/** Returns one line for each thing to do. */
export function remedies(differences: readonly Difference[]): readonly string[] {
  const [disputed] = differences.filter(isDisputed);
  const wrong = new Map(differences.filter((each) => !isDisputed(each)).map((each) => [each.node, each]));
  const lines = [...wrong].map(
    ([node, difference]) =>
      `node ${node}: if its data is right, end any maintenance of it and run phxsql repair --from ${node}. If it is wrong, ${remedy(difference)}`,
  );
  if (wrong.size > 0) lines.unshift(FIRST_DECIDE);
  if (disputed === undefined) return lines;
  const { master, right } = disputed;
  return [
    ...lines,
    `node ${master}, the master, differs from ${nodeList(right)}. No node was taken out of service, because ` +
      'a majority may have gone wrong in the same way. phxsql status says whether the cluster repairs that by itself. If not, compare what differs with ' +
      `phxsql sql --direct --node N. Then run phxsql repair ${right.join(' ')} --from ${master} if the master is right, ` +
      `or phxsql repair ${master} --from ${right[0]} if it is wrong`,
  ];
}
