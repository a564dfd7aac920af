import { createHash } from 'node:crypto';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { Logger } from '../../../base/ports.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { systemRandom } from '../../../base/system/system-random.ts';
import type { NodeAddress, Security, TlsFiles } from '../../../base/topology.ts';
import { type Binlogsvr, startBinlogsvr } from '../../../binlogsvr/binlogsvr.ts';
import { type Authority, createAuthority, issue, loadAuthority, type Request } from '../../../config/pki/authority.ts';
import { adminRequest, mysqlRequest, nodeRequest } from '../../../config/pki/certificates.ts';
import type { ClusterStatus } from '../../../observe/status/status.ts';
import { StatusCollector } from '../../../observe/status/status-collector.ts';
import { verdictOf } from '../../../observe/status/verdict.ts';
import { createBinlogsvrClient } from '../../../proto/binlogsvr-client.ts';
import type { MemberChange } from '../../../proto/binlogsvr-types.ts';
import { rpcNodes } from '../../support/rpc-nodes.ts';
import { eventually } from '../../support/wait.ts';
import { withTimeout } from '../../support/workloads/writers.ts';

/** Every door of a binlogsvr's port, tried without its key. */
const CLUSTER = 'doors';
const SECRET = 'a secret of the cluster';
const DAY_MS = 86_400_000;

let dir: string;
let nodes: NodeAddress[];
let ours: Authority;
let caFile: string;
const running = new Map<number, Binlogsvr>();
let warnings: string[] = [];

beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'phxsql-doors-'));
  nodes = await rpcNodes(3);
  warnings = [];
  const made = await createAuthority(CLUSTER, Date.now());
  ours = await loadAuthority(made, dir);
  caFile = join(dir, 'ca.pem');
  await writeFile(caFile, made.certificate);
});

afterEach(async () => {
  for (const svr of running.values()) await svr.close();
  running.clear();
  await rm(dir, { recursive: true, force: true });
});

const CHANGE: MemberChange = { change: 'setElection', node: 2, election: 'never' };

let files = 0;
/** A key and certificate by `authority`, as a file of [tls]. */
async function pem(request: Request, authority = ours, issuedMs = Date.now()): Promise<string> {
  files += 1;
  const file = join(dir, `${files}.pem`);
  await writeFile(file, await issue(authority, request, issuedMs), { mode: 0o600 });
  return file;
}
const tlsOf = (cert: string, ca = caFile): TlsFiles => ({
  cluster: CLUSTER,
  ca,
  cert,
  key: cert,
  mysql: null,
  mysqlCa: ca,
});
const by = async (request: Request, authority = ours, issuedMs = Date.now()): Promise<Security> => ({
  clusterSecret: SECRET,
  tls: tlsOf(await pem(request, authority, issuedMs)),
});
const asNode = (node: number): Promise<Security> => by(nodeRequest(CLUSTER, node, '127.0.0.1'));
const asAdmin = (): Promise<Security> => by(adminRequest(CLUSTER));

const log: Logger = {
  debug() {},
  info() {},
  warn: (message, fields) => warnings.push(`${message} ${JSON.stringify(fields)}`),
  error() {},
  event() {},
};

async function start(node: number, security: Security, known = nodes): Promise<Binlogsvr> {
  const dataDir = join(dir, `node-${node}`);
  await mkdir(dataDir, { recursive: true });
  const svr = await startBinlogsvr({
    cluster: CLUSTER,
    self: nodes[node - 1]!,
    nodes: known,
    dataDir,
    security,
    lease: { leaseMs: 1000, renewMs: 200, takeoverMs: 1200 },
    clock: systemClock,
    random: systemRandom,
    log,
    configChecksum: createHash('sha256').update('config').digest(),
    onFatal: (error) => {
      throw error;
    },
  });
  running.set(node, svr);
  return svr;
}

const address = (node: number): string => `127.0.0.1:${nodes[node - 1]!.rpc}`;
const status = async (security: Security, wanted: number | null = null): Promise<number> => {
  await using client = createBinlogsvrClient(address(1), security, wanted);
  return (await client.status(15_000)).view.node;
};
/** What became of asking for the status. */
const answer = (security: Security, wanted: number | null = null): Promise<string> =>
  status(security, wanted).then(
    (node) => `node ${node}`,
    (error: Error & { code: string }) => `${error.code} ${error.message}`,
  );

