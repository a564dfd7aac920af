/** The tests collect the effects of several steps in one value. */

import type { InstanceId } from '../../../../../base/brands.ts';
import { ACCEPT_MESSAGE_BYTES_MAX } from '../../../../../binlogsvr/core/paxos/bounds.ts';
import { bytesOf } from '../../../../../binlogsvr/core/paxos/effects.ts';
import type { Effects, Envelope, Message } from '../../../../../binlogsvr/core/paxos/types.ts';

/**
 * Adds the effects of a later step to those of earlier steps, so that many inputs share one write and few messages. It
 * modifies and returns `into`. `leadership` and `proposed` are each the result of one input, so read them before
 * merging: only the latest non-null value is kept.
 */
export function mergeEffects(into: Effects, later: Effects): Effects {
  for (const envelope of later.sendNow) append(into.sendNow, envelope);
  for (const record of later.persist) into.persist.push(record);
  for (const envelope of later.sendAfterPersist) append(into.sendAfterPersist, envelope);
  for (const chosen of later.chosen) into.chosen.push(chosen);
  for (const asked of later.serveLearn) into.serveLearn.push(asked);
  into.leadership = later.leadership ?? into.leadership;
  into.proposed = later.proposed ?? into.proposed;
  return into;
}

/** Queues a message. It is merged into the last queued message for the same peer if the two can be combined. */
function append(queue: Envelope[], envelope: Envelope): void {
  for (let i = queue.length - 1; i >= 0; i -= 1) {
    const before = queue[i] as Envelope;
    if (before.to !== envelope.to) continue;
    const merged = mergeMessages(before.message, envelope.message);
    if (merged !== null) {
      queue[i] = { to: envelope.to, message: merged };
      return;
    }
    break;
  }
  queue.push(envelope);
}

/** Returns one message that is equivalent to `a` followed by `b`, or null if there is none. */
function mergeMessages(a: Message, b: Message): Message | null {
  if (a.kind === 'accept' && b.kind === 'accept' && a.ballot === b.ballot) {
    if (bytesOf(a.entries) + bytesOf(b.entries) > ACCEPT_MESSAGE_BYTES_MAX) return null;
    return { ...a, entries: [...a.entries, ...b.entries], chosenUpTo: later(a.chosenUpTo, b.chosenUpTo) };
  }
  if (a.kind === 'accept' && b.kind === 'commit' && a.ballot === b.ballot) {
    return { ...a, chosenUpTo: later(a.chosenUpTo, b.chosenUpTo) };
  }
  if (a.kind === 'commit' && (b.kind === 'commit' || b.kind === 'accept') && a.ballot === b.ballot) {
    return { ...b, chosenUpTo: later(a.chosenUpTo, b.chosenUpTo) };
  }
  if (a.kind === 'accepted' && b.kind === 'accepted' && a.ballot === b.ballot) {
    return { ...a, instances: [...a.instances, ...b.instances] };
  }
  return null;
}

const later = (a: InstanceId, b: InstanceId): InstanceId => (a > b ? a : b);
