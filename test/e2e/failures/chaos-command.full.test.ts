import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { Summary } from '../../../chaos/report/summary.ts';
import { TestCluster } from '../../support/cluster.ts';
import { FULL } from '../../support/tier.ts';

const RUN_MS_MAX = 600_000;

test.runIf(FULL)(
  'phxsql chaos logs in with TLS, kills servers of a cluster that allows it, and --check repeats its verdict',
  async () => {
    const cluster = await TestCluster.start({ config: '[chaos]\nallow = true\n' });
    onTestFinished(() => cluster.destroy());
    const mysqlds = async () => (await cluster.healthy()).nodes.map(({ pids }) => pids.mysqld);
    const before = await mysqlds();
    await cluster.sql((await cluster.master()).rw, 'ALTER USER CURRENT_USER() REQUIRE SSL');
    const out = join(cluster.dir, 'chaos');
    const command = ['chaos', '--minutes', '1', '--seed', '1', '--faults', 'kill-mysqld', '--out', out, '--json'];
    const { ok, injected } = JSON.parse(await cluster.cli(command, RUN_MS_MAX)) as Summary;
    expect(ok).toBe(true);
    expect(await mysqlds()).not.toEqual(before);
    expect(readFileSync(join(out, 'report.html'), 'utf8')).toContain('kill-mysqld');
    const again = await cluster.cliAt(['chaos', '--check', join(out, 'history.jsonl'), '--json']);
    expect(JSON.parse(again)).toMatchObject({ ok, injected });
  },
);
