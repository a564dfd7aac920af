import { availableParallelism } from 'node:os';
import { expect, test } from 'vitest';
import { startOurs } from '../../bench/rigs/ours.ts';
import { measure, prepare } from '../../bench/sysbench.ts';
import { FULL } from '../../support/tier.ts';

const THREADS = Math.min(1000, 250 * availableParallelism());
const SECONDS = 40;

test.runIf(FULL)(
  'a master with hundreds of sessions that wait for a core stays master, and loses none of them',
  async () => {
    const rig = await startOurs();
    try {
      await prepare(rig.endpoint);
      const { master, epoch } = await rig.cluster.converged();
      // sysbench fails when it loses a connection.
      await measure(rig.endpoint, 'oltp_read_only', THREADS, SECONDS);
      expect(await rig.cluster.status()).toMatchObject({ master, epoch });
    } finally {
      await rig.down();
    }
  },
);
