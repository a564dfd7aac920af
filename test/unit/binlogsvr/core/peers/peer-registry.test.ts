import { expect, test } from 'vitest';
import { nodeId } from '../../../../../base/brands.ts';
import { PeerRegistry } from '../../../../../binlogsvr/core/peers/peer-registry.ts';
import { helloOf } from './hellos.ts';

const [TWO, THREE] = [nodeId(2), nodeId(3)];

test("A peer's position is the highest that its present store has reported.", () => {
  const registry = new PeerRegistry();
  const steps: [() => void, number][] = [
    [() => registry.heard(TWO, 'old', 9), 0],
    [() => registry.meet(helloOf(2, { storeId: 'old', chosenUpTo: 5 })), 5],
    [() => registry.heard(TWO, 'old', 8), 8],
    [() => registry.heard(TWO, 'old', 7), 8],
    [() => registry.meet(helloOf(2, { storeId: 'old', chosenUpTo: 6 })), 8],
    [() => registry.meet(helloOf(2, { storeId: 'new', chosenUpTo: 1 })), 1],
    [() => registry.heard(TWO, 'old', 9), 1],
    [() => registry.heard(THREE, 'new', 9), 1],
  ];
  for (const [step, position] of steps) {
    step();
    expect([registry.chosenUpTo(TWO), registry.furthest], `${step}`).toEqual([position, position]);
  }
});

test('A peer that has left has no store and no hello, and its position no longer counts.', () => {
  const registry = new PeerRegistry();
  const [two, three] = [helloOf(2, { chosenUpTo: 9 }), helloOf(3, { chosenUpTo: 4 })];
  for (const hello of [two, three]) registry.meet(hello);
  expect([registry.furthest, registry.storeOf(TWO), registry.helloOf(TWO)]).toEqual([9, two.storeId, two]);
  registry.leave(TWO);
  expect([registry.furthest, registry.storeOf(TWO), registry.helloOf(TWO)]).toEqual([4, null, undefined]);
  expect([registry.up, registry.hellos]).toEqual([[THREE], [three]]);
});
