// Swaps two distant clusters under the load of a ledger, also while masters die and the link is cut.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { TestCluster } from '../../support/cluster.ts';
import { DISTANT_HOST, DistantLink } from '../../support/faults/distant-link.ts';
import { HAPROXY, Haproxy } from '../../support/haproxy.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { Bank } from '../../support/workloads/bank.ts';
import { longestGap, median } from '../../support/workloads/writers.ts';
import { json } from '../backup/commands.ts';
import { initStandby, statusOf } from './site.ts';
import { argumentsFor, secretOf, untilItFollows, urlOf } from './two-sites.ts';

const ROUND_TRIP_MS = 80;
const MEDIAN_PAUSE_MS_MAX = 5_000;

describe.runIf(FULL && HAPROXY !== null)('two sites that are 80 ms apart', () => {
  const link = new DistantLink(ROUND_TRIP_MS);
  let home = '';
  let near: TestCluster;
  let primary: TestCluster;
  let standby: TestCluster;
  let balancer: Haproxy;
  let bank: Bank;
  let clones = new Set<string>();

  const forward = async (site: TestCluster): Promise<void> =>
    link.forward((await site.healthy()).nodes.flatMap(({ rw, dump }) => [rw.port, dump.port]));
  const clonesSoFar = async (): Promise<Set<string>> => {
    const sql = 'SELECT BEGIN_TIME FROM performance_schema.clone_status';
    const rows = await Promise.all(
      [primary, standby].flatMap((site) => [1, 2, 3].map((id) => site.adminQuery(id, sql))),
    );
    return new Set(rows.flat().map((row) => JSON.stringify(row)));
  };

  async function haveSwapped(): Promise<void> {
    [primary, standby] = [standby, primary];
    await untilItFollows(standby, primary);
    await bank.serves(performance.now(), 'any', 60_000);
    await Promise.all([primary.healthy(), standby.healthy()]);
    expect(await bank.check((await primary.master()).id, bank.book.acked(), primary)).toEqual([]);
  }

  beforeAll(async () => {
    home = mkdtempSync(join(tmpdir(), 'phx-e2e-swaps-'));
    near = await TestCluster.start({ config: `[backup]\ntarget = "${home}/target"\nschedule = "weekly"\n` });
    primary = near;
    await forward(near);
    await eventually('the first backup', async () => (await statusOf(near)).backup?.lastBackupAt);
    standby = await initStandby(join(home, 'far'), await urlOf(near, DISTANT_HOST), secretOf(near));
    await standby.resume();
    for (let added = 0; added < 2; added += 1) await standby.cli(['member', 'add']);
    await forward(standby);
    const port = 3306 + TestCluster.nextOffset();
    balancer = Haproxy.forSites([(await near.status()).nodes, (await standby.status()).nodes], port);
    const at = { host: '127.0.0.1', port };
    await eventually('the balancer leads only to the first site', async () => {
      for (let node = 0; node < 6; node += 1)
        expect(await near.sql(at, 'SELECT @@read_only AS ro')).toEqual([{ ro: 0 }]);
      return true;
    });
    bank = await Bank.open(near, 4, 1, at);
    clones = await clonesSoFar();
  });

  afterAll(async () => {
    link.heal();
    await bank?.stop();
    await balancer?.[Symbol.asyncDispose]();
    await primary?.destroy();
    await standby?.destroy();
    link[Symbol.dispose]();
    if (process.env['PHXSQL_TEST_KEEP'] !== '1') rmSync(home, { recursive: true, force: true });
  });

  test('ten swaps lose no transfer, and pause the writes briefly', async () => {
    const pauses: number[] = [];
    for (let swap = 0; swap < 10; swap += 1) {
      const from = bank.ackTimes.length;
      await primary.cli(['swap', ...(await argumentsFor(standby, DISTANT_HOST))]);
      await haveSwapped();
      pauses.push(Math.round(longestGap(bank.ackTimes.slice(Math.max(0, from - 1)))));
    }
    console.log(`The writes paused for ${pauses.join(', ')} ms.`);
    expect(median(pauses)).toBeLessThanOrEqual(MEDIAN_PAUSE_MS_MAX);
  });

  const sitesOf = async (site: TestCluster, id: number) => (await site.viewAt((await site.node(id)).rpc)).sites;
  const STEPS: Readonly<Record<string, () => Promise<unknown>>> = {
    'the demotion is requested': async () =>
      (await sitesOf(primary, 1))?.nextSource || (await statusOf(primary)).standby,
    'the cluster is demoted': async () => (await statusOf(primary)).standby,
    'the other site is promoted': async () => (await statusOf(standby)).standby === undefined,
  };
  const killMaster = async (site: TestCluster): Promise<void> => {
    const { master, lease } = await statusOf(site);
    await site.killMysqld(master ?? lease.holder ?? (await site.master()).id);
  };
  const FAULTS: Readonly<Record<string, () => Promise<unknown>>> = {
    'its master dies': () => killMaster(primary),
    "the other site's master dies": () => killMaster(standby),
    'the link is cut': async () => link.cut(),
  };

  test.each(Object.keys(STEPS).flatMap((step) => Object.keys(FAULTS).map((fault) => [step, fault] as const)))(
    'when %s, %s',
    async (step, fault) => {
      const args = ['swap', ...(await argumentsFor(standby, DISTANT_HOST)), '--timeout', '12'];
      const first = primary.exit([...args, '--dir', primary.dir], true);
      await eventually(step, STEPS[step] as () => Promise<unknown>, { everyMs: 20 });
      await FAULTS[fault]?.();
      const { code, text } = await first;
      console.log(`The first run ended with ${code}: ${text}`);
      link.heal();
      await eventually('the repeated command', () => primary.cli(args), { everyMs: 1000 });
      await haveSwapped();
    },
  );

  test('no node was copied again, and the archive of the first site has the writes of both', async () => {
    await bank.stop();
    await untilItFollows(standby, primary);
    await Promise.all([primary.converged(), standby.converged()]);
    expect((await clonesSoFar()).difference(clones)).toEqual(new Set());
    expect(new Set([...(await primary.checksums('bank')), ...(await standby.checksums('bank'))]).size).toBe(1);
    await near.cli(['backup', 'archive']);
    const [dir, offset] = [join(home, 'restored'), TestCluster.nextOffset()];
    await json('restore', '--from', join(home, 'target'), '--dir', dir, '--port-offset', String(offset));
    await using restored = TestCluster.at(dir, offset);
    await restored.resume();
    expect(await bank.check((await restored.master()).id, bank.book.acked(), restored)).toEqual([]);
  });
});
