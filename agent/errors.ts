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
export type Remedy = 'reprovision' | 'person';

/** This node cannot serve until it is cloned or repaired. */
export class NeedsRepairError extends Error {
  override readonly name = 'NeedsRepairError';
  readonly cure: Remedy;
  constructor(reason: string, cure: Remedy = 'person') {
    super(reason);
    this.cure = cure;
  }
}

export const NEW_DATA_WANTED = 'an operator asked for new data (node restart --new-data)';
