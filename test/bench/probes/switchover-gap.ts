/**
 * Compares the write gap of a planned change of master in this checkout, in a release and in Group Replication:
 *
 *   node test/bench/probes/switchover-gap.ts [--only phxsql,release,group-replication] [--switchovers 21] [--rtt 4]
 *                                            [--port rw|split] [--release COMMIT] [--logs DIR]
 *
 * One client at each of the three nodes inserts single rows, and tries again after an error. The gap is the longest time
 * in which none of them gets an acknowledgement. Each build runs its own `phxsql switchover`. Group Replication runs
 * group_replication_set_as_primary, and has no router to wait for. The exit status is 1 if an acknowledged row is
 * missing, or if our median is more than half of that of 0.2.0, which is the default release.
 */
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import type { Connection, RowDataPacket } from 'mysql2/promise';
import { connectToMysql } from '../../../base/system/mysql-connection.ts';
import { BIN, type HostPort, runToEnd } from '../../support/cluster.ts';
import { THIRD_RELEASE, unpackBuild } from '../../support/older-build.ts';
import { eventually } from '../../support/wait.ts';
import { longestGap } from '../../support/workloads/writers.ts';
import { known, positive, refuse } from '../flags.ts';
import { JUMBO_MTU } from '../hosts/links.ts';
import { bestNetworkKind, Network, networkObstacle } from '../hosts/network.ts';
import { median } from '../matrix.ts';
import { copyLogs } from '../recovery/sites.ts';
import { startOnHosts } from '../rigs/cluster-on-hosts.ts';
import { startGroup } from '../rigs/group-replication.ts';
import { rigOf } from '../rigs/ours.ts';
import { ACCOUNT, DATABASE } from '../rigs/rig.ts';

const SET_UPS = ['phxsql', 'release', 'group-replication'] as const;
/** A client waits this long after each answer and each error. */
const PACE_MS = 5;
/** The clients write undisturbed for this long before each switchover. */
const STEADY_MS = 1500;
const WAIT_MS_MAX = 60_000;
/** A secondary of a group answers with ER_OPTION_PREVENTS_STATEMENT, and keeps the connection. */
const READ_ONLY = 1290;

type SetUp = AsyncDisposable &
  Readonly<{
    ports: readonly HostPort[];
    /** Waits until all nodes are well, and returns the id of the master. */
    master: () => Promise<number>;
    switchTo: (id: number) => Promise<unknown>;
  }>;

const { values: flags } = parseArgs({
  options: {
    only: { type: 'string', default: SET_UPS.join(',') },
    switchovers: { type: 'string', default: '21' },
    rtt: { type: 'string', default: '4' },
    port: { type: 'string', default: 'rw' },
    release: { type: 'string', default: THIRD_RELEASE },
    logs: { type: 'string' },
  },
});
const names = known('only', flags.only.split(','), SET_UPS);
const port = known('port', [flags.port], ['rw', 'split'] as const)[0]!;
const switchovers = positive('switchovers', flags.switchovers);
const roundTripMs = positive('rtt', flags.rtt);
const obstacle = networkObstacle();
if (obstacle !== null) refuse(`The benchmark cannot run here: ${obstacle}.`);

const results = await measureAll();
console.log(`\n| write gap in ms, at a round trip of ${roundTripMs} ms | median | min | max |\n|---|---|---|---|`);
for (const [name, gaps] of results) {
  console.log(`| ${name} | ${median(gaps)} | ${Math.min(...gaps)} | ${Math.max(...gaps)} |`);
}
const [ours, released] = [results.get('phxsql'), results.get('release')];
if (ours === undefined || released === undefined) process.exit(0);
const share = median(ours) / median(released);
const hasBound = flags.release === THIRD_RELEASE;
console.log(`\nThe gap is ${share.toFixed(2)} of the release's${hasBound ? ', and must be at most half' : ''}.`);
process.exit(hasBound && share > 0.5 ? 1 : 0);

