import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { pollAfterRecoveries } from '../../../../cli/commands/node/node-restart.ts';
import type { Reply } from '../../../../observe/status/reply.ts';
import { fakeCluster } from '../../../support/fakes/fake-cluster.ts';
import { DOWN, master, nodes, up } from '../../../support/fakes/status-replies.ts';

const members = nodes.map((address) => ({ ...address, node: address.id, kind: 'voter' }) as never);
const third = up(3, {}, {}, { members, configVersion: 1 });
const RECOVERS = up(2, {}, { role: 'recovering', servingReads: false, reason: 'starts mysqld' });

beforeEach(() => void vi.spyOn(process.stderr, 'write').mockReturnValue(true));
afterEach(() => void vi.restoreAllMocks());

/** Returns the state in which node 2 was seen last. It is `before` for 20 s, and then a replica. */
async function waitFor(node: number, before: Reply, flags = {}, first = master()): Promise<string | undefined> {
  const cluster = fakeCluster((ms) => [first, ms < 20_000 ? before : up(2), third]);
  const { status } = await pollAfterRecoveries(cluster, node, 'restart', { timeout: 60, ...flags });
  return status.nodes[1]?.state;
}

it.each([1, 3])('node %i waits for a replica that votes while its mysqld recovers', async (node) => {
  expect(await waitFor(node, RECOVERS)).toBe('slave');
});

it('is refused if that takes longer than the timeout', async () => {
  await expect(waitFor(3, RECOVERS, { timeout: 5 })).rejects.toThrow('because node 2 is recovering: starts mysqld');
});

it('does not wait with --force, for itself, without a master, or for a node that is down', async () => {
  expect(await waitFor(3, RECOVERS, { force: true })).toBe('recovering');
  expect(await waitFor(2, RECOVERS)).toBe('recovering');
  expect(await waitFor(3, RECOVERS, {}, up(1))).toBe('recovering');
  expect(await waitFor(3, DOWN)).toBe('down');
});
