/** Measures how fast a consumer reads a backlog at the dump port, and what ten consumers cost the writers. */
import { parseArgs } from 'node:util';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { encodeBinlogDumpGtid } from '../../../mysql/protocol/command.ts';
import type { HostPort } from '../../support/cluster.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { RawMysql } from '../../support/raw-mysql.ts';
import { median } from '../../support/workloads/writers.ts';
import { positive } from '../flags.ts';
import { startOurs } from '../rigs/ours.ts';
import { PeerMysqld } from '../rigs/peer-mysqld.ts';
import { ACCOUNT, ACCOUNT_STATEMENTS, DATABASE, type Endpoint, type Tables } from '../rigs/rig.ts';
import { measure, prepare, runEvents } from '../sysbench.ts';

const USAGE = `usage: node test/bench/probes/consumers.ts [options]

1. A stock mysqld and a cluster each commit the same backlog of oltp_write_only. One client then reads it from each in turn.
2. The cluster runs oltp_write_only without consumers and with consumers, which are spread over the three dump ports.
The clients discard what they get, so the server sets the pace. The exit status is 1 if a target is missed.

  --transactions N  the size of the backlog (default 100000)
  --consumers N  --seconds N  --rounds N    (default 10, 10, 3)`;

const BACKLOG_RATIO_MIN = 0.5;
const WRITER_COST_MAX = 0.15;
/** One read of the backlog takes less than a second, so a few would be mostly noise. */
const BACKLOG_READS = 15;
const THREADS = 16;
const TABLES: Tables = { count: 4, rows: 5_000 };
const FIRST_SERVER_ID = 5000;

const { values: flags } = parseArgs({
  options: {
    transactions: { type: 'string', default: '100000' },
    consumers: { type: 'string', default: '10' },
    seconds: { type: 'string', default: '10' },
    rounds: { type: 'string', default: '3' },
    help: { type: 'boolean', default: false },
  },
});
if (flags.help) {
  console.log(USAGE);
  process.exit(0);
}
const transactions = positive('transactions', flags.transactions);
const consumers = positive('consumers', flags.consumers);
const [seconds, rounds] = [positive('seconds', flags.seconds), positive('rounds', flags.rounds)];

type Account = Readonly<{ user: string; password: string }>;
type Backlog = Readonly<{ before: string; mark: string }>;

/** Runs a statement, and returns the first value of its result. */
async function run(endpoint: Endpoint, sql: string): Promise<string> {
  const connection = await createConnection(endpoint);
  const [rows] = await connection.query({ sql, rowsAsArray: true }).finally(() => connection.destroy());
  return String((rows as unknown[][])[0]?.[0]);
}

const executedAt = (endpoint: Endpoint): Promise<string> => run(endpoint, 'SELECT @@GLOBAL.gtid_executed');
const commitMark = (endpoint: Endpoint, mark: string): Promise<string> =>
  run(endpoint, `INSERT INTO ${DATABASE}.sbtest1 (c) VALUES ('${mark}')`);

async function writeBacklog(endpoint: Endpoint): Promise<Backlog> {
  await prepare(endpoint, TABLES);
  const backlog = { before: await executedAt(endpoint), mark: 'the end of the backlog' };
  await runEvents(endpoint, 'oltp_write_only', TABLES, THREADS, transactions);
  await commitMark(endpoint, backlog.mark);
  return backlog;
}

async function connect({ host, port }: HostPort, { user, password }: Account): Promise<RawMysql> {
  const client = await RawMysql.open({ host, port }, user, password);
  await client.run("SET @source_binlog_checksum = 'CRC32'");
  return client;
}

/** Starts a dump, and resolves when the mark has arrived. */
function readTo(client: RawMysql, { before, mark }: Backlog, serverId: number): Promise<void> {
  const gtidSet = GtidSet.parse(before).encode();
  client.send(encodeBinlogDumpGtid({ flags: 0, serverId, file: '', position: 4, gtidSet }));
  return client.skipTo(mark);
}

