/** Records where the nodes have differed, because a backup or a replay of the log can have the same wrong data. */
import { oneLine } from '../text/one-line.ts';

/** The end of something that still goes on. */
export const NO_END = Number.MAX_SAFE_INTEGER;

/** A fault names at most this many tables. */
export const TABLES_MAX = 5;

/**
 * The data that a node had from its clone `cloneId` on, or from the start if that is 0. It was wrong before the position
 * `until`, which has no end while the fault is active. A later clone has a higher id.
 */
export type WrongData = Readonly<{ node: number; cloneId: number; until: number }>;

/** The numbers are positions (check-state.ts). */
export type Fault = Readonly<{
  /** The first few that differed. */
  tables: readonly string[];
  /** A transaction behind `after`, and up to `upTo`, may be applied wrongly. That has no end while a difference keeps coming back. */
  after: number;
  upTo: number;
  wrong: readonly WrongData[];
  /** The nodes still differ. */
  isActive: boolean;
}>;

/** A copy of a node's data. Without `cloneId`, it may be from any time of that node. */
export type Copy = Readonly<{ node: number; cloneId?: number | undefined; position: number }>;

/**
 * A node's earlier data counts too, because a clone may have replaced it before the difference was found. Until the
 * cluster has decided which nodes are wrong, any may be.
 */
export function holdsWrongData({ after, wrong, isActive }: Fault, { node, cloneId = 0, position }: Copy): boolean {
  if (position <= after) return false;
  if (wrong.length === 0) return isActive;
  return wrong.some((each) => each.node === node && cloneId <= each.cloneId && position < each.until);
}

/** Whether a replay of the transactions behind `from`, and up to `to`, could repeat the fault. */
export const replaysFault = ({ after, upTo }: Fault, from: number, to: number): boolean =>
  Math.max(from, after) < Math.min(to, upTo);

export const tablesOf = (faults: readonly Fault[]): readonly string[] => [
  ...new Set(faults.flatMap(({ tables }) => tables)),
];

/** Such as "shop.orders, shop.items". */
export const tablesText = (faults: readonly Fault[]): string =>
  oneLine(tablesOf(faults).join(', ')) +
  (faults.some(({ tables }) => tables.length >= TABLES_MAX) ? ' and perhaps more' : '');
