/** Records where the nodes have differed, because a backup or a replay of the log can have the same wrong data. */

/** The end of something that still goes on. */
export const NO_END = Number.MAX_SAFE_INTEGER;

/**
 * The data that a node had from its clone `cloneId` on, or from the start if that is 0. It was wrong before the position
 * `until`, which has no end if another clone has replaced it.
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

export const holdsWrongData = ({ after, wrong }: Fault, { node, cloneId, position }: Copy): boolean =>
  position > after &&
  wrong.some((each) => each.node === node && each.cloneId === (cloneId ?? each.cloneId) && position < each.until);

/** Whether a replay of the transactions behind `from`, and up to `to`, could repeat the fault. */
export const replaysFault = ({ after, upTo }: Fault, from: number, to: number): boolean =>
  Math.max(from, after) < Math.min(to, upTo);
