import { expect, test } from 'vitest';
import { Prng } from '../../../../../base/prng.ts';
import { DEFAULT_BOUNDS } from '../../../../../binlogsvr/core/paxos/bounds.ts';
import { type Lane, Pipeline } from '../../../../../binlogsvr/core/paxos/pipeline.ts';
import { at } from './paxos-script.ts';

const BOUNDS = { ...DEFAULT_BOUNDS, inFlightInstances: 3, inFlightBytes: 10, inFlightLease: 2 };

test.each([1, 2, 3])('the limits of both lanes hold however proposals come and go (seed %i)', (seed) => {
  const random = new Prng(seed);
  const pipeline = new Pipeline(BOUNDS);
  let flying: { instance: number; size: number; lane: Lane; changesVoters: boolean }[] = [];
  let bytesMax: number = BOUNDS.inFlightBytes;
  for (let instance = 1; instance <= 1000; instance += 1) {
    const [size, lane, changesVoters] = [random.below(7), random.pick<Lane>(['data', 'lease']), random.chance(1, 5)];
    const same = flying.filter((each) => each.lane === lane);
    const bytes = same.reduce((sum, each) => sum + each.size, size);
    const fits = lane === 'lease' ? same.length < 2 : same.length === 0 || (same.length < 3 && bytes <= bytesMax);
    const hasRoom = changesVoters || flying.some((each) => each.changesVoters) ? flying.length === 0 : fits;
    expect([pipeline.hasRoom(size, lane, changesVoters), pipeline.size]).toEqual([hasRoom, flying.length]);
    if (hasRoom) {
      pipeline.add(at(instance), new Uint8Array(size), lane, changesVoters, 0);
      flying.push({ instance, size, lane, changesVoters });
    }
    if (random.chance(1, 2)) {
      const emitted = random.pick([0, ...flying.map((each) => each.instance)]);
      pipeline.remove(at(emitted));
      flying = flying.filter((each) => each.instance !== emitted);
    }
    if (random.chance(1, 40)) {
      pipeline.clear();
      flying = [];
      pipeline.bytesMax = random.pick([5, 100]);
      bytesMax = Math.min(pipeline.bytesMax, BOUNDS.inFlightBytes);
    }
  }
});
