import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { TestCluster } from '../../support/cluster.ts';
import { writeUnlogged } from '../../support/faults/unlogged.ts';
import { FULL } from '../../support/tier.ts';
import { initStandby, StockSource, untilItHas } from '../standby/site.ts';

describe.runIf(FULL)('the background check in a standby that grows from one node', () => {
  const home = mkdtempSync(join(tmpdir(), 'phx-e2e-check-'));
  let source: StockSource;
  let standby: TestCluster;

  beforeAll(async () => {
    source = await StockSource.make(home);
    await source.start();
    await source.populate();
    await source.allowFollowing();
    standby = await initStandby(join(home, 'standby'), source.url, source.passwordFile);
    await standby.resume();
    await written(1);
  });
  afterAll(async () => {
    await source?.server.kill();
    await standby?.destroy();
    rmSync(home, { recursive: true, force: true });
  });

  const written = async (n: number): Promise<void> => {
    await source.server.query(`INSERT INTO shop.orders VALUES (1, ${n})`);
    await untilItHas(standby, await source.executed());
  };

  test('one node has nothing to compare, and a witness does not change that', async () => {
    await standby.untilCheck('the reason', ({ off }) => off === 'only one node has data');
    await standby.cli(['member', 'add', '--kind', 'witness']);
    // A witness joins as a learner, which the check may count until it reads the members again.
    await standby.untilCheck('the same reason', ({ off }) => off === 'only one node has data');
    expect(await standby.cli(['status'])).toContain('The check does not run, because only one node has data.');
  });

  test('a voter and a learner are compared with the master, which follows its source', async () => {
    for (const kind of ['voter', 'learner']) await standby.cli(['member', 'add', '--kind', kind], 300_000);
    await written(2);
    const { lastPass } = await standby.untilCheck(
      'a pass over all nodes',
      ({ lastPass }) => lastPass?.rows === 2 && lastPass.leftOut.length === 0,
    );
    expect(lastPass).toMatchObject({ tables: 1, differences: 0, skipped: [] });
  });

  test('the master and the voter are repaired from the learner, which cannot be elected', async () => {
    await standby.keepDifferences(/^shop\.orders$/);
    await writeUnlogged(standby, 4, 'INSERT INTO shop.orders VALUES (7, 7)');
    await standby.untilCheck('the alarm', ({ differing }) => differing.join() === '4');
    expect(await standby.refused('repair', '--from', '2')).toContain('Node 2 is a witness');
    // The command runs on the witness's host, which has neither of the nodes that it re-clones.
    const config = join(standby.nodeDir(2), 'node.toml');
    const answer = await standby.cliAt(['repair', '--from', '4', '--json', '--config', config], 400_000);
    expect(JSON.parse(answer).repaired).toEqual([1, 3]);
    await standby.untilCheck('the end of the alarm', ({ differences }) => differences.length === 0);
    await written(3);
    await standby.untilCheck('a pass', ({ lastPass }) => lastPass?.rows === 4 && lastPass.differences === 0);
    for (const node of [1, 3, 4])
      expect(await standby.adminQuery(node, 'SELECT n FROM shop.orders WHERE w = 7')).toHaveLength(1);
  });
});
