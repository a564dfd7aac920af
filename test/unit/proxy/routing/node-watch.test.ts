import { once } from 'node:events';
import { expect, test } from 'vitest';
import { silentLogger } from '../../../../base/ports.ts';
import { NodeWatch } from '../../../../proxy/routing/node-watch.ts';
import { HandClock } from '../../../support/fakes/hand-clock.ts';

test('However long a partition lasts, a new connection is tried every four to six seconds.', async () => {
  const clock = new HandClock();
  const dials: number[] = [];
  let open = 0;
  const connect = () => {
    dials.push(clock.now());
    open += 1;
    return {
      async *subscribe(signal: AbortSignal) {
        await once(signal, 'abort');
        yield* [];
      },
      [Symbol.asyncDispose]: async () => open--,
    } as never;
  };
  const options = { connect, proxiesOf: 1, silentMs: 2000, learn: () => {}, clock, log: silentLogger };
  const watch = new NodeWatch({ id: 2 } as never, options);
  for (let step = 0; step < 600; step += 1) await clock.pass(100);
  await watch.end();
  const pauses = dials.slice(1).map((at, i) => at - dials[i]!);
  expect(pauses.length).toBeGreaterThanOrEqual(9);
  expect(pauses.filter((ms) => ms < 4000 || ms > 6000)).toEqual([]);
  expect(open).toBe(0);
});
