import { createHash } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { epochOf, instanceId, nodeId } from '../../../base/brands.ts';
import { silentLogger } from '../../../base/ports.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { systemRandom } from '../../../base/system/system-random.ts';
import type { NodeAddress } from '../../../base/topology.ts';
import { type Binlogsvr, startBinlogsvr } from '../../../binlogsvr/binlogsvr.ts';
import { LeaseService } from '../../../binlogsvr/core/lease/lease-service.ts';
import type { AppendValue } from '../../../binlogsvr/core/state/values.ts';
import { statePath } from '../../../binlogsvr/core/store/directory.ts';
import { rpcNodes } from '../../support/rpc-nodes.ts';
import { BALLOT_BYTE, damageEntry } from '../../unit/binlogsvr/core/store/log-store-support.ts';

/**
 * Tests the repair of a value on three nodes with real gRPC and files. A bit of the value flips on node 2, while the
 * other nodes have forgotten which values are chosen.
 */
const UUID = '3e11fa47-71ca-11e1-9e33-c80aa9429562';
const BAD = 20;

let dir: string;
let nodes: NodeAddress[];
const running = new Map<number, Binlogsvr>();
const repairs: { node: number; by: unknown }[] = [];

beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'phxsql-bad-'));
  nodes = await rpcNodes(3);
  repairs.length = 0;
});

afterEach(async () => {
  for (const node of [...running.keys()]) await stop(node);
  await rm(dir, { recursive: true, force: true });
});

const storeOf = (node: number): string => join(dir, String(node), 'store');
const at = (node: number): Binlogsvr => running.get(node) as Binlogsvr;
const applied = (node: number): number => at(node).replicatedLog.state.appliedIndex;

async function start(node: number): Promise<void> {
  const svr = await startBinlogsvr({
    cluster: 'bad',
    self: nodes[node - 1] as NodeAddress,
    nodes,
    dataDir: join(dir, String(node)),
    security: { clusterSecret: 'a secret', tls: null },
    lease: { leaseMs: 3000, renewMs: 500, takeoverMs: 3400 },
    clock: systemClock,
    random: systemRandom,
    log: {
      ...silentLogger,
      event: (_kind, _message, fields) => {
        if (fields?.repairedBy !== undefined) repairs.push({ node, by: fields.repairedBy });
      },
    },
    configChecksum: createHash('sha256').update('config').digest(),
    onFatal: (error) => {
      throw error;
    },
  });
  running.set(node, svr);
}

async function stop(node: number): Promise<void> {
  await running.get(node)?.close();
  running.delete(node);
}

/** Starts the nodes and has them all apply more instances than are sealed together. */
async function filled(): Promise<number> {
  for (const node of [1, 2, 3]) await start(node);
  await expect.poll(() => at(1).replicatedLog.mayVote && at(1).replicatedLog.quorum).toBe(true);
  const lease = new LeaseService(at(1).replicatedLog, nodeId(1), systemClock);
  expect(await lease.baseline('', 10_000)).toMatchObject({ accepted: true });
  expect(await lease.campaign('', 0, 10_000)).toMatchObject({ accepted: true });
  const { epoch, appendSeq } = at(1).replicatedLog.state;
  const appends = Array.from({ length: 100 }, (_, i) => {
    const events = Buffer.alloc(1000, i);
    const gtid = `${UUID}:${i + 1}`;
    const part = { kind: 'part', gtid, first: true, last: true, crc: crc32(events), events } as const;
    const value: AppendValue = { kind: 'append', epoch: epochOf(epoch), follows: appendSeq + i, items: [part] };
    return at(1).replicatedLog.propose(value, 'data', 30_000);
  });
  await Promise.all(appends);
  await expect.poll(() => [2, 3].every((node) => applied(node) === applied(1))).toBe(true);
  return applied(1);
}

test.each([
  ['a byte of it', -1, 'ballot'],
  ['its ballot', BALLOT_BYTE, 'majority'],
] as const)('a chosen value is repaired from the nodes that accepted it when %s is damaged', async (_, byte, by) => {
  const upTo = await filled();
  const before = await at(2).replicatedLog.readLog(instanceId(BAD), 1);
  for (const node of [1, 2, 3]) await stop(node);
  await start(2); // Starting seals the log.
  await stop(2);
  await damageEntry(storeOf(2), instanceId(BAD), byte);
  // A power cut loses the applied state of a node that has not written a checkpoint.
  for (const node of [1, 3]) await rm(statePath(storeOf(node)), { recursive: true });
  await start(2);
  await expect(at(2).replicatedLog.readLog(instanceId(BAD), 1)).rejects.toMatchObject({ code: 'STORE_CORRUPT' });
  expect(at(2).status().badValues).toContain(`log entry ${BAD} is bad`);
  for (const node of [1, 3]) await start(node);
  await expect.poll(() => [1, 3].every((node) => applied(node) >= upTo)).toBe(true);
  expect(repairs).toEqual([{ node: 2, by }]);
  expect(at(2).status().badValues).toBe('');
  for (const node of [1, 2, 3]) expect(await at(node).replicatedLog.readLog(instanceId(BAD), 1)).toEqual(before);
});
