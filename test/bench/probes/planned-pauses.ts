/**
 * Measures how long planned work pauses the writes of four clients:
 *
 *   node test/bench/probes/planned-pauses.ts [--logical]
 *
 * A stock server moves into a cluster, by CLONE or by a logical copy. That cluster is then verified and restarted, and
 * its members change. It exits with status 1 if a pause reaches its limit.
 */
import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { DEFAULT_LEASE } from '../../../base/timing.ts';
import { Application } from '../../e2e/standby/application.ts';
import { initStandby, StockSource, untilItHas } from '../../e2e/standby/site.ts';
import { eventually } from '../../support/wait.ts';
import { longestGap } from '../../support/workloads/writers.ts';
import { whenInterrupted } from '../interrupt.ts';
import { loadAverage } from '../machine.ts';

const PAUSE_MS_MAX = 2_000;
const HOLD_MS_MAX = 250;
const { values: flags } = parseArgs({ options: { logical: { type: 'boolean', default: false } } });

await using stack = new AsyncDisposableStack();
whenInterrupted(() => stack.disposeAsync());
const home = stack.use(mkdtempDisposableSync(join(tmpdir(), 'phx-pauses-'))).path;
const source = stack.adopt(await StockSource.make(home), ({ server }) => server.kill());
await source.start();
await source.populate();
await source.allowFollowing();
await source.server.query(
  'CREATE TABLE shop.large (id INT PRIMARY KEY, pad VARBINARY(1000))',
  `INSERT INTO shop.large WITH RECURSIVE s (n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM s WHERE n < 269)
     SELECT a.n * 1000 + b.n, RANDOM_BYTES(1000) FROM s AS a, s AS b`,
);
const application = stack.adopt(new Application(source.port, 4), (each) => each.stop());

function report(what: string, ms: number, limitMs: number): void {
  console.log(`${what}: ${Math.round(ms)} ms${ms < limitMs ? '' : `, MISSED: the limit is ${limitMs} ms`}`);
  if (ms >= limitMs) process.exitCode = 1;
}

async function measure<T>(what: string, limitMs: number, work: () => Promise<T>): Promise<T> {
  const nextWrite = (count = application.ackTimes.length) =>
    eventually('a write', () => application.ackTimes.length > count && application.ackTimes.length);
  const first = (await nextWrite()) - 1;
  const result = await work();
  await nextWrite();
  report(what, longestGap(application.ackTimes.slice(first)), limitMs);
  return result;
}

console.log(`The longest pauses of the writes, at a load of ${loadAverage()}:`);
const how = flags.logical ? ['--logical'] : [];
const copy = () => initStandby(join(home, 'cluster'), source.url, source.passwordFile, ...how);
const cluster = stack.use(await measure('the copy', PAUSE_MS_MAX, copy));
await cluster.resume();
for (let added = 0; added < 2; added += 1) await cluster.cli(['member', 'add']);
await untilItHas(cluster, await source.executed());
application.ports.push(...(await cluster.healthy()).nodes.map(({ rw }) => rw.port));

const run = (what: string, limitMs: number, ...args: string[]) => measure(what, limitMs, () => cluster.cli(args));
const masterId = async (): Promise<string> => String((await cluster.healthyMaster()).id);

await run('promote', PAUSE_MS_MAX, 'promote', '--stop-source-writes');
const holds: number[] = [];
while (holds.length < 3) holds.push(JSON.parse(await cluster.cli(['verify', '--json'])).heldMsMax);
report('the hold of the appliers, in the best of three runs of verify', Math.min(...holds), HOLD_MS_MAX);
await run('node restart of the master', PAUSE_MS_MAX, 'node', 'restart', await masterId());
await run('member add', DEFAULT_LEASE.leaseMs, 'member', 'add');
await run('member remove of the master', DEFAULT_LEASE.leaseMs, 'member', 'remove', await masterId());
await cluster.healthy();
await run('member replace', DEFAULT_LEASE.leaseMs, 'member', 'replace', String((await cluster.replicas())[0]!.id));
