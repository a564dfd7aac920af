// The situations that the recovery benchmark measures, and their limits.

import { setTimeout as pause } from 'node:timers/promises';
import { DEFAULT_LEASE } from '../../../base/timing.ts';
import type { NodeState } from '../../../observe/status/status.ts';
import { eventually } from '../../support/wait.ts';
import { longestGap } from '../../support/workloads/writers.ts';
import { bytesCarried, type LinkShape } from '../hosts/links.ts';
import { median } from '../matrix.ts';
import { Client, WAIT_MS_MAX } from './client.ts';
import { crowdWithReaders, hangMysqld, keepAtCpuLimit, loseHost, overloadAll } from './faults.ts';
import type { Roles, Sites } from './sites.ts';

export type Result = Readonly<{ value: number; detail: string }>;

export type Row = Readonly<{
  name: string;
  title: string;
  limit: number;
  unit: 's' | 'times';
  /** It starts with a healthy cluster whose links are NEAR, and throws if there is no result. */
  measure: (sites: Sites) => Promise<Result>;
}>;

export const NEAR: LinkShape = { roundTripMs: 4 };
export const SCHEMA: readonly string[] = [
  'CREATE DATABASE bench',
  'CREATE TABLE bench.light (id BIGINT AUTO_INCREMENT PRIMARY KEY)',
  'CREATE TABLE bench.large (id BIGINT AUTO_INCREMENT PRIMARY KEY, filling VARBINARY(1000))',
];

const PACE_MS = 20;
/** Each writer needs this many answers before a fault, and again before its pause counts as over. */
const STEADY_WRITES = 5;
const LOOK_MS = 100;
/** An agent judges the load on its host by the last five seconds. */
const OVERLOAD_MS = 6_000;
/** A healthy master has to keep its lease for this long while the replicas are crowded. */
const CROWDED_MS = 20_000;
const RECENT_FAILOVERS = 3;
const RECENT_MS = 300_000;
const LARGE_BYTES = 100e6;
const LARGE_MS_MAX = 120_000;
/** These are 100,000 rows of 1,000 bytes that cannot be compressed. */
const LARGE_INSERT = `INSERT INTO bench.large (filling)
  WITH RECURSIVE numbers (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM numbers WHERE n < 1000)
  SELECT RANDOM_BYTES(1000) FROM numbers a JOIN numbers b ON b.n <= 100`;
const TIMED_COMMITS = 60;

/** The failovers that the rows have caused, so that a row that needs some does not have to make its own. */
const failovers: Readonly<{ sites: Sites; at: number }>[] = [];

const seconds = (ms: number): string => `${(ms / 1000).toFixed(2)} s`;
const writerAt = (sites: Sites, { rw }: NodeState): Client =>
  new Client(sites, rw, 'INSERT INTO bench.light VALUES ()', PACE_MS);
const longestPauseOf = ({ answers }: Client): number => longestGap(answers.map(({ at }) => at));

export const ROWS: readonly Row[] = [
  {
    name: 'far-node',
    title: 'commit time with one node at 200 ms and 10 Mbit/s',
    limit: 1.2,
    unit: 'times',
    measure: farNode,
  },
  { name: 'hang', title: "the master's mysqld hangs", limit: 8, unit: 's', measure: masterHangs },
  hostLostRow(4, 5),
  hostLostRow(80, 6),
  hostLostRow(200, 10),
  {
    name: 'replica-hang',
    title: "a replica's mysqld hangs, until it is out of service",
    limit: 10,
    unit: 's',
    measure: replicaHangs,
  },
  {
    name: 'lost-busy',
    title: "the master's host is lost, replicas at their CPU limit",
    limit: 10,
    unit: 's',
    measure: hostLostWithBusyReplicas,
  },
  ...[32, 128].flatMap(crowdRows),
  {
    name: 'hang-after',
    title: "the master's mysqld hangs after failovers and an overload",
    limit: 8,
    unit: 's',
    measure: masterHangsAfterTrouble,
  },
  {
    name: 'large',
    title: 'traffic to a node for 100 MB at 80 ms and 50 Mbit/s',
    limit: 1.2,
    unit: 'times',
    measure: largeTransaction,
  },
];

function hostLostRow(roundTripMs: number, limit: number): Row {
  const title = `the master's host is lost, at a round trip of ${roundTripMs} ms`;
  return { name: `lost-${roundTripMs}`, title, limit, unit: 's', measure: (sites) => hostLost(sites, roundTripMs) };
}

