/** Creates and merges the Effects that the Paxos core returns from each step. */
import type { InstanceId } from '../../base/brands.ts';
import { ACCEPT_MESSAGE_BYTES_MAX } from './bounds.ts';
import type { Effects, Entry, Envelope, Message } from './types.ts';

export function noEffects(): Effects {
  return {
    sendNow: [],
    persist: [],
    sendAfterPersist: [],
    chosen: [],
    serveLearn: [],
    leadership: null,
    proposed: null,
  };
}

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

/** Returns the first entries whose values fit into `bytesMax`. The very first one is taken whatever its size. */
export function firstThatFit(entries: readonly Entry[], bytesMax: number): readonly Entry[] {
  let bytes = 0;
  const end = entries.findIndex(({ value }, i) => {
    bytes += value.length;
    return i > 0 && bytes > bytesMax;
  });
  return end < 0 ? entries : entries.slice(0, end);
}

export function bytesOf(entries: readonly Entry[]): number {
  let bytes = 0;
  for (const entry of entries) bytes += entry.value.length;
  return bytes;
}
