import { expect, it } from 'vitest';
import { nodeId } from '../../../../../base/brands.ts';
import { LeaseService } from '../../../../../binlogsvr/core/lease/lease-service.ts';
import type { ReplicatedLog } from '../../../../../binlogsvr/core/replicated-log.ts';
import type { Applied } from '../../../../../binlogsvr/core/state/state-types.ts';
import type { LogValue } from '../../../../../binlogsvr/core/state/values.ts';
import { VirtualClock } from '../../log-world.ts';

it('a renewal that ends late does not make the next epoch renew twice at a time', async () => {
  const proposed: LogValue[] = [];
  const ends: ((applied: Applied) => void)[] = [];
  const state = { epoch: 1, master: 1, open: true, renewal: 3, appendSeq: 0 };
  const replicatedLog = {
    state,
    leading: true,
    incarnation: 7,
    propose: (value: LogValue) => {
      proposed.push(value);
      return new Promise<Applied>((resolve) => ends.push(resolve));
    },
  } as unknown as ReplicatedLog;
  const service = new LeaseService(replicatedLog, nodeId(1), new VirtualClock());
  const first = service.renew(1, 1000);
  await expect.poll(() => proposed.length).toBe(1);
  state.epoch = 2;
  state.renewal = 0;
  const second = service.renew(2, 1000);
  await expect.poll(() => proposed.length).toBe(2);
  ends[0]?.({ accepted: false, code: 'WRONG_EPOCH', reason: 'epoch 1 is closed' } as Applied);
  await first;
  expect(service.renew(2, 1000)).toBe(second);
  expect(proposed).toMatchObject([{ epoch: 1 }, { epoch: 2 }]);
});
