// Measures how long all connections need to return after a crash, in the cluster and on a stock server.

import { mkdtempDisposableSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePort } from '../../support/mysqld.ts';
import { BUFFER_POOL, referenceServer } from '../../support/reference/copies.ts';
import { Pools } from '../../support/reference/pools.ts';
import { countOf, type Size } from '../../support/reference/shape.ts';
import { watchCpu } from '../proc-usage.ts';
import { processesOf } from '../rigs/ours.ts';
import type { RigProcess } from '../rigs/rig.ts';
import { type Subject, secondsOf } from './subject.ts';
import type { Figures } from './targets.ts';
import { whileWriting } from './writing.ts';

/** Lets all connections return at once, and prints their errors and who has used the processors. */
async function secondsToReturn(pools: Pools, size: Size, servers: readonly RigProcess[]): Promise<number> {
  const used = watchCpu([...servers, { role: 'clients', pid: process.pid }]);
  const seconds = await secondsOf(async () => console.log(' ', await pools.useAll(countOf(size, 'connections'))));
  const shares = Object.entries(used()).map(([role, cpu]) => `${role} ${cpu.toFixed(1)}`);
  console.log(`  Processor seconds: ${shares.join(', ')}`);
  return seconds;
}

export async function crash(subject: Subject): Promise<Figures> {
  const pools = await subject.pools('rw');
  const before = await subject.healthy();
  // The mysqld that replaces the killed one is not counted.
  const survivors = processesOf(before)
    .filter(({ role }) => role !== 'mysqld master')
    .map(({ role, pid }) => ({ role: role.replace(/ .*/, ''), pid }));
  let poolsBack = 0;
  const { seconds } = await whileWriting(subject, 'rw', async () => {
    await subject.cluster.killMysqld(before.master as number);
    poolsBack = await secondsToReturn(pools, subject.size, survivors);
  });
  return { crashPause: seconds, poolsBack, masterChanges: (await subject.healthy()).epoch - before.epoch };
}

/** The clients begin when the server answers again, so that they do not slow its recovery down. */
export async function stockCrash(subject: Subject): Promise<Figures> {
  await subject.closePools();
  const { size } = subject;
  using home = mkdtempDisposableSync(join(tmpdir(), 'phx-stock-'));
  const stock = await referenceServer(size, home.path);
  const port = await freePort();
  const settings = [
    '--skip-networking=OFF',
    '--bind-address=127.0.0.1',
    `--port=${port}`,
    `--innodb-buffer-pool-size=${BUFFER_POOL}`,
    '--max-connections=10000',
  ];
  try {
    await stock.start(settings);
    await using pools = new Pools({ size, ports: [{ host: '127.0.0.1', port }] });
    await pools.useAll();
    await stock.kill();
    const stockRecovery = await secondsOf(() => stock.start(settings));
    const pid = Number(readFileSync(`${stock.socket}.pid`, 'utf8'));
    return { stockRecovery, stockPoolsBack: await secondsToReturn(pools, size, [{ role: 'mysqld', pid }]) };
  } finally {
    await stock.kill();
  }
}
