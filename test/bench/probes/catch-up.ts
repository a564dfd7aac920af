/**
 * Measures how fast a node that was away fetches the log into its store:
 *
 *   node test/bench/probes/catch-up.ts [--mb 1000] [--bytes 10240,262144]
 *
 * For each append size, node 3 of three is stopped, the others take `--mb` MB, and node 3 is started again. The time
 * runs from when it listens until it has applied the last append.
 */
import { parseArgs } from 'node:util';
import { positive, positives } from '../flags.ts';
import { LogCluster } from '../log/cluster.ts';

const AWAY = 3;
const IN_FLIGHT = 32;

const { values: flags } = parseArgs({
  options: { mb: { type: 'string', default: '1000' }, bytes: { type: 'string', default: '10240,262144' } },
});
const mb = positive('mb', flags.mb);

for (const bytes of positives('bytes', flags.bytes)) {
  await using cluster = await LogCluster.start(3);
  await cluster.stopNode(AWAY);
  console.log(`${mb} MB in appends of ${bytes} bytes`);
  const written = await cluster.propose({ bytes, inFlight: IN_FLIGHT, count: Math.ceil((mb * 1e6) / bytes) });
  console.log(`  written at ${(mb / written.seconds).toFixed(1)} MB/s`);
  await cluster.startNode(AWAY);
  const began = performance.now();
  const [, cpu] = await cluster.cpuDuring(() => cluster.applied(AWAY, written.proposals));
  const rate = (mb * 1000) / (performance.now() - began);
  const seconds = cpu.map((each) => each.toFixed(1)).join(', ');
  console.log(`  caught up at ${rate.toFixed(1)} MB/s; CPU seconds of nodes 1 to 3: ${seconds}`);
}
