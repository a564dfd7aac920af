/** Describes the planned operation that has the turn. */
import { timeText } from '../../base/text/wording.ts';
import type { Operation } from '../../proto/binlogsvr-types.ts';
import type { Reply } from './reply.ts';

export type OperationStatus = Readonly<{
  /** What is being done, such as "restart of node 2". */
  what: string;
  /** Who has begun it, as user@host. */
  by: string;
  /** When it got its turn, by the master's clock. */
  since: string;
}>;

export const operationStatusOf = ({ what, by, since }: Operation): OperationStatus => ({
  what,
  by,
  since: new Date(since).toISOString(),
});

/**
 * Believes the node that has applied the most, because another may have missed the beginning or the end. Without a
 * master, no command can store that it goes on or has ended, so none is shown.
 */
export function operationIn(replies: ReadonlyMap<number, Reply>): Readonly<{ operation?: OperationStatus }> {
  const all = [...replies.values()].flatMap((reply) => ('status' in reply ? [reply.status] : []));
  if (!all.some(({ view }) => view.quorum && view.leaseRemainingMs > 0)) return {};
  const [newest] = all.sort((a, b) => b.view.appliedIndex - a.view.appliedIndex);
  return newest?.operation ? { operation: operationStatusOf(newest.operation) } : {};
}

export const operationText = ({ what, by, since }: OperationStatus): string =>
  `${what}, begun by ${by} at ${timeText(Date.parse(since))}`;
