import { createHash } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { delay } from '../../../base/async.ts';
import { instanceId, nodeId } from '../../../base/brands.ts';
import { PhxError } from '../../../base/errors.ts';
import { silentLogger } from '../../../base/ports.ts';
import { Prng } from '../../../base/prng.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { systemRandom } from '../../../base/system/system-random.ts';
import type { NodeAddress } from '../../../base/topology.ts';
import { type Binlogsvr, startBinlogsvr } from '../../../binlogsvr/binlogsvr.ts';
import { LeaseService } from '../../../binlogsvr/core/lease/lease-service.ts';
import { LogHold } from '../../../binlogsvr/core/log/log-hold.ts';
import { COMMAND_LIMITS, takeSnapshots } from '../../../compare/snapshot.ts';
import { VerifyHolds } from '../../../node/main/verify-holds.ts';
import { HOLD_COMMITS_MS } from '../../../observe/check/run-check.ts';
import { createBinlogsvrClient } from '../../../proto/binlogsvr-client.ts';
import { AppendGate } from '../../../sync/append-gate.ts';
import { appendStoreOf } from '../../../sync/append-store.ts';
import { rpcNodes } from '../../support/rpc-nodes.ts';
import { count } from '../../support/tier.ts';

/**
 * Three logs over real gRPC and files, with the holds a node has, and in the place of each MySQL the number of the
 * newest transaction it has executed: on the master once its append was answered, on a replica once it came out of the
 * log, both a little later.
 */
const SECURITY = { clusterSecret: 'a secret', tls: null };
const UUID = '3e11fa47-71ca-11e1-9e33-c80aa9429562';
const SNAPSHOTS = count(100, 10);

type Node = Readonly<{ svr: Binlogsvr; gate: AppendGate; log: LogHold; mysql: { executed: number; seen: number[] } }>;

let dir: string;
let addresses: NodeAddress[];
const nodes: Node[] = [];
let stop: AbortController;
const prng = new Prng(7);

beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'phxsql-holds-'));
  addresses = await rpcNodes(3);
  stop = new AbortController();
});

afterEach(async () => {
  stop.abort();
  for (const { svr } of nodes.splice(0)) await svr.close();
  await rm(dir, { recursive: true, force: true });
});

async function start(self: NodeAddress): Promise<void> {
  let holds: VerifyHolds | null = null;
  const unused = (): never => {
    throw new PhxError('UNAVAILABLE', 'not here');
  };
  const svr = await startBinlogsvr({
    cluster: 'holds',
    self,
    nodes: addresses,
    dataDir: join(dir, String(self.id)),
    security: SECURITY,
    lease: { leaseMs: 60_000, renewMs: 10_000, takeoverMs: 66_100 },
    clock: systemClock,
    random: systemRandom,
    log: silentLogger,
    configChecksum: createHash('sha256').update('config').digest(),
    tools: {
      events: unused,
      logs: unused,
      logLevel: unused,
      forceQuorum: unused,
      noteVerify: unused,
      hold: (request) => (holds as VerifyHolds).hold(request),
      endHold: (id) => (holds as VerifyHolds).end(id),
    },
    onFatal: (error) => {
      throw error;
    },
  });
  const { replicatedLog } = svr;
  const log = new LogHold({
    source: replicatedLog,
    clock: systemClock,
    onChange: (heard) => replicatedLog.events.onChange(heard),
  });
  const gate = new AppendGate(appendStoreOf(replicatedLog), systemClock);
  holds = new VerifyHolds(log, gate);
  nodes.push({ svr, gate, log, mysql: { executed: 0, seen: [] } });
}

async function elect(): Promise<void> {
  const { replicatedLog } = (nodes[0] as Node).svr;
  await expect.poll(() => replicatedLog.mayVote && replicatedLog.quorum).toBe(true);
  const lease = new LeaseService(replicatedLog, nodeId(1), systemClock);
  expect(await lease.baseline('', 10_000)).toMatchObject({ accepted: true });
  expect(await lease.campaign('', 0, 10_000)).toMatchObject({ accepted: true });
}

/** As sync and mysqld of a master under load. */
async function write({ svr, gate, mysql }: Node): Promise<void> {
  for (let n = 1; !stop.signal.aborted; n += 1) {
    const { epoch, appendSeq } = svr.replicatedLog.state;
    const events = Buffer.alloc(64, n % 251);
    const part = { kind: 'part', gtid: `${UUID}:${n}`, first: true, last: true, crc: crc32(events), events } as const;
    const { accepted } = await gate.append(epoch, appendSeq, [part]);
    if (!accepted) return;
    await delay(systemClock, prng.below(3));
    mysql.executed = n;
  }
}

