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
