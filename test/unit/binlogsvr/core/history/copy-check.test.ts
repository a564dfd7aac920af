import { expect, test } from 'vitest';
import { nodeId } from '../../../../../base/brands.ts';
import { CopyCheck, type LookAt, sightingOf } from '../../../../../binlogsvr/core/history/copy-check.ts';
import type { HistoryView } from '../../../../../proto/binlogsvr-types.ts';
import { MemoryDisk } from '../../../../support/fakes/memory-store.ts';
import { addressOf, helloOf, lineageTo, reopen, stateOf, storeOf } from './scene.ts';

const STATE = stateOf(lineageTo(5));

/** The log has all nodes on the host "old". Node 1 has these hosts in its configuration. */
async function configured(hosts: readonly string[], lookAt?: LookAt, disk = new MemoryDisk()): Promise<CopyCheck> {
  const addresses = new Map(hosts.map((host, i) => [nodeId(i + 1), addressOf(i + 1, host)]));
  return CopyCheck.load({ self: nodeId(1), store: await reopen(disk), addresses, lookAt });
}

test('a node that knows that it is a copy is no original', () => {
  const sighting = (trouble: string) => sightingOf({ baseline: true, history: { trouble } as HistoryView });
  expect(['copy', 'data', 'minority', ''].map(sighting)).toEqual(['copy', 'node', 'node', 'node']);
});

test.each([
  [['new', 'old', 'old'], true],
  [['new', 'new', 'old'], true],
  [['old', 'new', 'new'], false],
  [['old', 'old', 'old'], false],
  [[], false],
])('while nodes run at all addresses, only one that has moved itself is a copy (%j)', async (hosts, hasMoved) => {
  const check = await configured(hosts, async () => 'node');
  expect([check.hasMoved(STATE), (await check.look(STATE)) !== '']).toEqual([hasMoved, hasMoved]);
});

test("the original of any moved node is evidence, also if it is not the first member's", async () => {
  const lookAt: LookAt = async (node, { host }) => (node === 3 || host === 'new' ? 'node' : 'nobody');
  expect(await (await configured(['new', 'new', 'new'], lookAt)).look(STATE)).toContain('node 3 runs at old:17003');
});

test('a node finds its original before it answers at its own new address', async () => {
  const lookAt: LookAt = async (_, { host }) => (host === 'old' ? 'node' : 'nobody');
  expect(await (await configured(['new'], lookAt)).look(STATE)).toContain('node 1 runs at old:17001');
});

test('there is no evidence in a log without addresses, or without a way to look', async () => {
  const bare = { ...STATE, members: [storeOf(1)] };
  expect(await (await configured(['new'], async () => 'node')).look(bare)).toBe('');
  expect(await (await configured(['new'])).look(STATE)).toBe('');
});

test('a peer is compared with the configuration only if both name an address', async () => {
  const check = await configured(['new', 'new']);
  const at = (node: number, host: string) => helloOf(node, { address: addressOf(node, host) });
  const peers = [at(2, 'new'), at(2, 'old'), at(3, 'new'), helloOf(2)];
  expect(peers.map((peer) => check.isAsConfigured(peer))).toEqual([true, false, null, null]);
});

test('a finding is stored under the key that earlier releases use, and holds until the process ends', async () => {
  const disk = new MemoryDisk();
  const check = await configured([], undefined, disk);
  await check.found('the original runs');
  expect(disk.meta.get('copy')).toBe('the original runs');
  await check.withdraw();
  expect([check.reason, (await configured([], undefined, disk)).reason]).toEqual(['the original runs', '']);
});
