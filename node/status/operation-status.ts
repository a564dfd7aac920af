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

/** Believes the node that has applied the most, because another may have missed the beginning or the end. */
export function operationIn(replies: ReadonlyMap<number, Reply>): Readonly<{ operation?: OperationStatus }> {
  const [newest] = [...replies.values()]
    .flatMap((reply) => ('status' in reply ? [reply.status] : []))
    .sort((a, b) => b.view.appliedIndex - a.view.appliedIndex);
  return newest?.operation ? { operation: operationStatusOf(newest.operation) } : {};
}

export const operationText = ({ what, by, since }: OperationStatus): string =>
  `${what}, begun by ${by} at ${timeText(Date.parse(since))}`;
