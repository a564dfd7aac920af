/** A step cannot be done yet, for the reason in its message; the agent asks again in a moment. */
export class NotYet extends Error {
  override readonly name = 'NotYet';
}

/** mysqld cannot be trusted to do what was asked: only SIGKILL and recovery are left. */
export class Doubt extends Error {
  override readonly name = 'Doubt';
  constructor(reason: string, cause?: unknown) {
    super(reason, cause === undefined ? undefined : { cause });
  }
}

/**
 * What makes an unfit node fit again: its data taken anew from another node (only while another is known to have it: who has
 * the wrong secret knows of nobody); or a person.
 */
export type Cure = 'reprovision' | 'person';

/** This node cannot serve until somebody has acted. */
export class Unfit extends Error {
  override readonly name = 'Unfit';
  readonly cure: Cure;
  constructor(reason: string, cure: Cure = 'person') {
    super(reason);
    this.cure = cure;
  }
}
