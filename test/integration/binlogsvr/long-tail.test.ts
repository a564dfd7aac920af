// Elections after a crash that left more of the log behind the saved state than one gRPC message can carry.

import { expect, test, vi } from 'vitest';
import { SegmentLogStore } from '../../../binlogsvr/core/store/log-store.ts';
import { LongTail } from './long-tail.ts';

test('Three candidates elect a master although each has 72 MiB of log behind its saved state.', async () => {
  const cluster = await LongTail.stage(72);
  await cluster.start([1, 2, 3]);
  expect(cluster.log(3).state.gtidSet.count()).toBe(0);
  await cluster.expectWhole(await cluster.elect([1, 2, 3]));
});

test('A node does not keep the tail that it loaded in the report of its store.', async () => {
  const cluster = await LongTail.stage(2);
  using open = vi.spyOn(SegmentLogStore, 'open');
  await cluster.start([1]);
  expect(open).toHaveLastResolvedWith(expect.objectContaining({ report: expect.objectContaining({ tail: [] }) }));
  await cluster.start([2]);
  await cluster.expectWhole(await cluster.elect([1]));
});
