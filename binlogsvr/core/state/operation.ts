/** The planned operation that has the turn, in the replicated state (binlogsvr/operation-keeper.ts). */
import type { Operation } from '../../../proto/binlogsvr-types.ts';

/**
 * `id` is the random name of the command, and `what` is '' while the turn is free. A turn that has expired keeps its
 * id, so that its command may go on if no other has come between. A log value names the version that it replaces, so of
 * two that were proposed at the same time only one takes effect.
 */
export type OperationValue = Operation & Readonly<{ version: number; id: string }>;

export const NO_OPERATION: OperationValue = { version: 0, id: '', what: '', by: '', since: 0 };
