// The faults that last until writes have resumed, and the load under which they happen.

import { Prng } from '../../../base/prng.ts';
import type { SimNetwork } from '../machine/network.ts';
import { NO_FATE, type SimProcess } from '../machine/process.ts';
import type { MysqldNode } from '../mysqld/node.ts';
import type { SimNode } from '../node.ts';
import type { SitesPlan } from './sites-plan.ts';

const FOR_EVER_MS = 3_600_000;
const MiB = 1024 * 1024;
/** A container at its CPU limit is stopped for most of each period. */
export const CPU_LIMIT = { periodMs: 100, stoppedMs: 80 } as const;

type Victim = Readonly<{ node: SimNode; mysqld: MysqldNode; others: readonly SimNode[]; network: SimNetwork }>;
/** Begins a fault, and returns the function that ends it. */
type LastingFault = (victim: Victim) => () => void;

function freeze(...processes: readonly (SimProcess | undefined)[]): () => void {
  for (const process of processes) process?.freeze(FOR_EVER_MS);
  return () => {
    for (const process of processes) process?.resume();
  };
}

function cutOff({ node, others, network }: Victim, ...ways: readonly ('in' | 'out')[]): () => void {
  for (const { id } of others) {
    if (ways.includes('in')) network.block(id, node.id);
    if (ways.includes('out')) network.block(node.id, id);
  }
  return () => network.heal();
}

/** Only a reboot ends the writes that hang. */
function hangDisks({ node, mysqld }: Victim, ...disks: readonly ('data' | 'log')[]): () => void {
  if (disks.includes('data')) mysqld.stallDisk(FOR_EVER_MS);
  if (disks.includes('log')) {
    const binlogsvr = node.processes.get('binlogsvr') as SimProcess;
    binlogsvr.fate = (_, port) => (port === 'io' ? { ...NO_FATE, extraMs: FOR_EVER_MS } : NO_FATE);
  }
  return () => {
    node.cutPower(true);
    Object.assign(mysqld.disk, { stalledUntil: 0 });
    node.power();
  };
}

export const LASTING_FAULTS = {
  'host is lost': (victim) => {
    const reconnect = cutOff(victim, 'in', 'out');
    victim.node.cutPower(true);
    return () => {
      reconnect();
      victim.node.power();
    };
  },
  'host is cut off': (victim) => cutOff(victim, 'in', 'out'),
  'host receives nothing': (victim) => cutOff(victim, 'in'),
  'host is frozen': ({ node }) => freeze(...node.processes.values()),
  'mysqld hangs': ({ mysqld }) => freeze(mysqld.mysqld?.process),
  'agent hangs': ({ node }) => freeze(node.processes.get('agent')),
  'binlogsvr hangs': ({ node }) => freeze(node.processes.get('binlogsvr')),
  'data disk hangs': (victim) => hangDisks(victim, 'data'),
  'log disk hangs': (victim) => hangDisks(victim, 'log'),
  'disks hang': (victim) => hangDisks(victim, 'data', 'log'),
} as const satisfies Readonly<Record<string, LastingFault>>;
type FaultName = keyof typeof LASTING_FAULTS;

export type LastingPlan = Readonly<{
  /** If this is null, the large transaction is the only disturbance. */
  fault: FaultName | null;
  of: 'the master' | 'a replica';
  /** The nodes that run at their CPU limit, before the fault and during it. */
  busy: 'no node' | 'the replicas' | 'all nodes';
  /** The size of a transaction that is on its way when the fault begins, or 0. */
  largeBytes: number;
}>;

/** Every seed with the production lease has a plan, and a third of the others. It uses its own random stream. */
export function drawLasting(seed: number, { lease, links }: SitesPlan): LastingPlan | null {
  const random = new Prng(seed ^ 0x6c_61_73_74);
  if (lease === null && !random.chance(1, 3)) return null;
  const isLarge = random.chance(1, Number.isFinite(links.bytesPerMs) ? 3 : 10);
  return {
    fault: isLarge && random.chance(1, 2) ? null : random.pick(Object.keys(LASTING_FAULTS) as FaultName[]),
    of: random.chance(1, 8) ? 'a replica' : 'the master',
    busy: random.pick(['no node', 'no node', 'no node', 'the replicas', 'all nodes'] as const),
    largeBytes: isLarge ? random.pick([2, 5, 10]) * MiB : 0,
  };
}

/** Holds the node at its CPU limit, and returns the function that lifts the limit. */
export function limitCpu(node: SimNode): () => void {
  const { kernel } = node.machine;
  const period = (): void => {
    for (const process of node.processes.values()) process.waitForProcessor(CPU_LIMIT.stoppedMs);
    cancel = kernel.at(CPU_LIMIT.periodMs, period);
  };
  let cancel = kernel.at(kernel.random.below(CPU_LIMIT.periodMs), period);
  return () => cancel();
}
