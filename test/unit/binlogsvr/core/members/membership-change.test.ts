import { expect, test } from 'vitest';
import { nodeId } from '../../../../../base/brands.ts';
import { mastered } from '../../../../script/steps.ts';

test('a voter is removed only once most of the others hold the whole log', async () => {
  const world = await mastered();
  const VALUES = ['accept', 'learned', 'commit'];
  let isBehind = true;
  world.tamper = (_, to, message) => (isBehind && to === 3 && VALUES.includes(message.kind) ? null : message);
  await world.append(1);
  const remove = () => world.done(world.at(1).membership.remove(nodeId(2), 5000));
  expect(await remove()).toMatchObject({ accepted: false, reason: 'only 1 of the 2 future voters have caught up' });
  expect(world.at(1).state.members).toHaveLength(3);
  isBehind = false;
  await world.append(1);
  await world.until('node 3 has caught up', () => world.allApplied(world.at(1).state.appliedIndex));
  expect(await remove()).toMatchObject({ accepted: true });
});
