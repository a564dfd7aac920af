import { expect, test } from 'vitest';
import { BARRIERS_MAX } from '../../../../binlogsvr/core/read-barriers.ts';
import { fate, mastered } from '../../../script/steps.ts';

const passing = (barrier: Promise<void>) => barrier.then(() => ({ accepted: true }));

test.each([
  ['answers', ['answer'], 'NO_QUORUM'],
  ['values', [], 'TIMEOUT'],
])('a node that has missed a commit passes no barrier while it gets no %s', async (_, lost, code) => {
  const world = await mastered();
  const kinds = ['accept', 'commit', 'learned', 'promise', ...lost];
  world.tamper = (_, to, message) => (to === 3 && kinds.includes(message.kind) ? null : message);
  await world.append(1);
  expect(await fate(world, passing(world.at(3).barrier(2000)))).toBe(code);
});

test('only so many barriers wait at once', async () => {
  const world = await mastered();
  world.tamper = () => null;
  const barriers = Array.from({ length: BARRIERS_MAX + 1 }, () =>
    world
      .at(3)
      .barrier(100)
      .catch(({ code }) => code),
  );
  expect(await world.done(Promise.all(barriers))).toEqual([...Array(BARRIERS_MAX).fill('NO_QUORUM'), 'BUSY']);
});
