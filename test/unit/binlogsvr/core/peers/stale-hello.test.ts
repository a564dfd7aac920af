import { expect, test } from 'vitest';
import { World } from '../../log-world.ts';

test('a hello that was under way during an announcement does not have the last word', async () => {
  const world = await World.start();
  world.runs = { build: '1', mysql: '9.7.4' };
  world.kill(3);
  const restarted = await world.boot(3);
  const dialledWith = restarted.hello();
  restarted.describeMysql({ mysql: '9.7.4', replays: { id: 7, position: 0 } });
  await world.run(10);
  world.at(1).onPeerUp(dialledWith);
  restarted.onPeerUp(world.at(1).hello());
  await world.run(10);
  expect(world.at(1).membership.connected.find(({ node }) => node === 3)?.runs?.replays?.id).toBe(7);
});

test.each(['unreadable', 'damaged', 'unlogged'])('all nodes suspect a node for as long as it is %s', async (flag) => {
  const world = new World(3, 1);
  world.runs = { build: '1', mysql: '9.7.4' };
  for (const node of world.nodes) await world.boot(node);
  await world.until('all vote', () => world.nodes.every((node) => world.at(node).mayVote));
  await world.elect(1);
  for (const isSo of [true, false]) {
    world.at(3).describeMysql({ mysql: '9.7.4', [flag]: isSo });
    await world.run(100);
    const suspects = world.nodes.map((node) => world.at(node).membership.trust.suspects.map((each) => each.node));
    expect(suspects).toEqual(world.nodes.map(() => (isSo ? [3] : [])));
  }
});
