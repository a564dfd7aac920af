/** The apply rule for the state of the background check, and what elections read from it. */
import * as z from 'zod';
import { ASPECTS, type CheckState, checkStateOf } from '../../../base/check/check-state.ts';
import { type ReplicatedState, refuse, type Verdict } from './state-types.ts';
import type { CheckValue } from './values.ts';

/** The text is part of every saved state and every status reply, so its size is bounded. It is usually below 1 KiB. */
export const CHECK_CHARS_MAX = 96 * 1024;

const nodes = z.array(z.int());
const tally = {
  beganAt: z.number(),
  tables: z.number(),
  rows: z.number(),
  leftOut: nodes,
  skipped: z.array(z.object({ table: z.string(), why: z.string(), lasting: z.boolean() })),
  skippedCount: z.number(),
};
/** A later build may add fields. The text is stored as it came, so all builds save the same bytes. */
const CheckJson: z.ZodType<CheckState> = z.object({
  epoch: z.number(),
  off: z.string(),
  stalled: z.string(),
  pass: z.object({ ...tally, done: z.string(), position: z.string(), total: z.number() }).nullable(),
  last: z.object({ ...tally, endedAt: z.number(), differences: z.number() }).nullable(),
  findings: z.array(
    z.object({
      schema: z.string(),
      name: z.string(),
      aspect: z.enum(ASPECTS),
      groups: z.array(nodes),
      master: z.int(),
      what: z.string(),
      at: z.number(),
    }),
  ),
  masters: nodes,
  wereEqual: nodes,
  clones: z.record(z.string(), z.number()),
});

export function judgeCheck({ check }: Pick<ReplicatedState, 'check'>, { version, json }: CheckValue): Verdict {
  if (version !== check.version) {
    return refuse('NOT_SUCCESSOR', `the state of the check is at version ${check.version}, not ${version}`);
  }
  if (json.length > CHECK_CHARS_MAX) {
    return refuse('TOO_LARGE', `the state of the check may have at most ${CHECK_CHARS_MAX} characters`);
  }
  if (!isCheckState(json)) return refuse('MEMBER_REFUSED', 'the text is not a state of the check');
  return { change: { check: { version: version + 1, json } } };
}

function isCheckState(json: string): boolean {
  try {
    return CheckJson.safeParse(checkStateOf(json)).success;
  } catch {
    return false;
  }
}

const parsed = new WeakMap<CheckValue, CheckState>();

/** Caches the result, because a view may be built for every append. */
export function loggedCheck({ check }: Pick<ReplicatedState, 'check'>): CheckState {
  const state = parsed.get(check) ?? checkStateOf(check.json);
  parsed.set(check, state);
  return state;
}
