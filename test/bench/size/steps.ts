// The measurements of `npm run bench:size`, in the order in which they run.

import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { readJournal } from '../../../observe/journal/journal-file.ts';
import { TestCluster } from '../../support/cluster.ts';
import { BUFFER_POOL, PATIENTLY, referenceServer, STEP_MS_MAX } from '../../support/reference/copies.ts';
import { range } from '../../support/reference/shape.ts';
import { median } from '../../support/workloads/writers.ts';
import { totalOf, watchCpu } from '../proc-usage.ts';
import { processesOf } from '../rigs/ours.ts';
import { check, ddl } from './check-steps.ts';
import { crash, stockCrash } from './crash-steps.ts';
import { type Subject, secondsOf } from './subject.ts';
import type { Figures } from './targets.ts';
import { whileWriting } from './writing.ts';

const IDLE = { settleMs: 30_000, measureMs: 30_000 } as const;

async function idle(subject: Subject): Promise<Figures> {
  await subject.pools('rw');
  await pause(IDLE.settleMs);
  const used = watchCpu(processesOf(await subject.healthy()));
  const seconds = await secondsOf(() => pause(IDLE.measureMs));
  const percent = Object.fromEntries(Object.entries(used()).map(([role, cpu]) => [role, (100 * cpu) / seconds]));
  console.log(
    `  ${Object.entries(percent)
      .map(([role, share]) => `${role} ${share.toFixed(1)} %`)
      .join(', ')}`,
  );
  return { idleMaster: totalOf(percent, /master$/), idleReplica: totalOf(percent, /replicas$/) / 2 };
}

async function commands(subject: Subject): Promise<Figures> {
  await subject.pools('rw');
  const times: number[] = [];
  for (const _ of range(5)) times.push(await subject.run('status'));
  return { status: median(times), doctor: await subject.run('doctor') };
}

async function killedSince(cluster: TestCluster, since: number): Promise<number> {
  const journals = await Promise.all([1, 2, 3].map((id) => readJournal(cluster.nodeDir(id), since, 100_000)));
  return journals.flat().filter(({ kind, facts }) => kind === 'mysqld' && /SIGKILL/.test(String(facts['how']))).length;
}

async function planned(subject: Subject): Promise<Figures> {
  const pools = await subject.pools('split');
  const began = Date.now();
  const pauses: number[] = [];
  const errors: string[] = [];
  /** Afterwards every connection is used, so that the next master has all of them too. */
  const underTraffic = async (work: () => Promise<unknown>): Promise<number> => {
    await pools.startTraffic();
    const written = await whileWriting(subject, 'split', work);
    const failed = Object.entries(await pools.useAll()).flatMap(([reason, count]) => range(count).map(() => reason));
    errors.push(...written.errors, ...failed);
    console.log(`  Writes paused for ${written.seconds} s.`, ...new Set([...written.errors, ...failed]));
    return written.seconds;
  };
  for (const _ of range(5)) pauses.push(await underTraffic(() => subject.run('switchover', '--yes')));
  await subject.run('config', 'set', 'innodb_read_io_threads=3');
  const mysqlds = async (): Promise<Set<number | null>> =>
    new Set((await subject.healthy()).nodes.map(({ pids }) => pids.mysqld));
  const before = await mysqlds();
  let apply = 0;
  await underTraffic(async () => {
    apply = await subject.run('config', 'apply', '--yes');
  });
  if (!before.isDisjointFrom(await mysqlds())) throw new Error('config apply has not restarted every mysqld.');
  const killed = await killedSince(subject.cluster, began);
  return {
    medianPause: median(pauses),
    longestPause: Math.max(...pauses),
    apply,
    killed,
    failedRequests: errors.length,
  };
}

async function aReplica(subject: Subject): Promise<string> {
  await subject.closePools();
  const { nodes, master } = await subject.healthy();
  return String(nodes.find(({ id }) => id !== master)?.id);
}

async function start(subject: Subject): Promise<Figures> {
  const replica = await aReplica(subject);
  await subject.run('node', 'stop', replica);
  const ours = await subject.run('node', 'start', replica);
  await subject.cluster.killAll();
  const startAll = await subject.run('cluster', 'start', '--detach');
  using home = mkdtempDisposableSync(join(tmpdir(), 'phx-stock-'));
  const stock = await referenceServer(subject.size, home.path);
  const stockStart = await secondsOf(() => stock.start([`--innodb-buffer-pool-size=${BUFFER_POOL}`]));
  await stock.kill();
  return { start: ours, startAll, stockStart };
}

async function reclone(subject: Subject): Promise<Figures> {
  return { reclone: await subject.run('node', 'restart', await aReplica(subject), '--new-data', ...PATIENTLY) };
}

async function verify(subject: Subject): Promise<Figures> {
  await subject.closePools();
  return { verify: await subject.run('verify') };
}

async function backup(subject: Subject): Promise<Figures> {
  await subject.closePools();
  using work = mkdtempDisposableSync(join(tmpdir(), 'phx-size-backup-'));
  const target = join(work.path, 'target');
  const seconds = await subject.run('backup', 'create', '--to', target);
  const into = ['--dir', join(work.path, 'restored'), '--port-offset', String(TestCluster.nextOffset())];
  const restore = await secondsOf(() => subject.cluster.cliAt(['restore', '--from', target, ...into], STEP_MS_MAX));
  return { backup: seconds, restore };
}

export const STEPS = {
  idle,
  commands,
  crash,
  'stock-crash': stockCrash,
  planned,
  start,
  reclone,
  verify,
  backup,
  check,
  ddl,
} as const;
