/**
 * A differential test. It runs random schemas and concurrent transactions on a cluster, and compares the master with
 * its replicas, with a restore and with a clone, through every index. The wide scenarios draw their settings, engines and
 * expressions from the server's own lists. A failing scenario is shrunk and printed.
 *
 * PHXSQL_SCHEMAS sets the number of schemas, and PHXSQL_SCHEMA_SEED the first seed.
 */

import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { TestCluster } from '../../support/cluster.ts';
import { WIDE } from '../../support/differential/contents.ts';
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
import { KNOWN_DIFFERENCES } from '../../support/differential/wide/known-differences.ts';
import { readServerLists, type ServerLists } from '../../support/differential/wide/server-lists.ts';
import { allClauses, wideScenarioOf } from '../../support/differential/wide/wide-scenario.ts';
import { count } from '../../support/tier.ts';

const FIRST_SEED = Number(process.env['PHXSQL_SCHEMA_SEED'] ?? 1);
const SCHEMAS = Number(process.env['PHXSQL_SCHEMAS'] ?? count(20, 3));
/** This many schemas share a backup and a restore. */
const GROUP = 10;
const SHRINK_MS_MAX = 600_000;
const TEST_MS_MAX = 3_600_000;

let cluster: TestCluster;
let lists: ServerLists;
beforeAll(async () => {
  cluster = await TestCluster.start({ longLease: true });
  // MySQL can leave rows out of the master's own FULLTEXT index, and the background check reports that.
  cluster.expectDifferences(/./, 'fulltext');
  const { mysql } = await cluster.master();
  lists = await readServerLists(() => cluster.connect(mysql));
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
  const { id, mysql } = await cluster.master();
  const connect = () => (scenario.isWide ? cluster.connect(mysql) : cluster.admin(id));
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
  const schema = `${scenario.isWide ? WIDE : ''}trial${trials}`;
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

test('the wide scenarios have every kind of ALTER, and leave out only the known faults', () => {
  expect(lists.variables.size).toBeGreaterThan(90);
  expect(lists.functions.length).toBeGreaterThan(200);
  expect(lists.tableOptions.length).toBeGreaterThan(30);
  expect(lists.kindsOfAlter.length).toBeGreaterThan(40);
  const clauses = allClauses(lists).join();
  expect(lists.kindsOfAlter.filter((words) => !clauses.includes(words))).toEqual([]);
  const rows = readFileSync(new URL('../../../mysql/REPLICATION-FAULTS.md', import.meta.url), 'utf8')
    .match(/^\|.*/gm)
    ?.join('\n');
  for (const { limit } of KNOWN_DIFFERENCES) expect(rows).toContain(limit);
});

test.each(groups)(
  "the replicas, a restore and a clone have the master's data in the random schemas %d to %d",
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
      const wide = await run(`${WIDE}${seed}`, wideScenarioOf(seed, lists));
      if (wide.fault !== null) await fail(`${WIDE}${seed}`, wide.fault, wide.ran, false);
      scenarios.set(`${WIDE}${seed}`, wide.ran);
      expect(wide.rows).toBeGreaterThan(100);
    }
    const differences = await restore.use((restored) => differencesOfRestore(cluster, restored, [...scenarios.keys()]));
    for (const [schema, fault] of differences) await fail(schema, fault, scenarios.get(schema) as Scenario, true);
    const [replica] = await cluster.replicas();
    await cluster.cli(['node', 'restart', String(replica!.id), '--new-data']);
    for (const schema of scenarios.keys())
      expect(await differenceOfReplicas(cluster, schema), 'in the clone').toBeNull();

    // The comparison would prove nothing if MySQL had refused most statements, or if nothing had been batched.
    expect(total.rows / (last - first + 1)).toBeGreaterThan(200);
    expect(total.batched).toBeGreaterThan(0);
    console.log(`${total.rows} rows were changed, and batches saved ${total.batched} commits.`);
    await cluster.sql(
      (await cluster.master()).rw,
      [...scenarios.keys()].map((each) => `DROP DATABASE ${each}`).join(';'),
    );
  },
  TEST_MS_MAX,
);
