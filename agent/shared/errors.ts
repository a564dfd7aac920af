// The errors with which a step tells the agent's loop what to do next.

import type { RecloneCause } from './reclone-cause.ts';

/** A step cannot be done yet. The agent tries again in a moment. */
export class RetryLaterError extends Error {
  override readonly name = 'RetryLaterError';
}

/** mysqld's state is in doubt, so it has to be killed and recovered. */
export class MysqldUnsafeError extends Error {
  override readonly name = 'MysqldUnsafeError';
  constructor(reason: string, cause?: unknown) {
    super(reason, cause === undefined ? undefined : { cause });
  }
}

/**
 * This node cannot serve until it is cloned or repaired. A node clones only while another is known to have the data,
 * which a node with the wrong secret never learns.
 */
export class NeedsRepairError extends Error {
  override readonly name = 'NeedsRepairError';
  /** It is null if a clone would not help, so that an operator has to act. */
  readonly recloneCause: RecloneCause | null;
  constructor(reason: string, recloneCause: RecloneCause | null = null) {
    super(reason);
    this.recloneCause = recloneCause;
  }
}
