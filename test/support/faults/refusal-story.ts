// Judges from a cluster's events whether its master began and ended each refusal of writes for a good reason.

import { blockingNodes } from '../../../base/disk-budget.ts';
import type { JournalEntry } from '../../../observe/journal/entry.ts';

export type Event = Pick<JournalEntry, 'at' | 'node' | 'what' | 'facts'>;

export const FULL = 'a disk is nearly full';
export const ROOM = 'the disks have room again';
export const REFUSES = 'the master refuses writes, because disks are nearly full';
export const ACCEPTS = 'the master accepts writes again';

/**
 * Returns what is wrong with the refusals from `since` on, of which the last must end only after `droppedAt`. There may
 * be several: a master can purge its way out before lagging replicas fill up, and one full replica stops writes while
 * the other is away. All nodes have the same clock.
 */
export function faultsOfRefusals(
  events: readonly Event[],
  voters: readonly number[],
  { since, droppedAt }: Readonly<{ since: number; droppedAt: number }>,
): readonly string[] {
  const faults: string[] = [];
  let refusal: Event | null = null;
  let last: Readonly<{ began: number; ended: number }> | null = null;
  for (const event of events.filter(({ at }) => at >= since)) {
    if (event.what === REFUSES) {
      if (refusal !== null) faults.push('a refusal was logged twice');
      refusal ??= event;
    } else if (event.what === ACCEPTS && refusal === null) faults.push('a refusal ended that had not begun');
    else if (event.what === ACCEPTS && refusal !== null) {
      const full = stillFull(events, refusal, event.at);
      const rooms = voters.map((node) => ({ node, room: full.includes(node) ? 'full' : 'ample' }) as const);
      if (blockingNodes(event.node, rooms).length > 0) faults.push(`writes were accepted with no room on ${full}`);
      last = { began: refusal.at, ended: event.at };
      refusal = null;
    }
  }
  if (refusal !== null) faults.push('the last refusal has not ended');
  else if (last === null || last.began > droppedAt || last.ended < droppedAt)
    faults.push('the DROP did not end the last refusal');
  return faults;
}

/** Returns the nodes that a refusal names and that have had no room up to `until`. The master hears of room late. */
function stillFull(events: readonly Event[], refusal: Event, until: number): readonly number[] {
  return (refusal.facts['nodes'] as readonly number[]).filter((id) => {
    const own = events.filter(({ node, at }) => node === id && at <= until);
    const filled = own.findLastIndex(({ what, at }) => what === FULL && at <= refusal.at);
    return !own.slice(filled + 1).some(({ what }) => what === ROOM);
  });
}
