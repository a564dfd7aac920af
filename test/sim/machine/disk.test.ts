import { expect, it, onTestFinished } from 'vitest';
import { type Ballot, instanceId, nodeId } from '../../../base/brands.ts';
import { switchOff } from '../../../base/rules.ts';
import type { AcceptorRecord } from '../../../binlogsvr/core/paxos/types.ts';
import { Tally } from '../tally.ts';
import { SimDisk } from './disk.ts';
import { Kernel } from './kernel.ts';
import { Machine, SimProcess } from './process.ts';

const SEEDS = 60;
const ballot = 257 as Ballot;
const promised: AcceptorRecord = { kind: 'promised', ballot };
const accepted = (n: number): AcceptorRecord => ({
  kind: 'accepted',
  entry: { instance: instanceId(n), ballot, value: Buffer.from(`value ${n}`) },
});

/**
 * A process syncs one record and dies while it writes three more. Then the power fails. If another process opens the
 * store before the power cut, `found` is the number of records that it finds.
 */
async function cutAfterCrash(seed: number, opensBetween: boolean) {
  const kernel = new Kernel(seed);
  const disk = new SimDisk(
    kernel,
    nodeId(1),
    { syncMs: [5, 5], slowChance: 0, slowMsMax: 0, failChance: 0 },
    new Tally(),
  );
  const machine = new Machine(kernel, 'node 1');
  const open = async () => {
    const process = new SimProcess(kernel, 'binlogsvr', machine);
    const opening = disk.open(process);
    await kernel.runUntil(kernel.now + 50);
    return { process, ...(await opening) };
  };
  const first = await open();
  const writing = first.store.write([promised]);
  await kernel.runUntil(kernel.now + 10);
  await writing;
  void first.store.write([accepted(1), accepted(2), accepted(3)]);
  await kernel.runUntil(kernel.now + 2);
  first.process.kill();
  let found = 0;
  if (opensBetween) {
    const next = await open();
    found = next.report.durableSeq;
    next.process.kill();
  }
  disk.powerCut();
  return { found, left: (await open()).report.durableSeq };
}

const seeds = Array.from({ length: SEEDS }, (_, i) => i + 1);

it('a power cut may lose unsynced writes, but never synced ones', async () => {
  const seen = new Set<number>();
  for (const seed of seeds) seen.add((await cutAfterCrash(seed, false)).left);
  expect([...seen].sort()).toEqual([1, 2, 3, 4]);
});

it('the records that the next process finds survive a power cut', async () => {
  for (const seed of seeds) {
    const { found, left } = await cutAfterCrash(seed, true);
    expect(left).toBe(found);
  }
});

it('without found-is-on-disk they do not survive', async () => {
  onTestFinished(switchOff('found-is-on-disk'));
  let lost = 0;
  for (const seed of seeds) {
    const { found, left } = await cutAfterCrash(seed, true);
    if (left < found) lost += 1;
  }
  expect(lost).toBeGreaterThan(0);
});
