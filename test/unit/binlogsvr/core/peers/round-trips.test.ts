import { expect, test } from 'vitest';
import { nodeId } from '../../../../../base/brands.ts';
import { RoundTrips } from '../../../../../binlogsvr/core/peers/round-trips.ts';
import { HandClock } from '../../../../support/fakes/hand-clock.ts';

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

test('The round trip to a majority ignores a busy half minute, and a distant voter until it is needed.', async () => {
  const clock = new HandClock();
  const [self, near, far] = [nodeId(1), nodeId(2), nodeId(3)];
  const trips = new RoundTrips({ clock, ask: () => 1, chosenUpTo: () => 0 });
  for (const peer of [near, far]) trips.peerUp(peer);
  for (const ms of [4, ...Array(15).fill(30)]) {
    await clock.pass(ms);
    trips.answered(near, 1);
    await clock.pass(76);
    trips.answered(far, 1);
    await clock.pass(2000);
    trips.tick(clock.now());
  }
  expect(trips.majorityMs([self, near, far])).toBe(4);
  trips.peerDown(near);
  expect(trips.majorityMs([self, near, far])).toBe(80);
  expect(trips.majorityMs([self])).toBe(0);
});

test('Old samples are forgotten, and no round trip counts as longer than 600 ms.', async () => {
  const clock = new HandClock();
  const [self, peer] = [nodeId(1), nodeId(2)];
  const trips = new RoundTrips({ clock, ask: () => 1, chosenUpTo: () => 0 });
  trips.peerUp(peer);
  for (const ms of [4, ...Array(32).fill(5000)]) {
    await clock.pass(ms);
    trips.answered(peer, 1);
    await clock.pass(2000);
    trips.tick(clock.now());
  }
  expect([trips.longestMs([peer]), trips.majorityMs([self, peer])]).toEqual([600, 600]);
});
