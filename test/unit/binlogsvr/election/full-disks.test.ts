import { beforeEach, expect, test } from 'vitest';
import { nodeId } from '../../../../base/brands.ts';
import { silentLogger } from '../../../../base/ports.ts';
import { initialState } from '../../../../binlogsvr/core/state/state-machine.ts';
import type { ReplicatedState } from '../../../../binlogsvr/core/state/state-types.ts';
import { FullDisks } from '../../../../binlogsvr/election/full-disks.ts';
import { replicaReport } from '../../../support/fakes/agent-report.ts';
import { HandClock } from '../../../support/fakes/hand-clock.ts';

const MEMBERS = [1, 2, 3].map((node) => ({ node: nodeId(node), storeId: `store-${node}` }));

let connected: readonly number[];
let disks: FullDisks;

beforeEach(() => {
  const state: ReplicatedState = { ...initialState(), members: MEMBERS };
  disks = new FullDisks({
    self: 1,
    state: () => state,
    peers: () => connected,
    successors: () => connected,
    switchover: async () => ({ accepted: false, reason: 'not now' }),
    clock: new HandClock(),
    log: silentLogger,
  });
});

function blockingWith(...peers: readonly number[]): readonly number[] {
  connected = peers;
  disks.reported(replicaReport({ role: 'master', room: 'tight' }));
  return disks.blocking;
}

test('full replicas stop writes until one has room, whether or not they are connected', () => {
  for (const node of [2, 3]) disks.heard(node, 'full');
  expect([blockingWith(2, 3), blockingWith(3), blockingWith(), blockingWith(2, 3)]).toEqual(Array(4).fill([2, 3]));
  disks.heard(3, 'short');
  expect(blockingWith(3)).toEqual([]);
});

test('one full replica stops writes only while the other one is away', () => {
  disks.heard(2, 'full');
  expect([blockingWith(2, 3), blockingWith(3), blockingWith(2), blockingWith(2, 3)]).toEqual([[], [], [2], []]);
});

test('replicas that were only short of space stop no writes when they are away', () => {
  for (const node of [2, 3]) disks.heard(node, 'tight');
  expect(blockingWith()).toEqual([]);
});

test('a master with a full disk tries its successors in their order, and leaves out a full one', async () => {
  const [clock, asked] = [new HandClock(), [] as number[]];
  const members = [1, 2, 3, 4, 5].map((node) => ({ node: nodeId(node), storeId: `store-${node}` }));
  const master = new FullDisks({
    self: 1,
    state: () => ({ ...initialState(), members }),
    peers: () => [2, 3, 4, 5],
    successors: () => [5, 3, 2],
    switchover: async (to) => ({ accepted: asked.push(to) < 0, reason: 'not now' }),
    clock,
    log: silentLogger,
  });
  master.heard(2, 'full');
  for (let report = 0; report < 6; report += 1) {
    master.reported(replicaReport({ role: 'master', room: 'full', refusesWrites: true }));
    await clock.pass(60_000);
  }
  expect(asked).toEqual([5, 3, 5]);
});
