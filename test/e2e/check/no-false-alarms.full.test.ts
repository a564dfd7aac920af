/**
 * Compares the nodes beside the differential test's workload, while nodes restart, switch over and are re-cloned. That
 * must raise no alarm. The background check must then find the smallest change of one value in each schema.
 *
 * PHXSQL_SCHEMAS sets the number of schemas, and PHXSQL_SCHEMA_SEED the first seed.
 */
import { afterAll, beforeAll, expect, onTestFailed, test } from 'vitest';
import { isAlarm } from '../../../base/check/check-state.ts';
import { Prng } from '../../../base/prng.ts';
import { FINDINGS_MAX } from '../../../observe/check/findings.ts';
import { TestCluster } from '../../support/cluster.ts';
import { compareNodes } from '../../support/compare-nodes.ts';
import { contentsAt } from '../../support/differential/copies.ts';
import { runSetup, runTransactions, type Scenario, STRETCH, scenarioOf } from '../../support/differential/scenario.ts';
import { SMALLEST_CHANGES } from '../../support/differential/smallest-changes.ts';
import { writeUnlogged } from '../../support/faults/unlogged.ts';
import { count } from '../../support/tier.ts';

const FIRST_SEED = Number(process.env['PHXSQL_SCHEMA_SEED'] ?? 1);
const SCHEMAS = Number(process.env['PHXSQL_SCHEMAS'] ?? count(20, 3));
/** At full load, `verify` would leave little of two cores to the workload. */
const VERIFY_LOAD = 15;
const TEST_MS_MAX = 1_800_000;

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.start({
    config: '[check]\nmax_cpu_percent = 100\npause_ms = 1000\n',
    defaultCheck: true,
  });
  // MySQL does leave rows out of a FULLTEXT index in this workload. `expectTrueWarnings` looks at those that remain.
  cluster.expectDifferences(/./, 'fulltext');
});
afterAll(() => cluster?.destroy());

type Schema = Readonly<{ name: string; seed: number; scenario: Scenario }>;

/** The background check rests for a second after each snapshot, so `verify` runs over and over beside it. */
async function whileComparing<T>(work: Promise<T>): Promise<T> {
  let isOver = false;
  const compare = async (): Promise<void> => {
    while (!isOver) expect((await compareNodes(cluster, '', VERIFY_LOAD)).differences).toEqual([]);
  };
  const ended = work.finally(() => {
    isOver = true;
  });
  return (await Promise.all([ended, compare()]))[0];
}

/** Returns the number of rows that were changed. */
async function runWithFaults(schemas: readonly Schema[], random: Prng): Promise<number> {
  const faults = ['restart', 'none', 'switchover', 're-clone', 'none'] as const;
  const shift = random.below(faults.length);
  let rows = 0;
  for (const stretch of faults.keys()) {
    const fault = faults[(stretch + shift) % faults.length];
    // The workload's sessions do not survive a change of master, so they begin after it.
    if (fault === 'switchover') await cluster.cli(['switchover', '--timeout', '120']);
    await cluster.converged();
    const master = (await cluster.master()).id;
    const replica = String(random.pick(await cluster.replicas()).id);
    const write = async (): Promise<void> => {
      for (const { name, scenario } of schemas) {
        const transactions = scenario.transactions.slice(stretch * STRETCH, (stretch + 1) * STRETCH);
        rows += (await runTransactions(() => cluster.admin(master), name, { ...scenario, transactions })).rows;
      }
    };
    await Promise.all([
      write(),
      fault === 'restart' && cluster.cli(['node', 'restart', replica]),
      fault === 're-clone' && cluster.cli(['repair', replica, '--from', String(master)]),
    ]);
    await cluster.converged();
  }
  return rows;
}

/** Everything can be compared, and a warning means that the nodes' indexes do find different rows. Returns their tables. */
async function expectTrueWarnings(): Promise<ReadonlySet<string>> {
  const { warnings, ...result } = await compareNodes(cluster);
  expect(result).toMatchObject({ differences: [], leftOut: new Map(), skipped: new Map() });
  for (const { table, node, right } of warnings) {
    const faultsAt = async (id: number): Promise<readonly string[]> =>
      (await contentsAt(cluster, id, table.split('.')[0]!)).indexFaults.filter((each) =>
        each.includes(` of ${table},`),
      );
    expect(await faultsAt(node), table).not.toEqual(await faultsAt(right[0]!));
  }
  return new Set(warnings.map(({ table }) => table));
}

