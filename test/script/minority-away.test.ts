import { expect, test } from 'vitest';
import { crcOf } from '../unit/binlogsvr/log-world.ts';
import { fate, mastered, propose, takeOver, without } from './steps.ts';

/*
 * Two of five nodes, including the master, never come back.
 *
 *      nodes 1 (master) and 5        nodes 2, 3 and 4
 *      power off, for good
 *                                    the lease is over: fenced, 2 elected: epoch 2
 *                                    append: accepted by the three that are left
 */
async function twoOfFiveAway() {
  const world = await mastered(5);
  world.kill(1);
  world.kill(5);
  await takeOver(world, 2, 1, 6000);
  await world.elect(2);
  const events = Buffer.from('a row');
  const part = { kind: 'part', gtid: '11111111-1111-1111-1111-111111111111:1', first: true, last: true } as const;
  const items = [{ ...part, crc: crcOf(events), events }];
  const { epoch, appendSeq: follows } = world.at(2).state;
  return fate(world, propose(world, 2, { kind: 'append', epoch, follows, items }));
}

test('three of five go on without the others', async () => {
  expect(await twoOfFiveAway()).toBe('accepted');
});

test('without nobody-waits-for-all they wait for ever', async () => {
  without('nobody-waits-for-all');
  await expect(twoOfFiveAway()).rejects.toThrow('not the proposer');
});
