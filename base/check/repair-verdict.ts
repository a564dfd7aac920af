/** Decides whose data is right when nodes differ, and whether the cluster may act on that by itself (docs/SAFETY.md, I13). */

import { mayBeElected, type Seat } from '../electable.ts';
import { ruleHolds } from '../rules.ts';
import { nodeList } from '../text/wording.ts';
import {
  type CheckState,
  differingFrom,
  disputesIn,
  type Finding,
  groupOf,
  sidesOf,
  subjectKey,
  subjectText,
} from './check-state.ts';

/** Returns the side of the masters that wrote the subject. It is empty unless they are known, and all on one side. */
function rightSideOf(finding: Finding): readonly number[] {
  const { writers = [], tracedIn } = finding;
  const [first = 0] = writers;
  const side = groupOf(sidesOf(finding), first) ?? [];
  const isOnOneSide = writers.every((node) => side.includes(node)) || !ruleHolds('two-writers-leave-a-doubt');
  return tracedIn !== undefined && isOnOneSide ? side : [];
}

/** Returns the nodes that are right in every difference. MySQL's faults hit all replicas alike, so their number is no proof. */
export function rightNodes(findings: readonly Finding[]): readonly number[] {
  const [first = [], ...others] = disputesIn(findings).map(rightSideOf);
  return ruleHolds('the-writer-is-right') ? first.filter((node) => others.every((side) => side.includes(node))) : [];
}

/** Returns the nodes that differ from the master, unless it has searched the log and found them to be right. */
export function rivalsOf(
  findings: readonly Finding[],
  { epoch, master }: Pick<VerdictFacts, 'epoch' | 'master'>,
): readonly number[] {
  const right = disputesIn(findings).every(({ tracedIn }) => tracedIn === epoch) ? rightNodes(findings) : [];
  return differingFrom(findings, master).filter((node) => !right.includes(node));
}

export type RepairVerdict = Readonly<
  | { kind: 'equal' }
  /** The master has yet to search the log, or to compare some node. */
  | { kind: 'pending' }
  /** `why` is a clause. */
  | { kind: 'operator'; why: string; hasReturned: boolean }
  | { kind: 'repair'; right: readonly number[]; wrong: readonly number[] }
>;

export type VerdictFacts = Readonly<{
  epoch: number;
  master: number;
  /** Some node may hold writes that are not in the log. */
  hasUnlogged: boolean;
  /** If this is absent, any node may be elected. */
  members?: readonly Member[] | undefined;
}>;

type Member = Seat & Readonly<{ node: number }>;

export function repairVerdict(check: CheckState, facts: VerdictFacts): RepairVerdict {
  const { epoch, master, hasUnlogged, members } = facts;
  const { findings, repaired = [], proof } = check;
  const disputes = disputesIn(findings);
  if (disputes.length === 0) return { kind: 'equal' };
  const leave = (why: string, hasReturned = false): RepairVerdict => ({ kind: 'operator', why, hasReturned });
  if (check.off !== '') return leave(`the check does not run (${check.off})`);
  // A later master may have written the subject too.
  if (disputes.some(({ tracedIn, groups }) => tracedIn !== epoch || groupOf(groups, master) === undefined))
    return { kind: 'pending' };
  const right = rightNodes(findings);
  if (right.length === 0)
    return disputes.some((each) => awaitsWriter(each, members)) ? { kind: 'pending' } : leave(doubtAbout(disputes));
  const wrongIn = (finding: Finding): readonly number[] =>
    sidesOf(finding).flatMap((side) => (side.some((node) => right.includes(node)) ? [] : side));
  for (const finding of disputes) {
    const before = repaired.find((each) => subjectKey(each) === subjectKey(finding))?.nodes ?? [];
    const again = wrongIn(finding).filter((node) => before.includes(node));
    if (again.length > 0 && ruleHolds('a-repair-is-not-repeated'))
      return leave(`${subjectText(finding)} differs again after the repair of ${nodeList(again)}`, true);
  }
  if (hasUnlogged) return leave('a node may hold writes that are not in the log');
  // A wrong master may write the table at any time, so nothing is repaired until it has switched over.
  if (!right.includes(master) && members?.some((each) => right.includes(each.node) && mayBeElected(each)) === false)
    return leave(`the master's data is wrong, and ${nodeList(right)} may not be elected`);
  const wrong = [...new Set(disputes.flatMap(wrongIn))].sort((a, b) => a - b);
  // A wrong node may still have the only right copy of something else that it has defined.
  const awaitsProof = proof?.authors.some((node) => node !== master && wrong.includes(node));
  return awaitsProof && ruleHolds('an-author-is-compared-first')
    ? { kind: 'pending' }
    : { kind: 'repair', right, wrong };
}

/** Its only writers that have not been compared are still members, and the others are on one side. */
function awaitsWriter({ writers = [], groups }: Finding, members: readonly Member[] = []): boolean {
  const { placed = [], missing = [] } = Object.groupBy(writers, (node) =>
    groupOf(groups, node) ? 'placed' : 'missing',
  );
  const isMember = (node: number): boolean => members.some((each) => each.node === node);
  return (
    missing.length > 0 && missing.every(isMember) && new Set(placed.map((node) => groupOf(groups, node))).size <= 1
  );
}

function doubtAbout(disputes: readonly Finding[]): string {
  const open = disputes.find((finding) => rightSideOf(finding).length === 0);
  if (open === undefined) return 'no node has the right data in all of the differences';
  const { writers = [], groups } = open;
  return writers.length > 0 && writers.every((node) => groupOf(groups, node) !== undefined)
    ? `${nodeList(writers)} may each have written ${subjectText(open)} as master`
    : `the data of a master that has written ${subjectText(open)} is not among the compared nodes`;
}
