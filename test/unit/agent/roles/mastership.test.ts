import { expect, test } from 'vitest';
import { Mastership } from '../../../../agent/roles/mastership.ts';
import { DEFAULT_LEASE } from '../../../../base/timing.ts';
import { agentOf } from '../../../script/scripted-agent.ts';
import { mastered } from '../../../script/steps.ts';

test("proxies may trust a node for one takeover time after its agent's start, and after each of its terms", async () => {
  const world = await mastered();
  const mastership = new Mastership(agentOf(world, 1).context, { factor: 1 } as never);
  const { takeoverMs } = DEFAULT_LEASE;
  // The agent before this one may have died as master.
  expect(mastership.trustedMs).toBe(takeoverMs);
  await world.run(takeoverMs);
  mastership.leave();
  expect(mastership.trustedMs).toBe(0);
  mastership.enter(1);
  mastership.leave();
  expect(mastership.trustedMs).toBe(takeoverMs);
  mastership.close();
});

test.each([
  [{}, false],
  [{ epoch: 1, master: 2 }, false],
  [{ open: false }, true],
  [{ master: 2 }, true],
  [{ epoch: 3 }, true],
])('the master of epoch 2 knows whether it is deposed by the view %j', async (change, isDeposed) => {
  const world = await mastered();
  const { context } = agentOf(world, 1, { epoch: 2, ...change });
  await context.views.refresh();
  const mastership = new Mastership(context, { factor: 1 } as never);
  expect(mastership.isDeposed).toBe(false);
  mastership.enter(2);
  expect(mastership.isDeposed).toBe(isDeposed);
  mastership.close();
});