test('a caller without a certificate or without an identity gets no answer, and one with the right certificate does', async () => {
  await start(1, await asNode(1));
  expect(await answer(await asAdmin(), 1)).toBe('node 1');
  expect(await answer(await asNode(2), 1)).toBe('node 1');
  expect(await answer({ clusterSecret: SECRET, tls: null })).toMatch(/^UNAVAILABLE/);
  expect(await answer({ ...(await asAdmin()), clusterSecret: 'another' })).toMatch(/PEER_REFUSED .*secret/);
  // While the secret is being replaced both are good.
  await running.get(1)?.close();
  await start(1, { ...(await asNode(1)), clusterSecret: 'the next secret', otherSecrets: [SECRET] });
  expect(await answer(await asAdmin(), 1)).toBe('node 1');
  expect(await answer({ ...(await asAdmin()), clusterSecret: 'the next secret' })).toBe('node 1');
  expect(await answer({ ...(await asAdmin()), clusterSecret: 'another' })).toMatch(/PEER_REFUSED .*secret/);
  // Of our authority, but mysqld's: not even to be called with.
  expect(await answer(await by(mysqlRequest(2, ['127.0.0.1'], [])))).toMatch(/^UNAVAILABLE/);
  const speaksForNobody = await by({ ...mysqlRequest(2, ['127.0.0.1'], []), client: true });
  expect(await answer(speaksForNobody)).toMatch(/PEER_REFUSED .*no node of this cluster/);
  const ofAnother = await by(nodeRequest('another', 2, '127.0.0.1'));
  expect(await answer({ ...ofAnother, tls: { ...ofAnother.tls!, cluster: CLUSTER } })).toMatch(/PEER_REFUSED/);
});

test('a client that stalls in the handshake does not keep the port from closing', async () => {
  const svr = await start(1, await asNode(1));
  const silent = connect(nodes[0]!.rpc, '127.0.0.1').on('error', () => {});
  try {
    // Who comes later is answered: the silent one has been accepted by then.
    expect(await answer(await asAdmin())).toBe('node 1');
    await withTimeout(svr.close(), 10_000);
  } finally {
    silent.destroy();
  }
});

test('a certificate that is foreign, expired or not yet valid is refused in the handshake', async () => {
  await start(1, await asNode(1));
  const theirs = await loadAuthority(await createAuthority(CLUSTER, Date.now()), 'theirs');
  expect(await answer(await by(adminRequest(CLUSTER), theirs))).toMatch(/^UNAVAILABLE/);
  const year = 365 * DAY_MS;
  expect(await answer(await by({ ...adminRequest(CLUSTER), days: 300 }, ours, Date.now() - year))).toMatch(
    /^UNAVAILABLE/,
  );
  expect(await answer(await by(adminRequest(CLUSTER), ours, Date.now() + 2 * DAY_MS))).toMatch(/^UNAVAILABLE/);
  expect(await answer(await asAdmin())).toBe('node 1');
});

test("a client refuses a server whose certificate is another node's or has expired", async () => {
  await start(1, await asNode(2)); // node 2's certificate at node 1's address
  expect(await answer(await asAdmin(), 1)).toMatch(/^UNAVAILABLE .*that of node 2, not of node 1/);
  expect(await answer(await asAdmin(), 2)).toBe('node 1');
  await running.get(1)?.close();
  running.delete(1);
  await start(1, await by({ ...nodeRequest(CLUSTER, 1, '127.0.0.1'), days: 300 }, ours, Date.now() - 365 * DAY_MS));
  expect(await answer(await asAdmin(), 1)).toMatch(/^UNAVAILABLE .*(expired|CERT_HAS_EXPIRED)/i);
});

function statusAt(node: NodeAddress, security: Security, timeoutMs: number): Promise<ClusterStatus> {
  const collector = new StatusCollector(
    { cluster: CLUSTER, nodes: [node], security, nodeDirs: new Map() },
    systemClock,
  );
  return collector.collect(timeoutMs).finally(() => collector.close());
}

test('a distant node is reachable, although its first answer takes longer than the time limit', async () => {
  await start(1, await asNode(1));
  const link = createServer((near) => {
    const far = connect(nodes[0]!.rpc, '127.0.0.1');
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      from.on('data', (bytes) => setTimeout(() => to.write(bytes), 200));
      from.on('error', () => {}).on('close', () => to.destroy());
    }
  });
  await using _listening = link.listen(nodes[1]!.rpc, '127.0.0.1');
  const admin = await asAdmin();
  // Each attempt opens a new connection, which takes three round trips here. A busy machine may need several attempts.
  const isReachable = async () =>
    (await statusAt({ ...nodes[0]!, rpc: nodes[1]!.rpc }, admin, 1000)).nodes[0]?.reachable;
  await expect.poll(isReachable).toBe(true);
});

