/** Measures what outside replicas cost the cluster when they attach to the dump ports of learners. */
import { parseArgs } from 'node:util';
import { DUMP_CLIENTS_MAX } from '../../../binlogsvr/dump/dump-slots.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { encodeBinlogDumpGtid } from '../../../mysql/protocol/command.ts';
import type { HostPort } from '../../support/cluster.ts';
import { RawMysql } from '../../support/raw-mysql.ts';
import { positive } from '../flags.ts';
import { cpuSeconds } from '../proc-usage.ts';
import { startOurs } from '../rigs/ours.ts';
import { DATABASE } from '../rigs/rig.ts';
import { measure, prepare } from '../sysbench.ts';

const USAGE = `usage: node test/bench/probes/fan-out.ts [options]

Three voters and some learners on this machine under oltp_insert: without replicas, and with so many at each learner.
A replica is a client that asks for the binlog and reads it, no mysqld.

  --learners N  --replicas N  --seconds N    (default 4, ${DUMP_CLIENTS_MAX - 1}, 10)`;

const THREADS = 16;
const FIRST_SERVER_ID = 1000;
const LAST_WORDS = 'the last transaction of the benchmark';

const { values: flags } = parseArgs({
  options: {
    learners: { type: 'string', default: '4' },
    // The learner's own mysqld takes a slot too.
    replicas: { type: 'string', default: String(DUMP_CLIENTS_MAX - 1) },
    seconds: { type: 'string', default: '10' },
    help: { type: 'boolean', default: false },
  },
});
if (flags.help) {
  console.log(USAGE);
  process.exit(0);
}
const learnerCount = positive('learners', flags.learners);
const [each, seconds] = [positive('replicas', flags.replicas), positive('seconds', flags.seconds)];

const rig = await startOurs();
const { cluster, endpoint } = rig;
try {
  const founders = (await cluster.status()).nodes.length;
  console.log(`${founders} voters and ${learnerCount} learners`);
  for (let i = 0; i < learnerCount; i += 1) await cluster.cli(['learner', 'add']);
  await prepare(endpoint);
  await measure(endpoint, 'oltp_insert', THREADS, seconds);
  await rig.catchUp();
  const { nodes, master } = await cluster.status();
  const learners = nodes.slice(founders);
  const groups = [
    nodes.filter(({ id }) => id === master),
    nodes.slice(0, founders).filter(({ id }) => id !== master),
    learners,
  ];
  const cpu = (): number[] =>
    groups.map((group) => group.reduce((sum, { pids }) => sum + cpuSeconds(pids.binlogsvr ?? 0), 0) / group.length);
  const run = async (replicas: number): Promise<void> => {
    const before = cpu();
    const { tps, transactions } = await measure(endpoint, 'oltp_insert', THREADS, seconds);
    const [own, follower, learner] = cpu().map((after, i) => Math.round(((after - before[i]!) * 1e6) / transactions));
    const costs = `of the master ${own}, of a follower ${follower}, of a learner ${learner}`;
    console.log(`${replicas} replicas: ${Math.round(tps)} transactions/s; CPU us for each at the binlogsvr ${costs}`);
  };
  await run(0);

  await rig.catchUp();
  const account = JSON.parse(await cluster.cli(['account', 'replica', 'show', '--json'])) as Account;
  const has = GtidSet.parse((await cluster.status()).gtid);
  const ports = learners.flatMap(({ dump }) => Array.from({ length: each }, () => dump));
  const replicas: RawMysql[] = [];
  for (const port of ports) replicas.push(await follow(port, account, FIRST_SERVER_ID + replicas.length, has));
  const allHaveIt = Promise.all(replicas.map((replica) => replica.skipTo(LAST_WORDS)));
  // A replica that is refused, or loses its connection, ends the run.
  await Promise.race([allHaveIt, run(replicas.length)]);
  await cluster.sql(endpoint, `INSERT INTO ${DATABASE}.sbtest1 (c) VALUES ('${LAST_WORDS}')`);
  const committed = performance.now();
  await allHaveIt;
  console.log(`all had the last transaction ${Math.round(performance.now() - committed)} ms after its commit`);
} finally {
  await rig.down();
}
process.exit(0);

type Account = Readonly<{ user: string; password: string }>;

async function follow(port: HostPort, { user, password }: Account, serverId: number, has: GtidSet): Promise<RawMysql> {
  const replica = await RawMysql.open(port, user, password);
  await replica.run("SET @source_binlog_checksum = 'CRC32'");
  replica.send(encodeBinlogDumpGtid({ flags: 0, serverId, file: '', position: 4, gtidSet: has.encode() }));
  return replica;
}
