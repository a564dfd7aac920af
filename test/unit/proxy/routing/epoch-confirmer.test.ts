// Tests proxy/routing/epoch-confirmer.ts.

import { expect, onTestFinished, test } from 'vitest';
import { switchOff } from '../../../../base/rules.ts';
import type { View } from '../../../../proto/binlogsvr-types.ts';
import { EpochConfirmer } from '../../../../proxy/routing/epoch-confirmer.ts';

/** Barriers that are passed when the test says so. */
function barriers() {
  const waiting: PromiseWithResolvers<View>[] = [];
  let begun = 0;
  const confirmer = new EpochConfirmer(() => {
    begun += 1;
    const barrier = Promise.withResolvers<View>();
    waiting.push(barrier);
    return barrier.promise;
  });
  const pass = (epoch: number, open = true): void => waiting.shift()?.resolve({ epoch, open } as View);
  return { confirmer, pass, fail: (why: string) => waiting.shift()?.reject(new Error(why)), begun: () => begun };
}

/** Starts a barrier in epoch 1, begins epoch 2, and asks again. The second request must not get the first answer. */
async function askedAgain(): Promise<readonly number[]> {
  const { confirmer, pass, begun } = barriers();
  const first = confirmer.ask();
  const [second, third] = [confirmer.ask(), confirmer.ask()];
  pass(1);
  expect((await first).epoch).toBe(1);
  pass(2);
  const answers = [(await second).epoch, (await third).epoch];
  expect(begun()).toBeLessThanOrEqual(2);
  return answers;
}

test('requests that arrive during a barrier all share the next barrier', async () => {
  expect(await askedAgain()).toEqual([2, 2]);
});

test('without quorum-read-is-asked-after what was read from an old master is confirmed', async () => {
  onTestFinished(switchOff('quorum-read-is-asked-after'));
  expect(await askedAgain()).toEqual([1, 1]);
});

test('a fenced epoch confirms nothing, nor does a majority that does not answer', async () => {
  const { confirmer, pass, fail } = barriers();
  const fenced = confirmer.ask();
  pass(3, false);
  expect(await fenced).toEqual({ epoch: 0, reason: 'epoch 3 is fenced' });
  const alone = confirmer.ask();
  fail('no majority');
  expect(await alone).toEqual({ epoch: 0, reason: 'no majority' });
  const again = confirmer.ask();
  pass(4);
  expect((await again).epoch).toBe(4);
});
