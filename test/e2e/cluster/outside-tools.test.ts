// Tests a cluster with programs that `npm ci` does not install.

import { execFileSync } from 'node:child_process';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { runToEnd, TestCluster } from '../../support/cluster.ts';
import { count, hasProgram } from '../../support/tier.ts';

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.start({ longLease: true });
});
afterAll(() => cluster?.destroy());

test.runIf(hasProgram('sysbench'))(
  'sysbench through the node of a replica ends without an error and with equal data everywhere',
  async () => {
    const status = await cluster.converged();
    const replica = status.nodes.find((node) => node.id !== status.master)!;
    await cluster.sql(
      replica.rw,
      "CREATE DATABASE sbtest; CREATE USER sb@'%' IDENTIFIED BY 'sb'; GRANT ALL ON sbtest.* TO sb@'%'",
    );
    const common = [
      ...['oltp_read_write', `--mysql-host=${replica.rw.host}`, `--mysql-port=${replica.rw.port}`],
      ...[
        '--mysql-user=sb',
        '--mysql-password=sb',

        '--tables=2',
        '--table-size=2000',
        '--threads=16',
      ],
      `--time=${count(60, 10)}`,
    ];
    await runToEnd('sysbench', [...common, 'prepare'], 120_000);
    const output = await runToEnd('sysbench', [...common, 'run'], 240_000);
    expect(output).toMatch(/ignored errors:\s+\d+/);
    expect(output).toMatch(/reconnects:\s+0 /);
    expect(output).not.toMatch(/FATAL|error [0-9]{4}/);
    await cluster.converged();
    const sums = await cluster.checksums('sbtest');
    expect(new Set(sums).size).toBe(1);
    expect((await cluster.status()).epoch).toBe(status.epoch);
  },
);

test.runIf(hasProgram('promtool'))('promtool accepts the metrics of each node', async () => {
  for (const { http } of (await cluster.status()).nodes) {
    const metrics = await (await fetch(`http://${http.host}:${http.port}/metrics`)).text();
    execFileSync('promtool', ['check', 'metrics'], { input: metrics });
  }
});
