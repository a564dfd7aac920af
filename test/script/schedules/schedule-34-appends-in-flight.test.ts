import { expect, test } from 'vitest';
import { epochOf, nodeId } from '../../../base/brands.ts';
import type { LogValue } from '../../../binlogsvr/core/state/values.ts';
import type { StreamItem } from '../../../mysql/binlog/transaction-stream.ts';
import { appendStoreOf } from '../../../sync/append-store.ts';
import { appendOf, UUID, type World } from '../../unit/binlogsvr/log-world.ts';
import { fate, mastered, propose, takeOver, without } from '../steps.ts';

const FILE = { kind: 'file', name: 'binlog.000001', formatDescription: Buffer.alloc(8), tellsXa: true } as const;
const items = (...gnos: number[]) => gnos.flatMap((gno) => appendOf(epochOf(1), 0, gno).items as StreamItem[]);
const logAt = (world: World, node: number): string => world.at(node).state.gtidSet.toString().replace(`${UUID}:`, '');

/** Node 1 is master, and its sync has appended the start of a binlog file. The next append follows append 1. */
async function attached() {
  const world = await mastered();
  const store = appendStoreOf(world.at(1));
  const { appendSeq } = await world.done(store.awaitOlderAppends(1));
  await world.done(store.append(1, appendSeq, [FILE]));
  await world.until('all know', () => world.allApplied(world.at(1).state.appliedIndex));
  return { world, store };
}

/*
 * (a) An append is lost, and the one behind it survives.
 *
 *      node 1 (master)                  node 2                  node 3
 *      A = T1 ──x  (lost)
 *      B = T2 ─────────────────────────────────────────────────► accepts B
 *      dies before its own write
 *                                       takes over, finds B, and fills A's slot with a no-op
 *                                       B is chosen, and refused: it follows an append that the log lacks
 */
async function lostAppend() {
  const { world, store } = await attached();
  world.stallDisk(1);
  const lost = world.network.hold({ from: 1, kind: 'accept' });
  store.append(1, 1, items(1)).catch(() => {});
  await world.run(10);
  lost.drop();
  store.append(1, 2, items(2)).catch(() => {});
  await world.run(10);
  world.kill(1);
  await takeOver(world, 2, 1);
  return logAt(world, 2);
}

test('the append behind a lost one is refused', async () => {
  expect(await lostAppend()).toBe('');
});

test('without append-follows-by-count the log gets T2 without T1', async () => {
  without('append-follows-by-count');
  expect(await lostAppend()).toBe('2');
});

/*
 * (b) The master's binlogsvr restarts, and an append of its former process is found later.
 *
 *      node 1 (master)                  node 2                  node 3
 *      A = T1 T2, B = T3 ──────────────────────────────────────► accepts both
 *      restarts before its own write
 *      leads again ◄──────────────────► promises               (cut off)
 *      A' = T1, which follows append 1 as A did; it is chosen
 *      dies
 *                                       takes over ◄──────────► reports B, which follows append 2
 */
async function appendOfAFormerProcess() {
  const { world, store } = await attached();
  world.stallDisk(1);
  world.network.cut(1, 2);
  store.append(1, 1, items(1, 2)).catch(() => {});
  store.append(1, 2, items(3)).catch(() => {});
  await world.run(10);
  world.kill(1);
  world.network.heal();
  for (const other of [1, 2]) world.network.cut(other, 3);
  await world.boot(1);
  await world.until('1 knows its epoch', () => world.at(1).state.epoch === 1);
  const restarted = appendStoreOf(world.at(1));
  const { appendSeq } = await world.done(restarted.awaitOlderAppends(1));
  expect(await fate(world, restarted.append(1, appendSeq, items(1)))).toBe('accepted');
  world.kill(1);
  world.network.heal();
  await takeOver(world, 2, 1);
  return logAt(world, 2);
}

test('an append of a former process cannot land behind an append of the new one', async () => {
  expect(await appendOfAFormerProcess()).toBe('1');
});

test('without inherited-slots-are-filled the log gets T3 without T2', async () => {
  without('inherited-slots-are-filled');
  expect(await appendOfAFormerProcess()).toBe('1:3');
});

/*
 * (c) A value that ends the epoch lands between four appends in flight. The first `before` of them precede it.
 */
async function endBetweenAppends(before: number, end: (world: World) => LogValue) {
  const { world, store } = await attached();
  const append = (gno: number) => store.append(1, gno, items(gno));
  const inFlight = [
    ...[1, 2, 3, 4].slice(0, before).map(append),
    propose(world, 1, end(world)),
    ...[1, 2, 3, 4].slice(before).map(append),
  ];
  const fates = [];
  for (const each of inFlight) fates.push(await fate(world, each));
  return {
    end: fates.splice(before, 1)[0],
    accepted: fates.filter((each) => each === 'accepted').length,
    log: logAt(world, 1),
  };
}

const fence = (): LogValue => ({ kind: 'fence', epoch: epochOf(1), basedOnRenewal: 0, by: nodeId(1), release: true });
const transfer = (world: World): LogValue => ({
  kind: 'transfer',
  epoch: epochOf(1),
  to: nodeId(2),
  executedUpTo: world.at(1).state.appliedIndex,
});

test('a fence or a switchover refuses all appends behind it', async () => {
  expect(await endBetweenAppends(2, fence)).toEqual({ end: 'accepted', accepted: 2, log: '1-2' });
  expect(await endBetweenAppends(0, transfer)).toEqual({ end: 'accepted', accepted: 0, log: '' });
});

test('without append-needs-epoch those appends are accepted', async () => {
  without('append-needs-epoch');
  expect(await endBetweenAppends(2, fence)).toMatchObject({ log: '1-4' });
  expect(await endBetweenAppends(0, transfer)).toMatchObject({ log: '1-4' });
});

test('a switchover behind appends in flight is refused, because the successor has not executed them', async () => {
  expect(await endBetweenAppends(2, transfer)).toEqual({ end: 'NOT_EXECUTED', accepted: 4, log: '1-4' });
});

test('a new stream waits for the outcome of every append in flight', async () => {
  const { world, store } = await attached();
  const slow = world.network.hold({ from: 1, kind: 'accept' });
  for (const gno of [1, 2, 3]) void store.append(1, gno, items(gno));
  const settled = store.awaitOlderAppends(1);
  await world.run(100);
  slow.release();
  expect((await world.done(settled)).appendSeq).toBe(4);
});