/** The set-ups take turns, because a machine's speed drifts. Only the one whose turn it is has clients. */
async function measureAll(): Promise<ReadonlyMap<string, readonly number[]>> {
  await using running = new AsyncDisposableStack();
  const series: { name: string; setUp: SetUp; gaps: number[] }[] = [];
  for (const name of names) {
    const network = running.use(await Network.start(bestNetworkKind(), JUMBO_MTU, series.length));
    await network.setRoundTrip(roundTripMs);
    const setUp = running.use(await (name === 'group-replication' ? startPeer(network) : startBuild(network, name)));
    await askMaster(setUp, 'CREATE TABLE acked (id CHAR(36) PRIMARY KEY)');
    series.push({ name, setUp, gaps: [] });
  }
  for (let i = 0; i < switchovers; i += 1) {
    for (const { name, setUp, gaps } of series) gaps.push(await measure(name, setUp));
  }
  return new Map(series.map(({ name, gaps }) => [name, gaps]));
}

async function startBuild({ hosts }: Network, name: 'phxsql' | 'release'): Promise<SetUp> {
  const program = name === 'phxsql' ? BIN : unpackBuild(flags.release, join(hosts[0].dir, 'release'));
  const { cluster, down } = await startOnHosts(program, { hosts, env: {}, settings: '' });
  await rigOf(cluster);
  const command = [program, 'switchover', '--dir', cluster.dir];
  return {
    ports: (await cluster.healthy()).nodes.map((node) => node[port]!),
    master: async () => (await cluster.healthy()).master!,
    switchTo: (id) => runToEnd(process.execPath, [...command, String(id)], WAIT_MS_MAX),
    [Symbol.asyncDispose]: () => {
      if (flags.logs !== undefined) copyLogs(cluster, join(flags.logs, name));
      return down();
    },
  };
}

async function startPeer({ hosts }: Network): Promise<SetUp> {
  const { servers, rig } = await startGroup(hosts);
  let primary = 1;
  return {
    ports: servers,
    master: async () => primary,
    switchTo: async (id) => {
      const server = servers[id - 1]!;
      const [row] = await server.query<{ uuid: string }>('SELECT @@server_uuid AS uuid');
      await server.query(`SELECT group_replication_set_as_primary('${row?.uuid}')`);
      primary = id;
    },
    [Symbol.asyncDispose]: rig.down,
  };
}

async function askMaster({ ports, master }: SetUp, sql: string): Promise<RowDataPacket[]> {
  const connection = await connect(ports[(await master()) - 1]!);
  return (await connection.query<RowDataPacket[]>(sql).finally(() => connection.destroy()))[0];
}

/** Returns the gap of one switchover. */
async function measure(name: string, setUp: SetUp): Promise<number> {
  const { ports, master, switchTo } = setUp;
  const to = ((await master()) % ports.length) + 1;
  const acks = new Map<string, number>();
  const stop = new AbortController();
  const writers = ports.map((at) => write(at, acks, stop.signal));
  let before: number;
  try {
    await eventually('the master takes writes', () => acks.size > 0, { limitMs: WAIT_MS_MAX });
    await pause(STEADY_MS);
    before = acks.size;
    await switchTo(to);
    // Each client may still get one answer from the former master.
    const enough = acks.size + ports.length;
    await eventually('the new master takes writes', () => acks.size > enough, { limitMs: WAIT_MS_MAX });
  } finally {
    stop.abort();
  }
  await Promise.all(writers);
  const times = [...acks.values()].slice(before - 1);
  const gapMs = longestGap(times);
  const began = new Date(times.find((time, i) => times[i + 1] === time + gapMs)!);
  console.log(`${name}, to node ${to}: ${gapMs} ms from ${began.toISOString()}`);
  for (const row of await askMaster(setUp, 'SELECT id FROM acked')) acks.delete(row['id']);
  if (acks.size > 0) throw new Error(`${name} has lost ${acks.size} acknowledged rows.`);
  return gapMs;
}

/** Inserts rows until `signal` ends it, and notes in `acks` when each was acknowledged. */
async function write(at: HostPort, acks: Map<string, number>, signal: AbortSignal): Promise<void> {
  let connection: Connection | undefined;
  while (!signal.aborted) {
    const id = crypto.randomUUID();
    try {
      connection ??= await connect(at);
      await connection.query('INSERT INTO acked VALUES (?)', [id]);
      acks.set(id, Date.now());
    } catch (error) {
      if ((error as { errno?: number }).errno !== READ_ONLY) {
        connection?.destroy();
        connection = undefined;
      }
    }
    await pause(PACE_MS);
  }
  connection?.destroy();
}

function connect({ host, port }: HostPort): Promise<Connection> {
  return connectToMysql({ host, port, ...ACCOUNT, database: DATABASE, connectTimeout: WAIT_MS_MAX });
}
