// Checks that a lease is renewed only while it is held, and by one request at a time (I5, I8).

import { expect, test } from 'vitest';
import { Mastership } from '../../../../agent/roles/mastership.ts';
import { EPOCH, fail, LoneAgent } from '../lone-agent.ts';

async function master() {
  const agent = await LoneAgent.as('master');
  const mastership = new Mastership(agent.context, { factor: 1 } as never);
  /** Returns the renewals that are asked for in the next `ms`. */
  const renewalsIn = async (ms: number): Promise<readonly string[]> => {
    await agent.clock.pass(ms);
    return agent.calls.splice(0).filter((call) => call.startsWith('renew'));
  };
  return { agent, mastership, renewalsIn };
}

test.each(['leave', 'close', 'refusal'] as const)('renewals end for good after a %s', async (end) => {
  const { agent, mastership, renewalsIn } = await master();
  mastership.enter(EPOCH);
  expect([mastership.epoch, mastership.lease.epoch, (await renewalsIn(2000)).length]).toEqual([EPOCH, EPOCH, 5]);
  if (end === 'refusal') {
    agent.refuses = true;
    await renewalsIn(500);
    agent.refuses = false;
  } else mastership[end]();
  expect([await renewalsIn(2000), mastership.lease.epoch]).toEqual([[], 0]);
});

test.each(['probe', 'disk'])('renewals stop while the master gets no answer from its %s', async (part) => {
  const { agent, mastership, renewalsIn } = await master();
  mastership.enter(EPOCH);
  if (part === 'disk') agent.mysqld.probeDisk = async () => fail();
  else {
    agent.before('probe', fail);
    Object.assign(agent.mysqld.admin, { ping: async () => fail() });
  }
  await renewalsIn(2000);
  expect([await renewalsIn(2000), mastership.lease.unhealthy === null]).toEqual([[], false]);
});

test('no renewal is asked for while another is under way, and one that fails is repeated', async () => {
  const { agent, mastership, renewalsIn } = await master();
  const answer = Promise.withResolvers<void>();
  agent.before('renew', () => answer.promise);
  mastership.enter(EPOCH);
  mastership.enter(EPOCH);
  expect(await renewalsIn(2000)).toEqual(['renew 5']);
  answer.reject(new Error('no answer'));
  expect(await renewalsIn(1000)).toEqual(['renew 5', 'renew 5']);
});

test('the late answer to a renewal of an earlier epoch does not count in the next', async () => {
  const { agent, mastership, renewalsIn } = await master();
  const late = Promise.withResolvers<void>();
  agent.before('renew 5', () => late.promise);
  agent.before('renew 6', () => new Promise(() => {}));
  mastership.enter(5);
  mastership.enter(6);
  expect(await renewalsIn(3500)).toEqual(['renew 5', 'renew 6']);
  late.resolve();
  expect([await renewalsIn(1000), mastership.lease.unanswered === null]).toEqual([[], false]);
});

test('a master that leaves forgets that it refused writes, so that no later step turns read_only off', async () => {
  const { agent, mastership } = await master();
  mastership.enter(EPOCH);
  await mastership.refusal.begin([1]);
  agent.before('read_only = OFF', fail);
  expect(await agent.outcome(mastership.refusal.end())).toBe('MysqldUnsafeError');
  mastership.leave();
  expect([mastership.refusal.isOn, mastership.eventsAreStopped]).toEqual([false, false]);
});
