import type { NodeStatus } from '../../proto/binlogsvr-types.ts';

/** What a node answered, or why it did not. */
export type Reply = Readonly<{ status: NodeStatus } | { error: string }>;
