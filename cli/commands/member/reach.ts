import { delay } from '../../../base/async.ts';
import type { NodeId } from '../../../base/brands.ts';
import { PhxError, reasonOf } from '../../../base/errors.ts';
import type { Clock } from '../../../base/ports.ts';
import { endedLines } from '../../../binlogsvr/drain/ended-sessions.ts';
import type { MemberChange, MemberOutcome } from '../../../proto/binlogsvr-types.ts';
import { type Seen, whomToAsk } from './seen.ts';

// This file asks for a membership change and waits until the cluster has made it.

/** How often the members are polled. */
const LOOK_MS = 300;
const PROGRESS_MS = 1_000;
/** The limit for one request. The server gives up a little earlier and keeps its progress. */
const CALL_MS_MAX = 20_000;
/** A refusal may be temporary, for example while a peer connects. It is final when it has lasted this long. */
const REFUSED_MS = 10_000;
/**
 * If no member has answered by then, the cluster is not running. Once one has answered, the deadline applies instead.
 */
const SILENT_MS_MAX = 15_000;

/** Polls the members and sends them changes. */
export interface MemberAccess {
  poll(): Promise<Seen>;
  change(node: NodeId, change: MemberChange, timeoutMs: number): Promise<MemberOutcome>;
}

/**
 * A condition on the members, and the change that brings it about. `change` is null if the cluster needs no request.
 */
export type Goal = Readonly<{
  what: string;
  /** Says what is missing, or returns '' if the goal is reached. Throws PhxError if it never will be. */
  missing: (seen: Seen) => string;
  change: MemberChange | null;
  /** What the operator can do after a timeout. */
  hint: string;
}>;

export type ReachOptions = Readonly<{
  access: MemberAccess;
  clock: Clock;
  deadline: number;
  say: (line: string) => void;
}>;

/**
 * Asks the master's node for the change, and retries until the log shows that it was made. A change names the
 * configuration that it applies to, so asking twice does no harm, and the log shows the result of a call whose answer
 * was lost. It fails when a refusal has lasted 10 s, when no member answers, or at the deadline.
 */
export async function reach(goal: Goal, { access, clock, deadline, say }: ReachOptions): Promise<Seen> {
  const { what, change } = goal;
  const failed: NodeId[] = [];
  let why = '';
  let said = '';
  let refusedSince: number | null = null;
  let giveUpAt = clock.now() + SILENT_MS_MAX;
  let ask: NodeId | null = null;
  for (;;) {
    const seen = await access.poll();
    const missing = goal.missing(seen);
    if (missing === '') return seen;
    if (seen.members.length > 0) giveUpAt = deadline;
    if (missing !== said) say(`${what}: ${missing}`);
    said = missing;
    if (seen.members.length === 0 && clock.now() >= giveUpAt) throw noMemberAnswers(what, seen);
    if (clock.now() >= deadline) {
      const last = why === '' || missing.includes(why) ? missing : `${missing} (last answer: ${why})`;
      throw new PhxError('TIMEOUT', `${what}: timed out: ${last}`, { hint: goal.hint });
    }
    const target = ask ?? whomToAsk(seen, change === null ? 0 : leavingBy(change), failed);
    ask = null;
    if (change === null || target === null) {
      await delay(clock, LOOK_MS);
      continue;
    }
    const call = asked(access, target, change, Math.min(CALL_MS_MAX, deadline - clock.now()));
    let outcome = await firstOf(clock, call);
    while (outcome === null) {
      // A new node may take long to catch up, so show its progress.
      const left = goal.missing(await access.poll());
      if (left !== said && left !== '') say(`${what}: ${left}`);
      said = left;
      outcome = await firstOf(clock, call);
    }
    for (const line of endedLines(outcome.drain)) say(line);
    why = outcome.reason;
    if (outcome.accepted) continue;
    if (outcome.code === 'MEMBER_REFUSED') {
      refusedSince ??= clock.now();
      if (clock.now() - refusedSince > REFUSED_MS) throw new PhxError('MEMBER_REFUSED', `${what}: ${outcome.reason}`);
    } else {
      refusedSince = null;
      failed.push(target);
      if (outcome.ask > 0) ask = outcome.ask as NodeId;
    }
    await delay(clock, LOOK_MS);
  }
}

/** Returns the node that leaves by this change, or 0. */
function leavingBy(change: MemberChange): number {
  return change.change === 'remove' || change.change === 'replace' ? change.node : 0;
}

/** Returns the call's outcome, or null when it is time to show progress. */
function firstOf<T>(clock: Clock, call: Promise<T>): Promise<T | null> {
  return Promise.race([call, delay(clock, PROGRESS_MS).then(() => null)]);
}

/** A call that fails may or may not have made the change. The next poll shows which. */
async function asked(
  access: MemberAccess,
  target: NodeId,
  change: MemberChange,
  timeoutMs: number,
): Promise<Pick<MemberOutcome, 'accepted' | 'code' | 'reason' | 'ask' | 'drain'>> {
  try {
    return await access.change(target, change, Math.max(500, timeoutMs));
  } catch (error) {
    if (error instanceof PhxError && error.retryable) {
      return { accepted: false, code: error.code, reason: reasonOf(error), ask: 0 };
    }
    throw error;
  }
}

function noMemberAnswers(what: string, seen: Seen): PhxError {
  const asked = seen.nodes.map(({ id }) => {
    const reply = seen.replies.get(id);
    const why = reply !== undefined && 'error' in reply ? reply.error : 'knows of no members';
    return `node ${id}: ${why}`;
  });
  return new PhxError('UNAVAILABLE', `${what}: no member of the cluster answers: ${asked.join('; ')}`, {
    hint: 'Check that the cluster is running, and that [[nodes]] and the secret file match it.',
  });
}
