// Tests whom the socket between two binlogsvrs admits, and what the others are told.

import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect as connectTls } from 'node:tls';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest';
import { nodeId } from '../../../base/brands.ts';
import { silentLogger } from '../../../base/ports.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { systemRandom } from '../../../base/system/system-random.ts';
import type { NodeAddress, Security } from '../../../base/topology.ts';
import { startBinlogsvr } from '../../../binlogsvr/binlogsvr.ts';
import { dialPeer, PLAIN_MARK } from '../../../binlogsvr/core/peers/peer-dial.ts';
import type { PeerHello } from '../../../binlogsvr/core/peers/peer-transport.ts';
import { type Authority, createAuthority, issue, loadAuthority, type Request } from '../../../config/pki/authority.ts';
import { adminRequest, nodeRequest } from '../../../config/pki/certificates.ts';
import { bearerOf } from '../../../proto/rpc-channel.ts';
import { inHistory, RELEASE, SECOND_RELEASE, unpackBuild } from '../../support/older-build.ts';
import { rpcNodes } from '../../support/rpc-nodes.ts';
import { EXTRA } from '../../support/tier.ts';

const CLUSTER = 'sockets';
const NO_TLS = { clusterSecret: 'a secret', tls: null };

let dir: string;
let authority: Authority;
let nodes: NodeAddress[];
const running = new Map();

beforeAll(async () => {
  dir = await mkdtemp(join(tmpdir(), 'phxsql-sockets-'));
  const made = await createAuthority(CLUSTER, Date.now());
  authority = await loadAuthority(made, dir);
  await writeFile(join(dir, 'ca.pem'), made.certificate);
});
beforeEach(async () => {
  nodes = await rpcNodes(2);
});
afterEach(async () => {
  for (const svr of running.values()) await svr.close();
  running.clear();
});
afterAll(() => rm(dir, { recursive: true, force: true }));

async function certified(request: Request, issuer = authority) {
  const cert = join(await mkdtemp(join(dir, 'tls-')), 'own.pem');
  await writeFile(cert, await issue(issuer, request, Date.now()), { mode: 0o600 });
  const ca = join(dir, 'ca.pem');
  return { ...NO_TLS, tls: { cluster: CLUSTER, ca, cert, key: cert, mysql: null, mysqlCa: ca } };
}
const asNode = (node: number, issuer = authority) => certified(nodeRequest(CLUSTER, node, '127.0.0.1'), issuer);

async function start(node: number, security: Security, { build = startBinlogsvr, dataDir = '' } = {}): Promise<string> {
  const used = dataDir || (await mkdtemp(join(dir, 'node-')));
  const svr = await build({
    cluster: CLUSTER,
    self: nodes[node - 1]!,
    nodes,
    dataDir: used,
    security,
    lease: { leaseMs: 1000, renewMs: 200, takeoverMs: 1200 },
    clock: systemClock,
    random: systemRandom,
    log: silentLogger,
    configChecksum: Buffer.alloc(32),
    onFatal: (error) => {
      throw error;
    },
  });
  running.set(node, svr);
  return used;
}

async function buildOf(commit: string): Promise<typeof startBinlogsvr> {
  const folder = await mkdtemp(join(dir, 'release-'));
  unpackBuild(commit, folder);
  return (await import(join(folder, 'binlogsvr/binlogsvr.ts'))).startBinlogsvr;
}

const reasonAt = (node: number): string => running.get(node).replicatedLog.peers()[0].reason;

async function expectConnections(): Promise<void> {
  const { replicatedLog } = running.get(1);
  await expect.poll(() => replicatedLog.quorum && replicatedLog.mayVote).toBe(true);
  await replicatedLog.lead(20_000);
  expect(await replicatedLog.propose({ kind: 'noop' }, 'data', 20_000)).toHaveProperty('instance');
}

