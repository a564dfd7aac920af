/**
 * Measures the log alone, without MySQL:
 *
 *   npm run bench:proposals [-- --bytes 100,1024,10240,102400 --in-flight 1,16,100 --seconds 3 --voters 3]
 *                           [--rtt 1,5,30]
 *
 * First it prints what the nodes cost while only the lease is renewed. Then it prints proposals a second and their
 * latency, by value size and by how many are in flight, with the CPU time per proposal of the leader and of a follower.
 * For comparison it gives the disk's rate of sequential 4 KiB fdatasyncs. With --rtt it repeats all that for each round
 * trip between the nodes, in ms.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { positive, positives } from '../flags.ts';
import { LogCluster } from '../log/cluster.ts';
import { WideArea } from '../log/wide-area.ts';
import { fsyncRate } from '../machine.ts';
import { table } from '../table.ts';

const IDLE_MS = 5_000;
/** This time is not measured. It lets V8 compile the hot code. */
const WARM_UP = { bytes: 1024, inFlight: 4, seconds: 3 };
const COLUMNS = [
  ' bytes',
  'in flight',
  'proposals/s',
  'p50 ms',
  'p99 ms',
  'CPU us: leader',
  'follower',
  'fdatasyncs/s',
];

const { values: flags } = parseArgs({
  options: {
    bytes: { type: 'string', default: '100,1024,10240,102400' },
    'in-flight': { type: 'string', default: '1,16,100' },
    seconds: { type: 'string', default: '3' },
    voters: { type: 'string', default: '3' },
    rtt: { type: 'string' },
  },
});
const tasks = positives('bytes', flags.bytes).flatMap((bytes) =>
  positives('in-flight', flags['in-flight']).map((inFlight) => {
    return { bytes, inFlight, seconds: positive('seconds', flags.seconds) };
  }),
);
const roundTrips = flags.rtt === undefined ? [] : positives('rtt', flags.rtt);

using between = roundTrips.length === 0 ? null : new WideArea();
await using cluster = await LogCluster.start(positive('voters', flags.voters), between);

const [, idle] = await cluster.cpuDuring(() => pause(IDLE_MS));
const [leader, ...followers] = idle.map((seconds) => ((seconds * 100_000) / IDLE_MS).toFixed(1));
console.log(`renewals only: ${leader} % CPU of the leader, ${followers.join(' and ')} % of the others`);
await cluster.propose(WARM_UP);
if (between === null) await measure();
else {
  for (const ms of roundTrips) {
    console.log(`round trip: ${ms} ms asked for, ${(await between.setRoundTrip(ms)).toFixed(1)} measured`);
    await measure();
  }
}

async function measure(): Promise<void> {
  const row = table(...COLUMNS);
  for (const task of tasks) {
    const fsyncs = fsyncRate(300);
    const [{ proposals, seconds, p50Ms, p99Ms }, cpu] = await cluster.cpuDuring(() => cluster.propose(task));
    const [own, other] = cpu.map((each) => Math.round((each * 1e6) / proposals));
    const rate = Math.round(proposals / seconds);
    row(task.bytes, task.inFlight, rate, p50Ms.toFixed(2), p99Ms.toFixed(2), own, other, fsyncs);
  }
}
