import { expect, test, vi } from 'vitest';
import { FallbackCampaign } from '../../../../../binlogsvr/core/members/fallback-campaign.ts';
import type { MembershipPort } from '../../../../../binlogsvr/core/members/membership-service.ts';
import { Leader } from './leader.ts';

/** A new store of node 2 waits, and node 1 does not lead. Its random delay is the longest one. */
function vacant(more: Partial<MembershipPort> = {}) {
  const node = new Leader();
  node.leading = false;
  node.connect(2, { storeId: 'fresh' });
  const lead = vi.fn(() => Promise.reject(new Error('no answer')));
  const campaign = new FallbackCampaign(node.port({ lead, ...more }));
  const campaignsAt = (now: number): number => {
    campaign.tick(now);
    return lead.mock.calls.length;
  };
  return { node, campaignsAt };
}

test('a voter campaigns after 6 s at most, and waits anew after each attempt and each leader', () => {
  const { node, campaignsAt } = vacant();
  expect([0, 5998, 5999, 6000].map(campaignsAt)).toEqual([0, 0, 1, 1]);
  node.leading = true;
  campaignsAt(7000);
  node.leading = false;
  expect([20_000, 26_000].map(campaignsAt)).toEqual([1, 2]);
});

test.each<[string, Partial<MembershipPort>]>([
  ['leads', { leading: () => true }],
  ['has no vote', { voteless: () => 'a learner' }],
  ['knows of a lease that may still run', { takeoverInMs: () => 1 }],
  ['has no majority', { quorum: () => false }],
  ['sees no new store', { storeOf: () => null }],
])('a node that %s does not campaign', (_, more) => {
  expect([0, 60_000].map(vacant(more).campaignsAt)).toEqual([0, 0]);
});