test('Every field of a hello and of a refusal arrives as it was sent.', async () => {
  for (const node of [1, 2]) await start(node, NO_TLS);
  await expectConnections();
  const [first, second] = [1, 2].map((node) => running.get(node).replicatedLog);
  const address = { host: '127.0.0.1', rpc: nodes[0]!.rpc, ports: { rw: 1, ro: 2, dump: 3, mysql: 4, http: 5 } };
  const stores = [{ node: nodeId(1), storeId: 'a' }];
  const hello: Required<PeerHello> = {
    ...first.hello(),
    lives: [{ incarnation: 4, firstSeq: 5 }],
    durableSeq: 6,
    chosenUpTo: 7,
    empty: true,
    founders: stores,
    founded: true,
    members: stores,
    leaseAge: { epoch: 1, renewal: 2, incarnation: 3, ageMs: 4 },
    runs: {
      build: '1',
      mysql: '2',
      unreadable: true,
      damaged: true,
      unlogged: true,
      replays: { id: 1, position: 2 },
    },
    joins: address,
    address,
    lineages: [{ id: 'h', since: 1, marks: [{ instance: 1, digest: 2 }], index: 3 }],
    extent: { transactions: 8, lastCommitAt: 9 },
    hasMoved: true,
  };
  const refusal = { seen: { seq: 11, incarnation: 12 }, removed: true, twin: true };
  vi.spyOn(first, 'hello').mockReturnValue(hello);
  vi.spyOn(second, 'refusalOf').mockReturnValue(refusal);
  const admit = vi.spyOn(second, 'admit').mockReturnValue('no');
  const onRefused = vi.spyOn(first, 'onRefused').mockReturnValue(undefined);
  // A new mark of the history makes a node say hello again.
  first.history.applied({ ...first.state, history: { ...first.state.history } });
  await expect.poll(() => onRefused.mock.calls.at(-1)?.[1]).toEqual(refusal);
  expect(admit.mock.calls.at(-1)?.[0]).toEqual(hello);
});

describe.each([
  ['with TLS', asNode],
  ['without TLS', async () => NO_TLS],
])('%s', (_, securityOf) => {
  test('Two nodes of this build connect.', async () => {
    for (const node of [1, 2]) await start(node, await securityOf(node));
    await expectConnections();
  });

  test.skipIf(!inHistory(SECOND_RELEASE))(
    'Version 0.1.0, which knows only gRPC, is told that it is too old, and is admitted once it is upgraded.',
    async () => {
      const build = await buildOf(SECOND_RELEASE);
      await start(1, await securityOf(1));
      const dataDir = await start(2, await securityOf(2), { build });
      for (const node of [1, 2]) await expect.poll(() => reasonAt(node)).toMatch(/node 2 .* too old .* 0\.5\.0 first/);
      expect(running.get(1).replicatedLog.quorum).toBe(false);
      await running.get(2).close();
      await start(2, await securityOf(2), { dataDir });
      await expectConnections();
    },
  );

  test.runIf(inHistory(RELEASE))(
    'Version 0.5.0 is told of a wrong secret, and connects with the right one.',
    EXTRA,
    async () => {
      const build = await buildOf(RELEASE);
      await start(1, await securityOf(1));
      const dataDir = await start(2, { ...(await securityOf(2)), clusterSecret: 'another' }, { build });
      await expect.poll(() => reasonAt(2)).toContain('secret');
      await running.get(2).close();
      await start(2, await securityOf(2), { build, dataDir });
      await expectConnections();
    },
  );
});

test('A plain socket needs the secret, and the certificate of a node of this cluster.', async () => {
  await start(1, await asNode(1));
  const dial = async (security: Security, node = 1): Promise<void> => {
    const link = await dialPeer(nodes[0]!, nodeId(node), security, new AbortController().signal);
    link.call.on('error', () => {});
    link.destroy();
  };
  const otherAuthority = await loadAuthority(await createAuthority(CLUSTER, Date.now()), 'other');
  await dial(await asNode(2));
  await expect(dial({ ...(await asNode(2)), clusterSecret: 'another' })).rejects.toThrow(/secret/);
  await expect(dial(await certified(adminRequest(CLUSTER)))).rejects.toThrow(/only nodes may ask/);
  await expect(dial(await asNode(2, otherAuthority))).rejects.toThrow();
  await expect(dial(NO_TLS)).rejects.toThrow();
  await expect(dial(await asNode(2), 3)).rejects.toThrow(/that of node 1, not of node 3/);
});

test('A dialler with the secret but without a certificate gets no answer.', async () => {
  await start(1, await asNode(1));
  const tcp = connect(nodes[0]!.rpc, '127.0.0.1').on('error', () => {});
  await new Promise((written) => tcp.write(Uint8Array.of(PLAIN_MARK), written));
  const socket = connectTls({ socket: tcp, rejectUnauthorized: false }).on('error', () => {});
  const heard: Buffer[] = [];
  const closed = new Promise((resolve) => socket.on('data', (chunk: Buffer) => heard.push(chunk)).on('close', resolve));
  await once(socket, 'secureConnect');
  const token = Buffer.from(bearerOf(NO_TLS));
  socket.write(Buffer.concat([Uint8Array.of(token.length), token]));
  await closed;
  expect(heard).toEqual([]);
});
