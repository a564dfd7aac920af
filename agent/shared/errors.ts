// The errors with which a step tells the agent's loop what to do next.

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
 * What makes a failed node fit again: a clone, or an operator. A node clones only while another is known to have the
 * data, which a node with the wrong secret never learns.
 */
export type Remedy = 'reclone' | 'person';

/** This node cannot serve until it is cloned or repaired. */
export class NeedsRepairError extends Error {
  override readonly name = 'NeedsRepairError';
  readonly remedy: Remedy;
  constructor(reason: string, remedy: Remedy = 'person') {
    super(reason);
    this.remedy = remedy;
  }
}

export const NEW_DATA_WANTED = 'an operator asked for new data (node restart --new-data)';