/** As the dump server and mysqld of a replica. */
async function follow({ log, mysql }: Node): Promise<void> {
  let next = 1;
  while (!stop.signal.aborted) {
    for (const { instance, value } of await log.readLog(instanceId(next), 65_536)) {
      next = instance + 1;
      if (value.kind !== 'append') continue;
      await delay(systemClock, prng.below(4));
      mysql.executed = value.follows + 1;
    }
    await log.waitApplied(instanceId(next - 1), stop.signal).catch(() => {});
  }
}

const held = (i: number) => {
  const { mysql } = nodes[i] as Node;
  const executed = (): string => (mysql.executed === 0 ? '' : `${UUID}:1-${mysql.executed}`);
  return {
    client: createBinlogsvrClient(`127.0.0.1:${addresses[i]?.rpc}`, SECURITY, addresses[i]?.id),
    reader: {
      node: i + 1,
      executed: async () => executed(),
      snapshot: async () => {
        mysql.seen.push(mysql.executed);
        return executed();
      },
    },
  };
};

test('all nodes take their snapshots at the same log position while clients write', {
  timeout: 120_000,
}, async () => {
  for (const address of addresses) await start(address);
  await elect();
  const work = [write(nodes[0] as Node), follow(nodes[1] as Node), follow(nodes[2] as Node)];
  const [master, ...replicas] = [held(0), held(1), held(2)];
  let taken = 0;
  for (let i = 0; taken < SNAPSHOTS && i < 10 * SNAPSHOTS; i += 1) {
    for (const { mysql } of nodes) mysql.seen.length = 0;
    try {
      const { gtids, missed } = await takeSnapshots(master!, replicas, {
        ...COMMAND_LIMITS,
        epoch: 1,
        clock: systemClock,
      });
      if (missed.size > 0) continue;
      const seen = nodes.map(({ mysql }) => mysql.seen);
      expect(seen).toEqual(nodes.map(() => [gtids.count()]));
      taken += 1;
    } catch (error) {
      // A machine that is busy may not come to rest in time; what does not come about is no snapshot.
      if (!(error instanceof PhxError && error.code === 'BUSY')) throw error;
    }
  }
  expect(taken).toBe(SNAPSHOTS);
  const before = nodes.map(({ mysql }) => mysql.executed);
  await expect.poll(() => nodes.every(({ mysql }, i) => mysql.executed > before[i]! + 5)).toBe(true);
  stop.abort();
  await Promise.all(work);
  for (const { client } of [master!, ...replicas]) await client[Symbol.asyncDispose]();
});

test('the master resumes commits by itself if the caller hangs, and that snapshot does not count', {
  timeout: 60_000,
}, async () => {
  for (const address of addresses) await start(address);
  await elect();
  const { gate, svr, mysql } = nodes[0] as Node;
  const master = held(0);
  let writing: Promise<void> = Promise.resolve();
  const snapshot = async (): Promise<string> => {
    writing = write({ gate, svr, mysql } as Node);
    await expect.poll(() => mysql.executed).toBeGreaterThan(3);
    return '';
  };
  const limits = { masterMs: HOLD_COMMITS_MS, replicaMs: 2_000, epoch: 1, clock: systemClock };
  await expect(takeSnapshots({ ...master, reader: { ...master.reader, snapshot } }, [], limits)).rejects.toMatchObject({
    code: 'BUSY',
    message: expect.stringContaining('the hold ended before the snapshot was taken'),
  });
  stop.abort();
  await writing;
  await master.client[Symbol.asyncDispose]();
});

test("the end of an epoch releases a replica's hold at once, so that the replica can be elected", {
  timeout: 60_000,
}, async () => {
  for (const address of addresses) await start(address);
  await elect();
  const replica = held(1);
  const { replicatedLog } = (nodes[0] as Node).svr;
  await expect.poll(() => (nodes[1] as Node).log.state.epoch).toBe(1);
  const { epoch, appliedIndex, appendSeq } = replicatedLog.state;
  const { id } = await replica.client.hold({ what: 'dump', epoch, index: appliedIndex, appendSeq, ms: 15_000 }, 10_000);
  await new LeaseService(replicatedLog, nodeId(1), systemClock).fence(1, true, 10_000);
  await expect.poll(() => (nodes[1] as Node).log.state.open).toBe(false);
  const behind = await (nodes[1] as Node).log.readLog(instanceId(appliedIndex + 1), 1000);
  expect(behind.map(({ value }) => value.kind)).toContain('fence');
  expect(await replica.client.endHold({ id }, 10_000)).toEqual({ held: false });
  await replica.client[Symbol.asyncDispose]();
});
