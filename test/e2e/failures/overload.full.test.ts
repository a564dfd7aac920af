import { spawn } from 'node:child_process';
import { availableParallelism } from 'node:os';
import { setTimeout as pause } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { startOurs } from '../../bench/rigs/ours.ts';
import { measure, prepare } from '../../bench/sysbench.ts';
import { TestCluster } from '../../support/cluster.ts';
import { FULL } from '../../support/tier.ts';
import { longestGap, Writers } from '../../support/workloads/writers.ts';

const THREADS = Math.min(1000, 250 * availableParallelism());
const SECONDS = 40;
const LOAD_PER_CORE = 50;
const STARVED_SECONDS = Number(process.env['PHXSQL_STARVED_SECONDS'] ?? 300);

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

/** Each burner has its own session, because Linux shares the processors among sessions first. It ends by itself too. */
function burnProcessors(seconds: number): Disposable {
  const burners = Array.from({ length: LOAD_PER_CORE * availableParallelism() }, () =>
    spawn('bash', ['-c', `while ((SECONDS < ${seconds})); do :; done`], { detached: true, stdio: 'ignore' }),
  );
  return {
    [Symbol.dispose]() {
      for (const burner of burners) burner.kill('SIGKILL');
    },
  };
}

test.runIf(FULL)(
  'At a load of 50 per core, only the mysqld of a deposed master is killed, and the commands tell the truth.',
  { timeout: 900_000 },
  async ({ annotate }) => {
    await using cluster = await TestCluster.start();
    const before = await cluster.converged();
    const ports = before.nodes.map(({ rw }) => rw);
    const writers = await Writers.start(cluster, 3, ports, 'starved.acked', 10);
    const acksSince = (at: number): number => writers.ackTimes.filter((each) => each >= at).length;
    const rate = async (): Promise<number> => {
      const began = Date.now();
      await pause(5000);
      return acksSince(began) / 5;
    };
    try {
      const usual = await rate();
      const began = Date.now();
      {
        using _ = burnProcessors(STARVED_SECONDS + 120);
        const ended = pause(STARVED_SECONDS * 1000);
        await pause(5000);
        const status = await cluster.cli(['status', '--timeout', '30']).catch((error) => `${error.stdout}`);
        await annotate(status);
        expect(status).not.toMatch(/Bring back|no node is reachable/);
        expect(await cluster.cli(['config', 'list', '--timeout', '60'])).toContain('node 1');
        await ended;
      }
      const starved = { acks: acksSince(began), gap: longestGap(writers.ackTimes.filter((at) => at >= began)) };
      await pause(10_000);
      const after = await cluster.status();
      const again = await rate();
      await annotate(
        `${usual} commits a second before and ${again} 10 s after; ${starved.acks} meanwhile, at most ${starved.gap} ms apart`,
      );
      const events = await cluster.cli(['events']);
      expect(starved.acks).toBeGreaterThan(0);
      expect(after.master, events).not.toBeNull();
      // A deposed master's mysqld is killed if commits were waiting on it.
      const kept = ({ id }: { id: number }): boolean => !events.includes(`removed node ${id} as master`);
      const pids = ({ nodes }: typeof before) => nodes.filter(kept).map(({ pids }) => pids.mysqld);
      expect(pids(after), events).toEqual(pids(before));
    } finally {
      await writers.stop();
    }
    const { master } = await cluster.converged();
    expect(await writers.check(master as number)).toEqual({ lost: [], invented: [] });
  },
);
