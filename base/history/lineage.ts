// Tells whether two logs, or a log and a data directory, have the same history.

import { ruleHolds } from '../rules.ts';

/** The digest of all values of a log up to `instance`. */
export type Mark = Readonly<{ instance: number; digest: number }>;

/**
 * Names what a log has been through. Paxos assumes that no disk goes back or is copied. If one does, two groups of nodes
 * can choose different values at the same instance, even under the same ballots and epochs. Neither can take writes
 * without a change of master or a restart of its binlogsvr, and each of those leaves a mark (state/history-rule.ts).
 */
export type History = Readonly<{
  /** It is random for each founding of a cluster. It is '' before log version 4. */
  id: string;
  /** The instance of the first mark. */
  since: number;
  /** The newest marks, oldest first. */
  marks: readonly Mark[];
}>;

export const NO_HISTORY: History = { id: '', since: 0, marks: [] };

/** What an operator needs to choose between histories. `lastCommitAt` is Unix time in seconds, or 0 if it is unknown. */
export type Extent = Readonly<{ transactions: number; lastCommitAt: number }>;

/** A history as far as the instance `index`. */
export type Lineage = History & Readonly<{ index: number }>;

/**
 * What a node is committed to. `stores` are the ids of its cluster's stores, and the list is empty unless its own is
 * among them.
 */
export type Standing = Readonly<{ lineages: readonly Lineage[]; stores: readonly string[] }>;

/** Returns true if neither lineage is a prefix of the other. Marks that one of them has forgotten prove nothing. */
export function diverge(a: Lineage, b: Lineage): boolean {
  if (!ruleHolds('histories-do-not-mix') || (a.id === '' && b.id === '')) return false;
  if (a.id === '') return a.index >= b.since;
  if (b.id === '') return b.index >= a.since;
  if (a.id !== b.id) return true;
  const from = Math.max(a.marks[0]?.instance ?? 0, b.marks[0]?.instance ?? 0);
  const to = Math.min(a.index, b.index);
  const shared = ({ marks }: Lineage): readonly Mark[] =>
    marks.filter(({ instance }) => instance >= from && instance <= to);
  const [ours, theirs] = [shared(a), shared(b)];
  // A digest covers everything before it, so the last mark speaks for the others.
  return ours.at(-1)?.instance !== theirs.at(-1)?.instance || ours.at(-1)?.digest !== theirs.at(-1)?.digest;
}

/** Returns true if the two nodes must not act together. */
export function conflict(a: Standing, b: Standing): boolean {
  if (a.lineages.some((one) => b.lineages.some((other) => diverge(one, other)))) return true;
  if ((isNamed(a) && isNamed(b)) || !ruleHolds('histories-do-not-mix')) return false;
  // A log of an older release has no id. Store ids are random, so another founding has none of its stores.
  return a.stores.length > 0 && b.stores.length > 0 && !a.stores.some((store) => b.stores.includes(store));
}

const isNamed = ({ lineages }: Standing): boolean => lineages.some(({ id }) => id !== '');

/** Returns the `stores` of a Standing. */
export function storesOf(own: string, members: readonly Readonly<{ storeId: string }>[]): readonly string[] {
  const stores = members.map(({ storeId }) => storeId);
  return stores.includes(own) ? stores : [];
}

/**
 * A member's store speaks for itself, whatever data lies beside it. Any other store has yet to fetch its log, and must
 * take that from the history that its data awaits.
 */
export function standingOf(log: Lineage, awaited: Lineage | null, stores: readonly string[]): Standing {
  return { lineages: awaited === null || stores.length > 0 ? [log] : [log, awaited], stores };
}
