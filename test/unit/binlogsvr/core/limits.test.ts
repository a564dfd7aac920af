// Floods each list of the replicated log that a peer or a caller can make grow (I8).

import { expect, test } from 'vitest';
import { instanceId, monoMs, nodeId } from '../../../../base/brands.ts';
import { CONDITIONS_MAX, Conditions } from '../../../../binlogsvr/core/conditions.ts';
import { HOLDS_MAX } from '../../../../binlogsvr/core/log/purger.ts';
import { REPAIRS_MAX } from '../../../../binlogsvr/core/log/value-repair.ts';
import { mastered } from '../../../script/steps.ts';

const FLOOD = 100;
const times = <T>(length: number, make: (i: number) => T): T[] => Array.from({ length }, (_, i) => make(i));

test('holds of the log are refused beyond their limit, until one is released', async () => {
  const { purger } = (await mastered()).at(1).retention;
  const hold = () => purger.hold('a clone', instanceId(1));
  const holds = times(HOLDS_MAX, hold);
  expect(hold).toThrow('other holds are active');
  holds[0]?.release();
  expect(hold()).toHaveProperty('renew');
});

test('only so many damaged values are repaired at once', async () => {
  const world = await mastered();
  const asked = new Set<number>();
  world.tamper = (_from, _to, message) => {
    if (message.kind === 'recall') asked.add(message.instance);
    return null;
  };
  const { repairs } = world.at(2).retention;
  await world.done(Promise.allSettled(times(FLOOD, (i) => repairs.repair(instanceId(i + 1)))));
  expect(asked.size).toBe(REPAIRS_MAX);
});

test("a peer's questions about values are answered only so many at once, and then again", async () => {
  const world = await mastered();
  let answers = 0;
  world.tamper = (_from, _to, message) => {
    if (message.kind === 'recalled') answers += 1;
    return message;
  };
  const { storeId } = world.at(2).hello();
  for (const round of [1, 2]) {
    times(FLOOD, () => world.at(1).onMessage(nodeId(2), storeId, { kind: 'recall', instance: instanceId(1) }));
    await world.run(100);
    expect(answers).toBe(16 * round);
  }
});

test('a node remembers only the newest of the other histories that it has met', async () => {
  const world = await mastered();
  const lineages = [{ id: 'other', since: 1, marks: [], index: 1 }];
  times(FLOOD, (i) => world.at(1).admit({ ...world.at(3).hello(), storeId: `store ${i}`, lineages }));
  expect(
    world
      .at(1)
      .history.view()
      .others.map(({ storeId }) => storeId),
  ).toEqual(times(16, (i) => `store ${84 + i}`));
});

test.each(['holds', 'expires', 'is cancelled'])('waits are limited, and one that %s makes room', async (end) => {
  const conditions = new Conditions();
  const cancel = new AbortController();
  let holds = false;
  const first = conditions.wait(() => holds, 10, cancel.signal).catch(() => {});
  const wait = () => conditions.wait(() => false, 1000).catch(({ code }) => code);
  times(CONDITIONS_MAX - 1, wait);
  expect(await wait()).toBe('BUSY');
  holds = end === 'holds';
  if (end === 'is cancelled') cancel.abort();
  conditions.poke(monoMs(end === 'expires' ? 10 : 0));
  await first;
  const admitted = wait();
  conditions.close();
  expect(await admitted).toBe('UNAVAILABLE');
});
