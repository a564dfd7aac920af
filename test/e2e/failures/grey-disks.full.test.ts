import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { TestCluster } from '../../support/cluster.ts';
import { GreyFaults } from '../../support/faults/grey.ts';
import { SmallDisk } from '../../support/faults/small-disk.ts';
import { StallingDisk } from '../../support/faults/stalling-disk.ts';
import { FULL } from '../../support/tier.ts';
import { promisedWithin } from '../../support/wait.ts';
import { Writers } from '../../support/workloads/writers.ts';

/** The bounds of docs/RECOVERY.md, "Grey failures". */
const DISK_FAILS_MS_MAX = 10_000;
const STATUS_SAYS_MS_MAX = 20_000;

/** Which node has which disk. */
const STALLING = 1;
const SMALL_DATA = 2;
const SMALL_STORE = 3;
const DATA_MIB = 768;
const STORE_MIB = 160;

const obstacle = FULL ? SmallDisk.obstacle : 'only in test:full';
/** Why no disk can be made to hang here. The tests with full disks have fewer requirements. */
const noStall = obstacle || StallingDisk.obstacle;

describe.skipIf(obstacle !== '')(`the disk of the master fails ${obstacle}`, () => {
  let cluster: TestCluster;
  let writers: Writers;
  let grey: GreyFaults;
  let stalling: StallingDisk | undefined;
  let stallingStore: StallingDisk | undefined;
  let data: SmallDisk | undefined;
  let store: SmallDisk | undefined;

  beforeAll(async () => {
    cluster = await TestCluster.start();
    await cluster.converged();
    await cluster.cli(['cluster', 'stop']);
    const stallingAt = (name: string): Promise<StallingDisk> => {
      const path = join(cluster.nodeDir(STALLING), name);
      return StallingDisk.mount(path, `${path}.real`);
    };
    if (noStall === '') {
      stalling = await stallingAt('mysql');
      stallingStore = await stallingAt('store');
    }
    data = SmallDisk.under(join(cluster.nodeDir(SMALL_DATA), 'mysql'), DATA_MIB);
    store = SmallDisk.under(join(cluster.nodeDir(SMALL_STORE), 'store'), STORE_MIB);
    await cluster.resume();
    const { nodes } = await cluster.converged();
    const ports = nodes.map((node) => node.rw);
    writers = await Writers.start(cluster, 3, ports, 'grey.acked', 10);
    grey = new GreyFaults(cluster, () => writers);
  });
  afterAll(async () => {
    await writers?.stop();
    for (const disk of [stalling, stallingStore]) disk?.heal();
    await cluster?.cli(['cluster', 'stop']).catch(() => {});
    for (const disk of [stalling, stallingStore]) await disk?.[Symbol.asyncDispose]();
    data?.[Symbol.dispose]();
    store?.[Symbol.dispose]();
    await cluster?.destroy();
  });

  async function expectDiskOutage(id: number): Promise<void> {
    const end = new RegExp(`writes resumed .*cause: (?=.*node ${id}\\b).*(no space left|disk)`, 'i');
    expect(await cluster.cli(['events', '--kind', 'writes'])).toMatch(end);
  }

  /** Waits until the node's status says why it does not serve. */
  const says = (id: number, reason: RegExp): Promise<unknown> =>
    promisedWithin(STATUS_SAYS_MS_MAX, `the status of node ${id} says ${reason}`, async () => {
      const node = await cluster.node(id);
      if (node.state !== 'master' && reason.test(node.reason)) return true;
      throw new Error(`${node.state}: ${node.reason}`);
    });

  test.skipIf(noStall !== '')(
    `another node takes over when the data directory hangs, although mysqld cannot be killed ${noStall}`,
    async () => {
      await grey.makeMaster(STALLING);
      await grey.failsOver('disk of the datadir hangs', DISK_FAILS_MS_MAX, {
        inflict: () => stalling?.stall(),
        meanwhile: () => says(STALLING, /no write to the data directory|hangs on its disk|still runs or holds/),
        heal: () => stalling?.heal(),
      });
    },
  );

  test.skipIf(noStall !== '')(
    `another node takes over when the store hangs, although its binlogsvr still answers ${noStall}`,
    async () => {
      await grey.makeMaster(STALLING);
      await grey.failsOver('disk of the store hangs', DISK_FAILS_MS_MAX, {
        inflict: () => stallingStore?.stall(),
        meanwhile: () =>
          says(STALLING, /no renewal accepted|without any progress|its lease is over|has not learned of its successor/),
        heal: () => stallingStore?.heal(),
      });
    },
  );

  test('another node takes over when the data directory is full', async () => {
    await grey.makeMaster(SMALL_DATA);
    await grey.failsOver('disk of the datadir is full', DISK_FAILS_MS_MAX, {
      inflict: () => data?.fill(),
      meanwhile: () => says(SMALL_DATA, /no space left|0 MiB free, 64 MiB needed for mysqld to start/i),
      heal: () => data?.free(),
    });
    await expectDiskOutage(SMALL_DATA);
  });

  test('when the store is full, binlogsvr stops taking part and is not restarted again and again', async () => {
    await grey.makeMaster(SMALL_STORE);
    const log = join(cluster.nodeDir(SMALL_STORE), 'log', 'supervisor.log');
    const starts = (): number => readFileSync(log, 'utf8').split('"process":"binlogsvr"').length;
    const before = starts();
    await grey.failsOver('disk of the store is full', DISK_FAILS_MS_MAX, {
      inflict: () => store?.fill(),
      meanwhile: () => says(SMALL_STORE, /its store is closed: .*free/),
      heal: () => store?.free(),
    });
    await expectDiskOutage(SMALL_STORE);
    // It died once and was started once: two lines.
    expect(starts() - before).toBeLessThanOrEqual(4);
  });

  test('no acknowledged commit is lost and all three nodes are equal', async () => {
    await grey.allEqual('grey');
  });
});
