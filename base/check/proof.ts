/** Says which nodes have been compared since the last statement that could replicate wrongly. All functions are pure. */
import { ruleHolds } from '../rules.ts';
import { type CheckState, disputesIn, groupOf, type NodeProof, subjectText } from './check-state.ts';

/** The position from which a running mysqld has applied the log by itself. `id` changes with each start. */
export type Attached = Readonly<{
  id: number;
  position: number;
  /** Where the log ended when the node next became master, or else 0. It has lost none of its writes behind that. */
  ledFrom?: number;
}>;

export type ProofFacts = Readonly<{
  check: Pick<CheckState, 'off' | 'proof' | 'findings'>;
  /** The master, or the last master while there is none. */
  master: number;
  attachedOf: (node: number) => Attached | null | undefined;
}>;

const isNewStart = ({ attachId }: NodeProof, { id }: Attached): boolean =>
  id !== attachId && ruleHolds('replayed-data-is-proved-again');

/** The data directory was wiped, or is from before the node's last clone. Nothing that was known of the node holds then. */
export const hasOtherData = (record: NodeProof, attached: Attached): boolean =>
  isNewStart(record, attached) && attached.position < Math.max(record.beganAt ?? 0, 1);

/** A clone, a crash or an older disk can take a node back, and it then applies the later statements once more. */
export function recordedUpTo(record: NodeProof | undefined, attached?: Attached | null): number {
  if (record === undefined || !attached || !isNewStart(record, attached)) return record?.upTo ?? 0;
  return hasOtherData(record, attached) ? 0 : Math.min(record.upTo, attached.position);
}

/**
 * Returns the position up to which a node has been compared with the master. The record may be an earlier master's, so
 * it holds only as far as it does for the present one. A node that a known difference leaves out is not proved at all.
 */
export function provedUpTo({ check, master, attachedOf }: ProofFacts, node: number): number {
  if (node === master || check.off !== '') return Number.POSITIVE_INFINITY;
  if (disputesIn(check.findings).some(({ groups }) => groupOf(groups, node) === undefined)) return -1;
  return Math.min(...[node, master].map((each) => recordedUpTo(check.proof?.nodes[each], attachedOf(each))));
}

/** Says whether an unproved node may have run that DDL as master. The master of `epoch` may have yet to find that out. */
export const mayBeAuthor = (
  check: Pick<CheckState, 'epoch' | 'masters' | 'proof'>,
  epoch: number,
  node: number,
): boolean => (check.epoch === epoch ? (check.proof?.authors ?? []) : check.masters).includes(node);

/** `redefined` are tables whose DDL has yet to be proved. That DDL is the likely cause if their rows differ. */
export type OwnWrites = Readonly<{ redefined: readonly string[] }>;

/**
 * An ordinary write can replicate wrongly too, and only a whole pass shows that none has. Returns null unless the node
 * has been master, and no pass under the master of `epoch` has found it equal.
 */
export function uncomparedWritesOf(check: CheckState, epoch: number, node: number): OwnWrites | null {
  const { off, masters, equal, proof } = check;
  const isEqual = equal?.epoch === epoch && equal.nodes.includes(node);
  if (off !== '' || !masters.includes(node) || isEqual) return null;
  return { redefined: proof?.subjects.map(subjectText) ?? [] };
}

const NAMED_MAX = 5;

/** Such as "shop.orders, views and 12 more". */
export function unprovedText(tables: readonly string[], count: number): string {
  const names = tables.slice(0, NAMED_MAX);
  return `${names.join(', ')}${count > names.length ? ` and ${count - names.length} more` : ''}`;
}