test.each([
  ['has expired', 'Run `phxsql ca rotate`', -365],
  ['is not yet valid', 'Check the clocks', 2],
  ['is from another authority', 'Check that [tls]', 0],
])('the status names a certificate that %s, and the way out', async (fault, advice, issuedInDays) => {
  const issuer = issuedInDays === 0 ? await loadAuthority(await createAuthority(CLUSTER, Date.now()), 'theirs') : ours;
  const faulty = (request: Request) => by({ ...request, days: 300 }, issuer, Date.now() + issuedInDays * DAY_MS);
  await start(1, await asNode(1));
  await start(2, await faulty(nodeRequest(CLUSTER, 2, '127.0.0.1')));
  const admin = await faulty(adminRequest(CLUSTER));
  const ofAdmin = verdictOf(await statusAt(nodes[0]!, admin, 15_000));
  const ofNode = verdictOf(await statusAt(nodes[1]!, await asAdmin(), 15_000));
  expect(ofAdmin.text).toContain(`this host's certificate ${admin.tls?.cert} ${fault}`);
  expect(ofNode.text).toContain(`node's certificate ${fault}`);
  for (const { next } of [ofAdmin, ofNode]) expect(next).toContain(advice);
});

test("only a node's own components may make its internal calls, and only an administrator may change the cluster", async () => {
  await start(1, await asNode(1));
  const calls = async (security: Security): Promise<Record<string, string>> => {
    await using client = createBinlogsvrClient(address(1), security);
    const outcome = (call: Promise<unknown>): Promise<string> =>
      call.then(
        () => 'answered',
        (error: { code: string }) => error.code,
      );
    return {
      renew: await outcome(client.renew(1, 15_000)),
      fence: await outcome(client.fence(1, true, 15_000)),
      stand: await outcome(client.campaign('', 0, 15_000)),
      report: await outcome(client.report({} as never, 15_000)),
      compareTail: await outcome(client.compareTail([], 15_000)),
      lease: await outcome(client.lease(15_000)),
      switchover: await outcome(client.switchover(2, 500)),
      busySessions: await outcome(client.busySessions({}, 15_000)),
      changeMember: await outcome(client.changeMember(CHANGE, 500)),
      changeSettings: await outcome(client.changeSettings({ version: 99, set: [], unset: [] }, 500)),
      changeSource: await outcome(client.changeSource({ from: '', to: '', epoch: 0 }, 500)),
      keepSource: await outcome(client.keepSource('', '', 500)),
      disconnectConsumer: await outcome(client.disconnectConsumer({ user: 'nobody' }, 15_000)),
      finalize: await outcome(client.finalizeUpgrade({}, 500)),
      hold: await outcome(client.hold({ what: 'appends', ms: 1 }, 15_000)),
      endHold: await outcome(client.endHold({ id: 1 }, 15_000)),
      keepCheck: await outcome(client.keepCheck(1, '', 15_000)),
      awaitProofNews: await outcome(client.awaitProofNews({ known: null, answered: 0 }, 15_000)),
      definitions: await outcome(client.definitions(0, 15_000)),
      writers: await outcome(client.writers({ after: 0, subjects: [] }, 15_000)),
      repair: await outcome(client.repair({ from: 2, spreadMark: 0 }, 15_000)),
      noteVerify: await outcome(client.noteVerify({ text: '', factsJson: '{}' }, 15_000)),
      logs: await outcome(client.logs({ lines: 1, process: '', cursor: '' }, 15_000)),
      processList: await outcome(client.processList({}, 15_000)),
      logLevel: await outcome(client.logLevel({ level: 'info', process: '' }, 15_000)),
      notACopy: await outcome(client.notACopy({ storeId: '', checkOnly: true }, 15_000)),
      forceQuorum: await outcome(client.forceQuorum({ lost: [], configVersion: 0 }, 15_000)),
    };
  };
  const refused = 'PEER_REFUSED';
  const own = ['renew', 'fence', 'stand', 'report', 'compareTail', 'keepSource', 'keepCheck'].concat([
    'awaitProofNews',
    'definitions',
    'writers',
  ]);
  const admin = [
    ...[
      'switchover',
      'busySessions',
      'changeMember',
      'changeSettings',
      'changeSource',
      'disconnectConsumer',
      'finalize',
      'repair',
      'noteVerify',
      'logs',
      'processList',
      'logLevel',
      'notACopy',
      'forceQuorum',
    ],
  ];
  const byOther = await calls(await asNode(2));
  const byAdmin = await calls(await asAdmin());
  const byOwn = await calls(await asNode(1));
  for (const call of own) {
    expect([call, byOther[call], byAdmin[call]]).toEqual([call, refused, refused]);
    expect([call, byOwn[call]]).not.toEqual([call, refused]);
  }
  for (const call of admin) {
    expect([call, byOther[call], byOwn[call]]).toEqual([call, refused, refused]);
    expect([call, byAdmin[call]]).not.toEqual([call, refused]);
  }
  // The master's background check holds the other nodes.
  for (const by of [byOther, byAdmin, byOwn]) expect([by['hold'], by['endHold']]).not.toContain(refused);
  expect([byOther.lease, byAdmin.lease, byOwn.lease]).toEqual(['answered', 'answered', 'answered']);
});

