// The faults of the recovery benchmark. Each lasts until its result is disposed.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { BUSY } from '../../../chaos/run/busy-readers.ts';
import { starve } from '../../../chaos/run/starver.ts';
import { kill, type NodeStatus } from '../../support/cluster.ts';
import { limitCpu } from '../../support/faults/cgroups.ts';
import { linesOf } from '../hosts/host.ts';
import { whenInterrupted } from '../interrupt.ts';
import { Client } from './client.ts';
import type { Sites } from './sites.ts';

const HANG_THREADS = fileURLToPath(new URL('hang-threads.c', import.meta.url));

const endedBy = (end: () => Promise<void>): AsyncDisposable => ({ [Symbol.asyncDispose]: end });

function signalAll(pids: readonly number[], signal: NodeJS.Signals): void {
  for (const pid of pids) kill(pid, signal);
}

/** The other hosts get no packet from it, not even a reset, and its processes take no processor time from theirs. */
export async function loseHost(sites: Sites, { id }: NodeStatus, roundTripMs: number): Promise<AsyncDisposable> {
  const pids = await sites.processesOf(id);
  await sites.network.shape({ roundTripMs, isCut: true }, sites.hostOf(id));
  signalAll(pids, 'SIGSTOP');
  return endedBy(async () => {
    await sites.network.shape({ roundTripMs }, sites.hostOf(id));
    signalAll(pids, 'SIGCONT');
  });
}

export async function hangMysqld(sites: Sites, { id, pids }: NodeStatus): Promise<AsyncDisposable> {
  const host = sites.hostOf(id);
  const program = join(host.dir, 'hang-threads');
  if (!existsSync(program)) host.run('cc', HANG_THREADS, '-o', program);
  const tracer = host.spawn([program, String(pids.mysqld)], { stdio: ['ignore', 'pipe', 'inherit'] });
  await linesOf(tracer, 'hang-threads')();
  return endedBy(async () => void tracer.kill('SIGKILL'));
}

/** The readers connect to mysqld itself, so that no proxy moves them to another node. */
export async function keepAtCpuLimit(sites: Sites, { id, mysql }: NodeStatus): Promise<AsyncDisposable> {
  await using making = new AsyncDisposableStack();
  making.defer(limitCpu(await sites.processesOf(id), BUSY.cores));
  const readers = Array.from({ length: BUSY.readers }, () => making.use(new Client(sites, mysql, BUSY.query, 0)));
  await Promise.all(readers.map((reader) => reader.untilAnswered(1)));
  const fault = making.move();
  whenInterrupted(() => fault.disposeAsync());
  return fault;
}

export async function overloadAll({ cluster }: Sites): Promise<AsyncDisposable> {
  const pids = await cluster.processes();
  return endedBy(starve((signal) => signalAll(pids, signal)));
}
