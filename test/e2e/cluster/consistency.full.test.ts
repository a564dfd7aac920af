import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Connection, RowDataPacket } from 'mysql2/promise';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { Verdict } from '../../../chaos/checkers/verdict.ts';
import { HistoryWriter } from '../../../chaos/history/write.ts';
import type { Consistency } from '../../../chaos/target/target.ts';
import { VisibilityWorkload } from '../../../chaos/workloads/visibility.ts';
import { DATABASE } from '../../../chaos/workloads/workload.ts';
import { MachineTarget } from '../../chaos/machine-target.ts';
import { kill } from '../../support/cluster.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { Writers } from '../../support/workloads/writers.ts';
import { violations } from '../../unit/chaos/checkers/build.ts';
import { judgeFile } from '../../unit/chaos/judge-file.ts';

const OPERATIONS = 3000;

describe.runIf(FULL)('[split] consistency in a cluster with two workers on each node', () => {
  async function start(consistency: Consistency): Promise<MachineTarget> {
    const config = `[split]\nreads = "replicas"\nconsistency = "${consistency}"\n[proxy]\nworkers = 2\n`;
    const target = await MachineTarget.start(3, config);
    onTestFinished(() => target[Symbol.asyncDispose](), 60_000);
    const { cluster } = target;
    const tables = new VisibilityWorkload().tables.join(';');
    await cluster.sql((await cluster.master()).rw, `CREATE DATABASE ${DATABASE}; USE ${DATABASE}; ${tables}`);
    await cluster.converged();
    return target;
  }

  /** Runs the chaos workload and judges it. `midway` is done while it runs. */
  async function verdictOf(target: MachineTarget, midway = async () => {}): Promise<Verdict> {
    const dir = mkdtempSync(join(tmpdir(), 'phx-visibility-'));
    onTestFinished(() => rmSync(dir, { recursive: true }));
    const file = join(dir, 'history.jsonl');
    let [answered, process, stopped] = [0, 0, false];
    const writer = new HistoryWriter(file, { seed: 1, target: target.name, startedAt: '' }, ({ type }) => {
      if (type === 'ok') answered += 1;
    });
    const stage = { target, writer, seed: 1, paceMs: 1, lastReadMs: 0 };
    const clients = new VisibilityWorkload().clients({
      ...stage,
      nextProcess: () => process++,
      stopped: () => stopped,
    });
    try {
      await eventually('the first half of the operations', () => answered >= OPERATIONS / 2);
      await midway();
      const goal = answered + OPERATIONS / 2;
      await eventually('the second half of the operations', () => answered >= goal);
    } finally {
      stopped = true;
      await Promise.all(clients);
      await writer.close();
    }
    return (await judgeFile(file))[0]!;
  }

  it('global holds across a switchover and the death of workers', async () => {
    const target = await start('global');
    const { cluster } = target;
    const verdict = await verdictOf(target, async () => {
      await cluster.cli(['switchover']);
      for (const { pids } of (await cluster.status()).nodes) kill(pids.proxy[0] ?? null);
    });
    expect(verdict).toMatchObject({ valid: true, anomalies: [] });
    await readsAtReplicasUnderLoad(target);
  });

  it('the checker finds stale reads when the cluster runs with consistency = "session"', async () => {
    expect(violations(await verdictOf(await start('session')))).toContain('stale-read');
  });

  /** Under load replicas are fed in batches. Readers that wait must end the batching, and be served by replicas. */
  async function readsAtReplicasUnderLoad({ cluster }: MachineTarget): Promise<void> {
    await cluster.healthy();
    const { split } = await cluster.master();
    const load = await Writers.start(cluster, 16, [(await cluster.master()).rw], `${DATABASE}.load_rows`);
    const pool: Connection[] = await Promise.all([0, 1, 2, 3].map(() => cluster.connect(split!, DATABASE)));
    try {
      let [n, inARow] = [0, 0];
      const deadline = Date.now() + 60_000;
      while (inARow < 50 && Date.now() < deadline) {
        n += 1;
        await pool[n % 4]!.query('REPLACE INTO visibility VALUES (99, ?)', [n]);
        const read = '/*phxsql:slave*/ SELECT n, @@GLOBAL.super_read_only AS replica FROM visibility WHERE k = 99';
        const [[row]] = await pool[(n + 1) % 4]!.query<RowDataPacket[]>(read);
        expect(row?.['n']).toBe(n);
        inARow = row?.['replica'] === 1 ? inARow + 1 : 0;
      }
      expect(inARow).toBe(50);
    } finally {
      for (const connection of pool) connection.destroy();
      await load.stop();
    }
  }
});
