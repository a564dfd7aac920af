// What the agent's proposals to the log have in common.

import type { Logger } from '../../base/ports.ts';
import { RetryLaterError } from './errors.ts';

export const RPC_MS_MAX = 5_000;

/** Logs a refusal by the log, which is an answer and not a failure. @throws RetryLaterError if a retry may succeed */
export function logRefusal(
  log: Logger,
  what: string,
  outcome: Readonly<{ accepted: boolean; code: string; reason: string }>,
): void {
  if (outcome.accepted) return;
  log.info(`${what} refused`, { code: outcome.code, reason: outcome.reason });
  if (outcome.code !== 'WRONG_EPOCH' && outcome.code !== 'NOT_EXECUTED')
    throw new RetryLaterError(`${what}: ${outcome.reason}`);
}
