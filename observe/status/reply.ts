import { reasonOf } from '../../base/errors.ts';
import type { NodeStatus } from '../../proto/binlogsvr-types.ts';
import { type CallFailure, callFailureOf } from '../../proto/call-failure.ts';

/** `failure` is absent if no call was made. */
export type NoAnswer = Readonly<{ error: string; failure?: CallFailure }>;

/** What a node answered, or why it did not. */
export type Reply = Readonly<{ status: NodeStatus }> | NoAnswer;

export const failedReply = (error: unknown): NoAnswer => ({ error: reasonOf(error), failure: callFailureOf(error) });

export const failureOf = ({ error, failure }: NoAnswer): CallFailure => failure ?? { kind: 'other', words: error };
