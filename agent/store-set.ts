import type { View } from '../proto/binlogsvr-types.ts';
import type { AgentOptions } from './context.ts';

/** Returns the GTIDs to compare mysqld with: the log's, or the bootstrap set while the log is still empty. */
export function storeSetOf({ bootstrapSet = '' }: AgentOptions, { baseline, gtidSet }: View): string {
  return baseline ? gtidSet : bootstrapSet;
}
