import { expect, test } from 'vitest';
import { ACCEPTS, type Event, FULL, faultsOfRefusals, REFUSES, ROOM } from '../../support/faults/refusal-story.ts';

/** Node 1 is the master. `full2` is an event of node 2, and `refuses23` names nodes 2 and 3. */
function faultsOf(story: string): readonly string[] {
  const words = story.split(' ');
  const events = words.map((word, at): Event => {
    const nodes = [...word.replace(/\D+/, '')].map(Number);
    const what = { full: FULL, room: ROOM, refuses: REFUSES, accepts: ACCEPTS }[word.replace(/\d+/, '')] ?? word;
    return { at, what, node: what === FULL || what === ROOM ? nodes[0]! : 1, facts: { nodes } };
  });
  return faultsOfRefusals(events, [1, 2, 3], { since: 0, droppedAt: words.indexOf('drop') });
}

test.each([
  'full1 refuses1 drop room1 accepts',
  'full2 full3 refuses23 drop room3 accepts room2',
  'full1 refuses1 room1 accepts full2 full3 refuses23 drop room2 accepts',
  'full2 refuses2 accepts full3 refuses23 drop room2 accepts',
])('nothing is wrong with: %s', (story) => expect(faultsOf(story)).toEqual([]));

test.each([
  ['full1 refuses1 refuses1 drop room1 accepts', 'a refusal was logged twice'],
  ['full2 full3 refuses23 accepts refuses23 drop room2 accepts', 'writes were accepted with no room on 2,3'],
  ['full1 full2 refuses12 drop room2 accepts', 'writes were accepted with no room on 1'],
  ['full1 room1 full1 refuses1 drop accepts', 'writes were accepted with no room on 1'],
  ['full1 refuses1 drop room1 accepts accepts', 'a refusal ended that had not begun'],
  ['full1 refuses1 drop room1', 'the last refusal has not ended'],
  ['full1 refuses1 room1 accepts drop', 'the DROP did not end the last refusal'],
  ['full1 refuses1 drop room1 accepts refuses1 accepts', 'the DROP did not end the last refusal'],
  ['drop', 'the DROP did not end the last refusal'],
])('in "%s", %s', (story, fault) => expect(faultsOf(story)).toEqual([fault]));