/** With these settings and without triggers, an UPDATE changes nothing but the column that it names. */
const NO_SIDE_EFFECTS = 'SET timestamp = 1e9, foreign_key_checks = 0';

/** Gives one table a column of a random type on all nodes, and returns the statement that changes its value. */
async function prepareChange({ name, seed }: Schema): Promise<Readonly<{ table: string; sql: string }>> {
  const random = new Prng(seed);
  const [type, from, to] = random.pick(SMALLEST_CHANGES);
  const { id } = await cluster.master();
  const tables = await cluster.adminQuery(id, `SHOW TABLES FROM ${name} LIKE 't_'`);
  const table = `${name}.${Object.values(random.pick(tables))[0]}`;
  const triggers = await cluster.adminQuery(id, `SHOW TRIGGERS FROM ${name}`);
  const statements = [
    NO_SIDE_EFFECTS,
    ...triggers.map((row) => `DROP TRIGGER ${name}.${row['Trigger']}`),
    `ALTER TABLE ${table} ADD planted ${type}`,
    `INSERT INTO ${table} (id, a, b, s, planted) VALUES (9000, 9000, 9000, 'apple berry', ${from})`,
  ];
  await cluster.adminQuery(id, statements.join('; '));
  return { table, sql: `UPDATE ${table} SET planted = ${to} WHERE id = 9000` };
}

/** No log says what an applier waits for. */
async function printWaits(): Promise<void> {
  const queries = ['SHOW FULL PROCESSLIST', 'XA RECOVER', 'TABLE sys.innodb_lock_waits', 'SHOW REPLICA STATUS'];
  for (const { id } of await cluster.replicas()) {
    for (const sql of queries)
      console.log(`node ${id}, ${sql}:`, JSON.stringify(await cluster.adminQuery(id, sql).catch(String)));
  }
}

/** A round has as many schemas as the check reports differences at once. */
const rounds = Array.from({ length: Math.ceil(SCHEMAS / FINDINGS_MAX) }, (_, i) => [
  FIRST_SEED + i * FINDINGS_MAX,
  FIRST_SEED + Math.min(SCHEMAS, (i + 1) * FINDINGS_MAX) - 1,
]) as [number, number][];

test.each(rounds)(
  'the check finds the planted changes, and nothing else, in the random schemas %d to %d',
  async (first, last) => {
    onTestFailed(printWaits);
    const random = new Prng(first);
    const seeds = Array.from({ length: last - first + 1 }, (_, i) => first + i);
    const schemas = seeds.map((seed) => ({ name: `seed${seed}`, seed, scenario: scenarioOf(seed) }));
    const { id } = await cluster.master();
    for (const { name, scenario } of schemas) await runSetup(() => cluster.admin(id), name, scenario);
    expect((await whileComparing(runWithFaults(schemas, random))) / schemas.length).toBeGreaterThan(200);
    const changes = [];
    for (const schema of schemas) changes.push(await prepareChange(schema));
    await cluster.converged();
    // The check looks at each warning again every second, which would make its passes take minutes.
    for (const table of await expectTrueWarnings()) {
      await cluster.adminQuery((await cluster.master()).id, `${NO_SIDE_EFFECTS}; ALTER TABLE ${table} FORCE`);
    }
    await cluster.nextPass();
    await cluster.requireNoAlarm();

    const tables = changes.map(({ table }) => table).sort();
    const wrong = random.pick(await cluster.replicas()).id;
    await cluster.keepDifferences(new RegExp(`^(${tables.join('|')})$`), 'rows');
    await writeUnlogged(cluster, wrong, NO_SIDE_EFFECTS, ...changes.map(({ sql }) => sql));
    const { differences, differing } = await cluster.untilCheck(
      `an alarm for each of ${tables}`,
      (check) => check.differences.filter(isAlarm).length >= tables.length,
    );
    expect(
      differences
        .filter(isAlarm)
        .map(({ table }) => table)
        .sort(),
    ).toEqual(tables);
    expect(differing).toEqual([wrong]);

    await cluster.sql((await cluster.master()).rw, schemas.map(({ name }) => `DROP DATABASE ${name}`).join('; '));
    await cluster.untilCheck('the end of the alarms', (check) => check.differences.length === 0);
  },
  TEST_MS_MAX,
);
