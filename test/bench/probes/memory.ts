/** Measures whether the live heap of our processes stays flat under everything that a cluster does all day. */

import { mkdtempDisposableSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { encodeBinlogDumpGtid } from '../../../mysql/protocol/command.ts';
import type { NodeState } from '../../../observe/status/status.ts';
import type { TestCluster } from '../../support/cluster.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { fetchWithToken } from '../../support/node-http.ts';
import { RawMysql } from '../../support/raw-mysql.ts';
import { median } from '../../support/workloads/writers.ts';
import { positive } from '../flags.ts';
import { startOurs } from '../rigs/ours.ts';
import { ACCOUNT, DATABASE } from '../rigs/rig.ts';
import { measure, prepare } from '../sysbench.ts';
import { table } from '../table.ts';

const USAGE = `usage: node test/bench/probes/memory.ts [options]

A cluster on loopback takes inserts at a steady rate. Meanwhile clients connect and disconnect at every port, a consumer
reads the binlog, the log is archived and purged, and the metrics and the status page are fetched.
The live heap is what a full garbage collection leaves. The exit status is 1 if it grows by more than 1 MiB in any of our
processes in the second half of the run.

  --minutes N  the length of the run (default 60)
  --rate N     inserts a second (default 200)`;

/** Compiled code and requests in flight are on the heap too, so it is never exactly flat. */
const GROWTH_MIB_MAX = 1;
const SAMPLES = 60;
const SCRAPE_MS = 5000;
const CONNECT_MS = 300;
const WRITE_SECONDS = 30;
/** A size is the median over this share of the run. */
const WINDOW = 1 / 12;
const LAST_ROW = 'the last row of the soak';

const { values: flags } = parseArgs({
  options: {
    minutes: { type: 'string', default: '60' },
    rate: { type: 'string', default: '200' },
    help: { type: 'boolean', default: false },
  },
});
if (flags.help) {
  console.log(USAGE);
  process.exit(0);
}
const [minutes, rate] = [positive('minutes', flags.minutes), positive('rate', flags.rate)];

/** Returns the names of our processes by pid. */
async function processesOf(cluster: TestCluster): Promise<ReadonlyMap<number, string>> {
  const { nodes, master } = await cluster.status();
  const names = new Map<number, string>();
  for (const { id } of nodes) {
    for (const pid of await cluster.processes(cluster.nodeDir(id))) {
      const command = readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0');
      if (command[0] !== process.execPath) continue;
      const name = /\b(binlogsvr|agent|proxy|monitor|archiver)\b/.exec(command.join(' '))?.[1] ?? 'supervisor';
      names.set(pid, `${name} ${pid} of node ${id}${id === master ? ' (master)' : ''}`);
    }
  }
  return names;
}

/** Returns the last samples that live-heap.ts has written for a process. This throws if the process has ended. */
function liveMiB(dir: string, pid: number): readonly number[] {
  process.kill(pid, 0);
  return readFileSync(join(dir, String(pid)), 'utf8')
    .trim()
    .split('\n')
    .slice(-SAMPLES)
    .map(Number);
}

async function connectOnce(nodes: readonly NodeState[], turn: number): Promise<void> {
  const ports = nodes.flatMap(({ rw, ro, split }) => [rw, ro, split ?? rw]);
  const connection = await createConnection({ ...ports[turn % ports.length], ...ACCOUNT });
  await connection.query(`SELECT c FROM ${DATABASE}.sbtest1 WHERE id = ${turn % 1000}`);
  // Every other client leaves without saying so.
  if (turn % 2 === 0) await connection.end();
  else connection.destroy();
}

async function scrape(cluster: TestCluster, nodes: readonly NodeState[]): Promise<void> {
  for (const { http } of nodes) {
    for (const path of ['metrics', 'page-data', 'health']) {
      const response = await fetchWithToken(cluster, http, `/${path}`);
      await response.arrayBuffer();
      if (path === 'metrics' && !response.ok) throw new Error(`/metrics answered ${response.status}.`);
    }
  }
}

/** Resolves when the consumer has read the last row. */
async function consume(cluster: TestCluster, { dump, gtidExecuted }: NodeState): Promise<void> {
  const { user, password } = JSON.parse(await cluster.cli(['account', 'replica', 'show', '--json']));
  const client = await RawMysql.open(dump, user, password);
  await client.run("SET @source_binlog_checksum = 'CRC32'");
  const gtidSet = GtidSet.parse(gtidExecuted!).encode();
  client.send(encodeBinlogDumpGtid({ flags: 0, serverId: 5000, file: '', position: 4, gtidSet }));
  await client.skipTo(LAST_ROW).finally(() => client.close());
}

/** Prints each process's live heap over the run, and returns whether all were flat in the second half. */
function report(samples: ReadonlyMap<string, readonly number[]>): boolean {
  const shares = [1 / 6, 2 / 6, 3 / 6, 4 / 6, 5 / 6, 1];
  const heads = shares.map((share) => `${Math.round(share * minutes)} min`);
  const row = table('MiB of live heap after'.padEnd(40), ...heads, 'second half');
  let isFlat = true;
  for (const [name, mib] of samples) {
    const at = (share: number): number => median(mib.slice((share - WINDOW) * mib.length, share * mib.length));
    const growth = at(1) - at(1 / 2);
    isFlat &&= growth <= GROWTH_MIB_MAX;
    row(name, ...shares.map((share) => at(share).toFixed(1)), growth.toFixed(1));
  }
  return isFlat;
}

using target = mkdtempDisposableSync(join(tmpdir(), 'phx-soak-'));
using heaps = mkdtempDisposableSync(join(tmpdir(), 'phx-heaps-'));
const startEnv = {
  NODE_OPTIONS: `--import=${new URL('live-heap.ts', import.meta.url)}`,
  LIVE_HEAP_DIR: heaps.path,
  LIVE_HEAP_EVERY_MS: String((minutes * 60_000) / SAMPLES),
};
const rig = await startOurs({ startEnv, config: `[log]\nkeep_gib = 0.05\n[backup]\ntarget = "${target.path}"\n` });
try {
  const { cluster, endpoint } = rig;
  await prepare(endpoint);
  await rig.catchUp();
  const { nodes } = await cluster.status();
  const processes = await processesOf(cluster);
  console.log(`The run takes ${minutes} minutes, and watches ${processes.size} processes.`);
  let isOver = false;
  const failures: string[] = [];
  const repeat = async (everyMs: number, step: (turn: number) => unknown): Promise<void> => {
    for (let turn = 0; !isOver; turn += 1) await Promise.all([step(turn), pause(everyMs)]);
  };
  const write = async (): Promise<void> => {
    const end = performance.now() + minutes * 60_000;
    let inserts = 0;
    // sysbench ends when it loses a connection, so it runs in short pieces.
    while (performance.now() < end) {
      try {
        inserts += (await measure(endpoint, 'oltp_insert', 16, WRITE_SECONDS, undefined, { rate })).transactions;
      } catch (error) {
        failures.push(String(error).slice(-200));
        await pause(1000);
      }
    }
    isOver = true;
    console.log(
      `${Math.round(inserts / minutes / 60)} inserts a second. Then the replicas were ${await rig.catchUp()} ms behind.`,
    );
    await cluster.sql((await cluster.master()).rw, `INSERT INTO ${DATABASE}.sbtest1 (c) VALUES ('${LAST_ROW}')`);
  };
  await Promise.all([
    write(),
    consume(cluster, (await cluster.replicas())[0] as NodeState),
    repeat(CONNECT_MS, (turn) => connectOnce(nodes, turn).catch((error) => failures.push(String(error)))),
    repeat(SCRAPE_MS, () => scrape(cluster, nodes).catch((error) => failures.push(String(error)))),
  ]);
  const samples = new Map([...processes].map(([pid, name]) => [name, liveMiB(heaps.path, pid)]));
  if (failures.length > 0) console.log(`${failures.length} requests failed:`, new Set(failures));
  console.log(await cluster.cli(['events', '--since', `${minutes}m`, '--kind', 'writes']));
  process.exitCode = report(samples) ? 0 : 1;
} finally {
  await rig.down();
}