function crowdRows(readers: number): readonly Row[] {
  const crowd = `${readers} readers on each replica's 0.4 cores`;
  return [
    {
      name: `readers-${readers}`,
      title: `the longest pause of a healthy master, with ${crowd}`,
      limit: DEFAULT_LEASE.leaseMs / 1000,
      unit: 's',
      measure: (sites) => withCrowdedReplicas(sites, readers, (roles) => keepsLease(sites, roles)),
    },
    {
      name: `lost-readers-${readers}`,
      title: `the master's host is lost, with ${crowd}`,
      limit: 12,
      unit: 's',
      measure: (sites) =>
        withCrowdedReplicas(sites, readers, (roles) =>
          pauseAt(sites, roles, (master) => loseHost(sites, master, NEAR.roundTripMs), OVERLOAD_MS),
        ),
    },
  ];
}

async function withCrowdedReplicas(
  sites: Sites,
  readers: number,
  measure: (roles: Roles) => Promise<Result>,
): Promise<Result> {
  const roles = await sites.roles();
  await using load = new AsyncDisposableStack();
  const crowding = roles.replicas.map(async (replica) => load.use(await crowdWithReaders(sites, replica, readers)));
  // If one crowd fails, the other must still be ended.
  await Promise.allSettled(crowding);
  await Promise.all(crowding);
  return await measure(roles);
}

async function keepsLease(sites: Sites, { epoch, master }: Roles): Promise<Result> {
  using writer = writerAt(sites, master);
  await writer.untilAnswered(STEADY_WRITES);
  await pause(CROWDED_MS);
  await writer.untilAnswered(STEADY_WRITES);
  await requireEpoch(sites, epoch);
  const commitMs = median(writer.answers.map(({ tookMs }) => tookMs));
  return {
    value: longestPauseOf(writer) / 1000,
    detail: `${writer.answers.length} commits took a median of ${commitMs.toFixed(1)} ms`,
  };
}

async function hostLost(sites: Sites, roundTripMs: number): Promise<Result> {
  await sites.network.setRoundTrip(roundTripMs);
  return await pauseAt(sites, await sites.roles(), (master) => loseHost(sites, master, roundTripMs));
}

async function hostLostWithBusyReplicas(sites: Sites): Promise<Result> {
  const roles = await sites.roles();
  await using load = new AsyncDisposableStack();
  for (const replica of roles.replicas) load.use(await keepAtCpuLimit(sites, replica));
  return await pauseAt(sites, roles, (master) => loseHost(sites, master, NEAR.roundTripMs), OVERLOAD_MS);
}

async function masterHangs(sites: Sites): Promise<Result> {
  return await pauseAt(sites, await sites.roles(), (master) => hangMysqld(sites, master));
}

async function masterHangsAfterTrouble(sites: Sites): Promise<Result> {
  const recent = failovers.filter((each) => each.sites === sites && each.at > performance.now() - RECENT_MS);
  for (let count = recent.length; count < RECENT_FAILOVERS; count += 1) await hostLost(sites, NEAR.roundTripMs);
  {
    using _writer = writerAt(sites, (await sites.roles()).master);
    await using _overload = await overloadAll(sites);
    await pause(OVERLOAD_MS);
  }
  return await masterHangs(sites);
}

/** Writes through both replicas' proxies, and returns the longer of their pauses. The fault lasts until both write. */
async function pauseAt(
  sites: Sites,
  { epoch, master, replicas }: Roles,
  inflict: (master: NodeState) => Promise<AsyncDisposable>,
  warmUpMs = 0,
): Promise<Result> {
  using clients = new DisposableStack();
  const writers = replicas.map((replica) => clients.use(writerAt(sites, replica)));
  const steady = (): Promise<unknown> => Promise.all(writers.map((writer) => writer.untilAnswered(STEADY_WRITES)));
  await steady();
  // The fault may come at any moment between two renewals of the lease.
  await pause(warmUpMs + Math.random() * DEFAULT_LEASE.renewMs);
  await requireEpoch(sites, epoch);
  await using _fault = await inflict(master);
  const when = new Date().toISOString();
  await steady();
  failovers.push({ sites, at: performance.now() });
  const pauses = writers.map(longestPauseOf);
  const each = replicas.map(({ id }, i) => `${seconds(pauses[i]!)} through node ${id}`);
  return { value: Math.max(...pauses) / 1000, detail: `node ${master.id} failed at ${when}; ${each.join(', ')}` };
}

