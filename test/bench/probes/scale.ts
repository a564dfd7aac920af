/**
 * Counts what a commit costs by cluster size and round trip. It runs in the simulator, so every machine gets the same.
 */
import { parseArgs } from 'node:util';
import { MEMBERS_MAX, VOTERS_MAX } from '../../../binlogsvr/core/state/membership.ts';
import { CalmWorld, type Costs, type Shape, type Work } from '../../sim/calm-world.ts';
import { positive, positives } from '../flags.ts';
import { table } from '../table.ts';

const USAGE = `usage: node test/bench/probes/scale.ts [options]

Production binlogsvrs on simulated links and disks. First by voters and round trip, then by learners, with the first of each of those.

  --voters N,…  --rtt MS,…  --learners N,…    (default 3,5 and 1,5,30 and 1,4,8,29)
  --clients N    each commits 436 bytes, 1 ms after its last ack; an fsync takes 1 ms (default 64)`;

const { values: flags } = parseArgs({
  options: {
    voters: { type: 'string', default: '3,5' },
    rtt: { type: 'string', default: '1,5,30' },
    learners: { type: 'string', default: '1,4,8,29' },
    clients: { type: 'string', default: '64' },
    help: { type: 'boolean', default: false },
  },
});
if (flags.help) {
  console.log(USAGE);
  process.exit(0);
}
const sizes = positives('voters', flags.voters);
const roundTrips = positives('rtt', flags.rtt);
const learnerCounts = positives('learners', flags.learners);
const load = { clients: positive('clients', flags.clients), transactionBytes: 436, clientMs: 1, ms: 1000 };
const first = { voters: sizes[0] as number, roundTripMs: roundTrips[0] as number, learners: 0, fsyncMs: 1 };
if (Math.max(...sizes) > VOTERS_MAX || first.voters + Math.max(...learnerCounts) > MEMBERS_MAX) {
  console.error(`a cluster has at most ${MEMBERS_MAX} members, and ${VOTERS_MAX} of them vote`);
  process.exit(2);
}

const costsOf = async (shape: Shape): Promise<Costs> => (await CalmWorld.start(shape)).measure(load);
const sum = (work: readonly Work[], of: keyof Work): number => work.reduce((all, each) => all + each[of], 0);
const most = (work: readonly Work[], of: keyof Work): number => Math.max(...work.map((each) => each[of]));

const byVoters = table(
  'voters',
  'RTT ms',
  'commits/s',
  'commit ms',
  'commits an append',
  'fsyncs a commit',
  'messages',
  'bytes',
);
for (const voters of sizes) {
  for (const roundTripMs of roundTrips) {
    const { commits, appends, commitMs, work } = await costsOf({ ...first, voters, roundTripMs });
    const each = (of: keyof Work): number => sum(work, of) / commits;
    const pace = [Math.round((commits * 1000) / load.ms), commitMs.toFixed(1), (commits / appends).toFixed(1)];
    byVoters(
      voters,
      roundTripMs,
      ...pace,
      each('fsyncs').toFixed(3),
      each('messages').toFixed(3),
      Math.round(each('valueBytes')),
    );
  }
}

console.log('\ncopies: how many times the log a node sends');
const byLearners = table(
  'learners',
  'commits/s',
  'master: copies',
  'messages/s',
  'busiest other: copies',
  'learner: fsyncs/s',
  'lag ms at most',
);
for (const learners of learnerCounts) {
  const { commits, logBytes, work } = await costsOf({ ...first, learners });
  const [master, others, following] = [work.slice(0, 1), work.slice(1), work.slice(first.voters)];
  const copies = (nodes: readonly Work[]): string => (most(nodes, 'valueBytes') / logBytes).toFixed(1);
  const perSecond = (count: number): number => Math.round((count * 1000) / load.ms);
  byLearners(
    learners,
    perSecond(commits),
    copies(master),
    perSecond(sum(master, 'messages')),
    copies(others),
    perSecond(most(following, 'fsyncs')),
    Math.round(most(following, 'lagMsMax')),
  );
}
