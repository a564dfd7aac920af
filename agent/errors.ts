/** A step cannot be done yet, for the reason in its message; the agent asks again in a moment. */
export class RetryLaterError extends Error {
  override readonly name = 'RetryLaterError';
}

/** mysqld cannot be trusted to do what was asked: only SIGKILL and recovery are left. */
export class MysqldUnsafeError extends Error {
  override readonly name = 'MysqldUnsafeError';
  constructor(reason: string, cause?: unknown) {
    super(reason, cause === undefined ? undefined : { cause });
  }
}

/**
 * What makes an unfit node fit again: its data taken anew from another node (only while another is known to have it: who has
 * the wrong secret knows of nobody); or a person.
 */
export type Remedy = 'reprovision' | 'person';

/** This node cannot serve until somebody has acted. */
export class NeedsRepairError extends Error {
  override readonly name = 'NeedsRepairError';
  readonly cure: Remedy;
  constructor(reason: string, cure: Remedy = 'person') {
    super(reason);
    this.cure = cure;
  }
}