async function requireEpoch({ cluster }: Sites, epoch: number): Promise<void> {
  if ((await cluster.status()).epoch !== epoch) throw new Error('There was a failover although no node had failed.');
}

async function replicaHangs(sites: Sites): Promise<Result> {
  const { epoch, master, replicas } = await sites.roles();
  const victim = replicas[0]!;
  using writer = writerAt(sites, master);
  await writer.untilAnswered(STEADY_WRITES);
  const isReported = async (): Promise<boolean> => {
    const node = await sites.cluster.node(victim.id);
    return 'serving' in node && node.serving === false && node.reason !== '';
  };
  await eventually('the replica serves', async () => !(await isReported()), { limitMs: WAIT_MS_MAX });
  await using _fault = await hangMysqld(sites, victim);
  const began = performance.now();
  const timeUntil = (what: string, holds: () => Promise<boolean>): Promise<number> =>
    eventually(what, holds, { limitMs: WAIT_MS_MAX, everyMs: LOOK_MS }).then(() => performance.now() - began);
  const [reportedMs, avoidedMs] = await Promise.all([
    timeUntil('the status reports the replica', isReported),
    timeUntil('its read-only port answers', () => sites.run(victim.ro, 'SELECT 1', 500).then(() => true)),
  ]);
  await requireEpoch(sites, epoch);
  return {
    value: Math.max(reportedMs, avoidedMs) / 1000,
    detail: `node ${victim.id} was reported after ${seconds(reportedMs)}; its read-only port answered after ${seconds(avoidedMs)}`,
  };
}

/** It counts all that reaches a node from both others until every node has applied the transaction. */
async function largeTransaction(sites: Sites): Promise<Result> {
  const { network, cluster } = sites;
  await network.shape({ roundTripMs: 80, mbitPerSecond: 50 });
  const { epoch, master } = await sites.roles();
  const received = (): readonly number[] =>
    network.hosts.map((to) =>
      network.hosts.reduce((sum, from) => sum + (from === to ? 0 : bytesCarried([from, to])), 0),
    );
  using writer = writerAt(sites, master);
  await writer.untilAnswered(STEADY_WRITES);
  const before = received();
  const began = performance.now();
  await sites.run(master.rw, LARGE_INSERT, LARGE_MS_MAX);
  const commitMs = performance.now() - began;
  await writer.untilAnswered(STEADY_WRITES);
  writer[Symbol.dispose]();
  await cluster.converged(LARGE_MS_MAX);
  const bytes = received().map((total, i) => total - before[i]!);
  await requireEpoch(sites, epoch);
  await sites.run(master.rw, 'TRUNCATE TABLE bench.large');
  const megabytes = bytes.map((each) => (each / 1e6).toFixed(1)).join(', ');
  return {
    value: Math.max(...bytes) / LARGE_BYTES,
    detail: `it took ${seconds(commitMs)}, and other writes paused for ${seconds(longestPauseOf(writer))}; the nodes received ${megabytes} MB`,
  };
}

/** Compares the median commit times. The node is near before and afterwards, so that a drift of the machine cancels out. */
async function farNode(sites: Sites): Promise<Result> {
  const { epoch, master, replicas } = await sites.roles();
  const { id } = replicas[Math.floor(Math.random() * replicas.length)]!;
  using writer = writerAt(sites, master);
  const commitTimes = async (shape: LinkShape, count: number): Promise<readonly number[]> => {
    await sites.network.shape(shape, sites.hostOf(id));
    await writer.untilAnswered(STEADY_WRITES + count);
    return writer.answers.slice(-count).map(({ tookMs }) => tookMs);
  };
  const before = await commitTimes(NEAR, TIMED_COMMITS);
  const far = await commitTimes({ roundTripMs: 200, mbitPerSecond: 10 }, 2 * TIMED_COMMITS);
  const near = [...before, ...(await commitTimes(NEAR, TIMED_COMMITS))];
  await requireEpoch(sites, epoch);
  const text = (times: readonly number[]): string =>
    `${median(times).toFixed(1)} ms (at most ${Math.round(Math.max(...times))})`;
  return {
    value: median(far) / median(near),
    detail: `${text(far)} with node ${id} far away, and ${text(near)} with it near`,
  };
}