test('a peer is refused if its certificate is that of another node or of an administrator', async () => {
  const one = await start(1, await asNode(1));
  const reason = (node: number): string => one.status().peers.find((peer) => peer.node === node)?.reason ?? '';
  await start(3, await asNode(2)); // it says it is node 3
  await eventually('node 1 refuses it', async () => {
    const said = warnings.filter((line) => line.includes('it says it is node 3, with the certificate of node 2'));
    if (said.length === 0) throw new Error(warnings.join('\n'));
    return true;
  });
  await start(2, await asAdmin());
  await eventually('node 1 refuses the administrator', async () => {
    if (!warnings.some((line) => line.includes('only nodes may ask'))) throw new Error(warnings.join('\n'));
    return true;
  });
  expect(one.status().peers.map(({ connected }) => connected)).toEqual([false, false]);
  // Node 1 may have dialled node 3 before that listened: it dials again.
  await eventually('node 1 says why', async () => {
    if (!/that of node 2, not of node 3/.test(reason(3))) throw new Error(reason(3));
    return true;
  });
});

test('replaying the bytes of an accepted session gives no access', async () => {
  await start(1, await asNode(1));
  const recorded: Buffer[] = [];
  const tap = await listen((client) => {
    const server = connect(nodes[0]!.rpc, '127.0.0.1');
    client.on('data', (chunk: Buffer) => recorded.push(chunk));
    client.pipe(server).pipe(client);
    for (const socket of [client, server]) socket.on('error', () => {});
  });
  await using client = createBinlogsvrClient(`127.0.0.1:${portOf(tap)}`, await asAdmin(), 1);
  expect((await client.status(15_000)).view.node).toBe(1);
  tap.close();
  const replayed = connect(nodes[0]!.rpc, '127.0.0.1');
  let heard = 0;
  replayed.on('error', () => {});
  replayed.on('data', (chunk: Buffer) => {
    heard += chunk.length;
  });
  const closed = new Promise((resolve) => replayed.on('close', resolve));
  replayed.write(Buffer.concat(recorded));
  await closed; // the server ends it by itself: what it is told does not decrypt
  expect(heard, 'a handshake and an alert, no answer').toBeLessThan(4_000);
  expect(await answer(await asAdmin(), 1)).toBe('node 1');
});

test('a peer that accepts connections and stays silent is dialled with one connection at a time', async () => {
  const open = new Set<Socket>();
  let most = 0;
  let dialled = 0;
  const hole = await listen((socket) => {
    dialled += 1;
    open.add(socket);
    most = Math.max(most, open.size);
    socket.resume(); // else its end would not be noticed here
    socket.on('close', () => open.delete(socket));
    socket.on('error', () => {});
  });
  const silent = { ...nodes[1]!, rpc: portOf(hole) };
  const one = await start(1, await asNode(1), [nodes[0]!, silent, nodes[2]!]);
  await start(3, await asNode(3));
  await eventually('it was dialled again and again', async () => {
    if (dialled < 5) throw new Error(`${dialled} times`);
    return true;
  });
  expect(most).toBeLessThanOrEqual(2);
  const peers = one.status().peers;
  expect(peers.find(({ node }) => node === 2)).toMatchObject({ connected: false });
  expect(peers.find(({ node }) => node === 3)).toMatchObject({ connected: true });
  hole.close();
  for (const socket of open) socket.destroy();
});

test('new certificates are used without a restart, and an invalid one is ignored', async () => {
  const security = await asNode(1);
  await start(1, security);
  const shown = async () => {
    await using client = createBinlogsvrClient(address(1), await asAdmin(), 1);
    return (await client.status(15_000)).certificates?.[0];
  };
  const before = (await shown())!;
  expect(before.problem).toBe('');
  expect(before.endsInMs).toBeGreaterThan(700 * DAY_MS);
  await writeFile(security.tls!.cert, await issue(ours, { ...nodeRequest(CLUSTER, 1, 'x'), days: 5 }, Date.now()));
  const after = await eventually('the new one is shown', async () => {
    const now = (await shown())!;
    if (now.serial === before.serial) throw new Error(now.serial);
    return now;
  });
  expect(after.endsInMs).toBeLessThan(6 * DAY_MS);
  await writeFile(security.tls!.cert, 'no certificate at all');
  await eventually('it says why it does not use that', async () => {
    const now = (await shown())!;
    if (now.problem === '' || now.serial !== after.serial) throw new Error(JSON.stringify(now));
    return true;
  });
  expect(await answer(await asAdmin(), 1)).toBe('node 1');
});

function listen(serve: (socket: Socket) => void): Promise<Server> {
  const server = createServer(serve);
  return new Promise((resolve) => server.listen(0, '127.0.0.1', () => resolve(server)));
}
const portOf = (server: Server): number => (server.address() as { port: number }).port;
