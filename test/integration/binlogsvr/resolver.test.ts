// Tests that binlogsvrs that have met can reconnect while DNS is down.

import { createHash } from 'node:crypto';
import { promises as dns, type LookupAddress } from 'node:dns';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, test, vi } from 'vitest';
import { type Logger, silentLogger } from '../../../base/ports.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { systemRandom } from '../../../base/system/system-random.ts';
import type { NodeAddress } from '../../../base/topology.ts';
import { type Binlogsvr, startBinlogsvr } from '../../../binlogsvr/binlogsvr.ts';
import { createBinlogsvrClient } from '../../../proto/binlogsvr-client.ts';
import { rpcNodes } from '../../support/rpc-nodes.ts';

const SECURITY = { clusterSecret: 'a secret', tls: null };

let dir: string;
let nodes: NodeAddress[];
const running = new Map<number, Binlogsvr>();
/** The nodes that have reached their peer by dialling it, and therefore know its IP address. */
const dialled = new Set<number>();

beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'phxsql-resolver-'));
  nodes = (await rpcNodes(2)).map((node) => ({ ...node, host: `db${node.id}.invalid` }));
});

afterEach(async () => {
  for (const svr of running.values()) await svr.close();
  running.clear();
  vi.restoreAllMocks();
  await rm(dir, { recursive: true, force: true });
});

async function start(node: number): Promise<void> {
  const info: Logger['info'] = (message, fields) => {
    if (message === 'peer connected' && fields?.['side'] === 'out') dialled.add(node);
  };
  const svr = await startBinlogsvr({
    cluster: 'named',
    self: nodes[node - 1] as NodeAddress,
    nodes,
    dataDir: join(dir, String(node)),
    listen: '127.0.0.1',
    security: SECURITY,
    lease: { leaseMs: 1000, renewMs: 200, takeoverMs: 1200 },
    clock: systemClock,
    random: systemRandom,
    log: { ...silentLogger, info },
    configChecksum: createHash('sha256').update('config').digest(),
    onFatal: (error) => {
      throw error;
    },
  });
  running.set(node, svr);
}

test('peers that have met find each other again without the resolver', async () => {
  const lookup = vi.spyOn(dns, 'lookup') as unknown as ReturnType<typeof vi.fn<() => Promise<LookupAddress[]>>>;
  lookup.mockResolvedValue([{ address: '127.0.0.1', family: 4 }]);
  await start(1);
  await start(2);
  await using client = createBinlogsvrClient(`127.0.0.1:${nodes[0]?.rpc}`, SECURITY);
  const reachesPeer = async (): Promise<boolean> =>
    (await client.status(5000)).peers.some(({ connected }) => connected);
  await vi.waitUntil(() => dialled.has(1), 20_000);

  lookup.mockRejectedValue(new Error('EAI_AGAIN'));
  await running.get(2)?.close();
  await vi.waitUntil(async () => !(await reachesPeer()), 20_000);
  await start(2); // The restarted node has not met node 1 and cannot resolve its name.
  await vi.waitUntil(reachesPeer, 20_000);
});
