import { expect, test } from 'vitest';
import { nodeId } from '../../../../base/brands.ts';
import { RoundTrips } from '../../../../binlogsvr/peers/round-trips.ts';
import { HandClock } from '../../../support/fakes/hand-clock.ts';

test('The round trip ignores one late answer, follows a slower network, and is forgotten with the peer.', async () => {
  const clock = new HandClock();
  const peer = nodeId(2);
  let id = 0;
  const trips = new RoundTrips({ clock, ask: () => ++id, chosenUpTo: () => 2 * clock.now() });
  trips.peerUp(peer);
  const seen = [];
  for (const ms of [80, 1500, 200, 200, 200]) {
    await clock.pass(ms);
    trips.answered(peer, id);
    seen.push(trips.longestMs([peer, nodeId(3)]));
    await clock.pass(2000);
    trips.tick(clock.now());
  }
  expect(seen).toEqual([80, 80, 80, 80, 200]);
  expect(trips.instancesPerTrip(peer)).toBe(400);
  trips.peerDown(peer);
  expect(trips.longestMs([peer])).toBe(0);
});
