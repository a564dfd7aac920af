/**
 * A differential test. It runs random schemas and concurrent transactions on a cluster, and compares the master with
 * its replicas and with a restore, through every index. A failing scenario is shrunk and printed.
 *
 * PHXSQL_SCHEMAS sets the number of schemas, and PHXSQL_SCHEMA_SEED the first seed.
 */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { TestCluster } from '../../support/cluster.ts';
import {
  beginRestore,
  differenceOfReplicas,
  differencesOfRestore,
  rescuesOf,
  withBacklog,
} from '../../support/differential/copies.ts';
import {
  runSetup,
  runTransactions,
  type Scenario,
  STRETCH,
  scenarioOf,
  scenarioText,
  shrink,
} from '../../support/differential/scenario.ts';
import { count } from '../../support/tier.ts';

const FIRST_SEED = Number(process.env['PHXSQL_SCHEMA_SEED'] ?? 1);
const SCHEMAS = Number(process.env['PHXSQL_SCHEMAS'] ?? count(20, 3));
/** This many schemas share a backup and a restore. */
const GROUP = 10;
const SHRINK_MS_MAX = 600_000;
const TEST_MS_MAX = 3_600_000;

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.start({ longLease: true });
  // MySQL can leave rows out of the master's own FULLTEXT index, and the background check reports that.
  cluster.expectDifferences(/./, 'fulltext');
});
afterAll(() => cluster?.destroy());

/** Returns by how many the log's transactions exceed the commits of the replica that gets backlogs. */
async function savedCommits(): Promise<number> {
  const { gtid } = await cluster.converged();
  const [replica] = await cluster.replicas();
  const [row] = await cluster.adminQuery<{ Value: string }>(replica!.id, "SHOW GLOBAL STATUS LIKE 'Com_commit'");
  return GtidSet.parse(gtid).count() - Number(row?.Value);
}

/** Returns the scenario in the order in which it ran, and what went wrong on the replicas, if anything did. */
async function run(schema: string, scenario: Scenario) {
  const rescuesBefore = await rescuesOf(cluster);
  const { id } = await cluster.master();
  const connect = () => cluster.admin(id);
  await runSetup(connect, schema, scenario);
  const done = { transactions: [] as Scenario['transactions'], rows: 0, batched: 0 };
  const compare = async () => {
    for (let at = 0; at < scenario.transactions.length; at += STRETCH) {
      const stretch = { ...scenario, transactions: scenario.transactions.slice(at, at + STRETCH) };
      const before = await savedCommits();
      const { ended, rows } = await withBacklog(cluster, () => runTransactions(connect, schema, stretch));
      done.transactions = [...done.transactions, ...ended];
      done.rows += rows;
      // The first two stretches have neither DDL nor XA, which Com_commit does not count.
      if (at < 2 * STRETCH) done.batched += (await savedCommits()) - before;
    }
    return await differenceOfReplicas(cluster, schema);
  };
  const difference = await compare().catch(String);
  const rescue = (await rescuesOf(cluster)).find((line) => !rescuesBefore.includes(line));
  const fault =
    rescue === undefined ? difference : `a node was re-cloned, or its mysqld ended (${difference})\n${rescue}`;
  return { ...done, ran: { ...scenario, transactions: done.transactions }, fault };
}

let trials = 0;
async function failsAgain(scenario: Scenario, inRestore: boolean): Promise<boolean> {
  trials += 1;
  const schema = `trial${trials}`;
  if (!inRestore) return (await run(schema, scenario)).fault !== null;
  using restore = await beginRestore(cluster);
  await run(schema, scenario);
  const differences = restore.use((restored) => differencesOfRestore(cluster, restored, [schema]));
  return await differences.then(({ size }) => size > 0, Boolean);
}

async function fail(schema: string, fault: string, scenario: Scenario, inRestore: boolean): Promise<never> {
  console.error(`In schema ${schema}, ${fault}\nShrinking it.`);
  const until = Date.now() + SHRINK_MS_MAX;
  const smallest = await shrink(scenario, async (each) => Date.now() < until && (await failsAgain(each, inRestore)));
  // CI keeps only the end of the output, so the scenario must not come after the fault.
  console.error(`This is the smallest scenario that failed:\n${scenarioText(smallest)}`);
  const size = `${smallest.transactions.length} of ${scenario.transactions.length} transactions`;
  throw new Error(`In schema ${schema}, ${fault}\nAfter ${trials} trials, the scenario has ${size}.`);
}

const groups = Array.from({ length: Math.ceil(SCHEMAS / GROUP) }, (_, i) => [
  FIRST_SEED + i * GROUP,
  FIRST_SEED + Math.min(SCHEMAS, (i + 1) * GROUP) - 1,
]) as [number, number][];

test.each(groups)(
  "the replicas and a restore have the master's data in the random schemas %d to %d",
  async (first, last) => {
    using restore = await beginRestore(cluster);
    const scenarios = new Map<string, Scenario>();
    const total = { rows: 0, batched: 0 };
    for (let seed = first; seed <= last; seed += 1) {
      const { ran, rows, batched, fault } = await run(`seed${seed}`, scenarioOf(seed));
      if (fault !== null) await fail(`seed${seed}`, fault, ran, false);
      scenarios.set(`seed${seed}`, ran);
      total.rows += rows;
      total.batched += batched;
    }
    const differences = await restore.use((restored) => differencesOfRestore(cluster, restored, [...scenarios.keys()]));
    for (const [schema, fault] of differences) await fail(schema, fault, scenarios.get(schema) as Scenario, true);

    // The comparison would prove nothing if MySQL had refused most statements, or if nothing had been batched.
    expect(total.rows / scenarios.size).toBeGreaterThan(200);
    expect(total.batched).toBeGreaterThan(0);
    console.log(`${total.rows} rows were changed, and batches saved ${total.batched} commits.`);
    await cluster.sql(
      (await cluster.master()).rw,
      [...scenarios.keys()].map((each) => `DROP DATABASE ${each}`).join(';'),
    );
  },
  TEST_MS_MAX,
);