/** Returns the rate in transactions a second. */
async function backlogRate(source: HostPort, account: Account, backlog: Backlog): Promise<number> {
  const client = await connect(source, account);
  const began = performance.now();
  await readTo(client, backlog, FIRST_SERVER_ID);
  const rate = (transactions * 1000) / (performance.now() - began);
  client.close();
  return rate;
}

/** Returns the median rates of the dump port and of a stock mysqld. They take turns, because the machine's speed drifts. */
async function backlogRates(oursRate: () => Promise<number>): Promise<Readonly<{ ours: number; stock: number }>> {
  // Syncs would only make the backlog slower to write.
  const server = await PeerMysqld.start(1, ['sync_binlog=0', 'innodb_flush_log_at_trx_commit=2'], {});
  try {
    await server.query(...ACCOUNT_STATEMENTS, `GRANT REPLICATION SLAVE ON *.* TO ${ACCOUNT.user}@'%'`);
    const endpoint = { host: server.host, port: server.port, ...ACCOUNT };
    const backlog = await writeBacklog(endpoint);
    const [ours, stock]: [number[], number[]] = [[], []];
    for (let read = 0; read < BACKLOG_READS; read += 1) {
      stock.push(await backlogRate(endpoint, ACCOUNT, backlog));
      ours.push(await oursRate());
    }
    return { ours: median(ours), stock: median(stock) };
  } finally {
    await server.remove();
  }
}

const verdict = (isMet: boolean): string => (isMet ? 'met' : 'MISSED');

const rig = await startOurs();
try {
  const { cluster, endpoint } = rig;
  const account = JSON.parse(await cluster.cli(['account', 'replica', 'show', '--json'])) as Account;
  const backlog = await writeBacklog(endpoint);
  await rig.catchUp();
  const { dump } = (await cluster.replicas())[0]!;
  const { ours, stock } = await backlogRates(() => backlogRate(dump, account, backlog));
  const isFast = ours / stock >= BACKLOG_RATIO_MIN;
  console.log(
    `backlog: ${Math.round(ours)} transactions/s from the dump port, ${Math.round(stock)} from a stock mysqld; ` +
      `ratio ${(ours / stock).toFixed(2)}, target at least ${BACKLOG_RATIO_MIN}: ${verdict(isFast)}`,
  );

  const { nodes } = await cluster.status();
  /** The rate counts only if every consumer gets every transaction. */
  const writeRate = async (count: number, round: number): Promise<number> => {
    await rig.catchUp();
    const tail = { before: await executedAt(endpoint), mark: `the end of round ${round} with ${count} consumers` };
    const clients = await Promise.all(
      Array.from({ length: count }, (_, i) => connect(nodes[i % nodes.length]!.dump, account)),
    );
    const write = async (): Promise<number> => {
      const { tps } = await measure(endpoint, 'oltp_write_only', THREADS, seconds, TABLES);
      await commitMark(endpoint, tail.mark);
      return tps;
    };
    const [tps] = await Promise.all([write(), ...clients.map((each, i) => readTo(each, tail, FIRST_SERVER_ID + i))]);
    for (const client of clients) client.close();
    return tps;
  };
  const ratios: number[] = [];
  for (let round = 1; round <= rounds; round += 1) {
    // The order alternates, because the machine's speed drifts.
    const rates = new Map<number, number>();
    for (const count of round % 2 === 1 ? [0, consumers] : [consumers, 0])
      rates.set(count, await writeRate(count, round));
    const [alone, read] = [rates.get(0)!, rates.get(consumers)!];
    console.log(
      `round ${round}: ${Math.round(alone)} commits/s alone, ${Math.round(read)} with ${consumers} consumers`,
    );
    ratios.push(read / alone);
  }
  const cost = 1 - median(ratios);
  const isCheap = cost < WRITER_COST_MAX;
  console.log(
    `${consumers} consumers cost the writers ${(cost * 100).toFixed(1)} %, ` +
      `target less than ${WRITER_COST_MAX * 100} %: ${verdict(isCheap)}`,
  );
  process.exitCode = isFast && isCheap ? 0 : 1;
} finally {
  await rig.down();
}
process.exit();
