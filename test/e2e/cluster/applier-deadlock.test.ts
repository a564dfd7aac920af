// Replicas and restores get past workers that wait for each other, and only report all other waits.

import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { ONE_WORKER_TEXT } from '../../../base/text/applier-text.ts';
import { readWorkers } from '../../../mysqld/applier/worker-waits.ts';
import { TestCluster } from '../../support/cluster.ts';
import {
  beginRestore,
  countLogged,
  differenceOfReplicas,
  differencesOfRestore,
  rescuesOf,
  withBacklog,
  withNode,
} from '../../support/differential/copies.ts';
import { EXTRA } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { deadlocks, filling, GAP_CONFLICTS, writeGapConflicts } from '../../support/workloads/gap-conflicts.ts';

let cluster: TestCluster;
let master: number;
beforeAll(async () => {
  // No timeout ends a wait here, so a replica that converges has been helped.
  const config = '[mysqld]\ninnodb_lock_wait_timeout = 100000\n[flow]\nkill_blockers_after_ms = 0\n';
  cluster = await TestCluster.start({ config, longLease: true });
  // MySQL can leave rows out of the master's own FULLTEXT index, and the background check reports that.
  cluster.expectDifferences(/full_text/, 'fulltext');
  master = (await cluster.master()).id;
});
afterAll(() => cluster?.destroy());

const run = (sql: string) => cluster.adminQuery(master, sql);
const workersOf = (id: number) => withNode(cluster, id, readWorkers);

test('the status and the journal name a flush that waits for a long SELECT', async () => {
  await run('CREATE DATABASE flushed; CREATE TABLE flushed.t (id INT PRIMARY KEY); INSERT INTO flushed.t VALUES (1)');
  await cluster.converged();
  await cluster.healthy();
  const { id, mysql } = (await cluster.replicas())[0]!;
  const reader = (await cluster.connect(mysql)).on('error', () => {});
  onTestFinished(() => reader.destroy());
  const reading = reader.query("SELECT SLEEP(600), 'a secret' FROM flushed.t").catch(() => {});
  const sleeps = `SELECT 1 FROM performance_schema.threads
    WHERE PROCESSLIST_ID = ${reader.threadId} AND PROCESSLIST_STATE = 'User sleep'`;
  await eventually('the SELECT runs', async () => (await cluster.adminQuery(id, sleeps)).length > 0);
  await run('FLUSH TABLES');
  const blocker = `session ${reader.threadId} .* keeps flushed.t open`;
  const named = new RegExp(`no progress for .* transaction \\S+:\\d+ in state "Waiting for table flush"; ${blocker}`);
  const warning = async () => (await cluster.status()).warnings.find((text) => text.includes('no progress'));
  const said = await eventually('the status names the wait', warning);
  expect(said).toMatch(named);
  const [, flags = '', statement = ''] = /`phxsql (.*) "(.*)"`/.exec(said) ?? [];
  await cluster.cli([...flags.split(' '), statement]);
  await reading;
  await eventually('the warning is gone', async () => (await warning()) === undefined);
  const events = await cluster.cli(['events', '--kind', 'applier']);
  expect(events).toMatch(named);
  expect(events.match(/no progress|wait has ended/g)).toEqual(['no progress', 'wait has ended']);
  expect(events).not.toContain('a secret');
});

async function expectNoRestartBeside(rows: number): Promise<void> {
  await run(`CREATE DATABASE waits; CREATE TABLE waits.t (${GAP_CONFLICTS.changed_ids.columns});
    INSERT INTO waits.t VALUES (1, 'a'), (2, 'c'), (3, 'e')`);
  await cluster.converged();
  const { id } = (await cluster.replicas())[0]!;
  const threads = async () => new Set((await workersOf(id)).map(({ thread }) => thread));
  const before = await threads();
  const reader = await cluster.admin(id);
  await reader.query('BEGIN; SELECT * FROM waits.t WHERE id = 3 FOR SHARE');
  // The second transaction waits for a gap of the first, and the third for its turn to commit.
  await run(`BEGIN; UPDATE waits.t SET id = -2 WHERE id = 2; DELETE FROM waits.t WHERE id = 3;
    ${filling('waits.t', 100, rows)}; COMMIT`);
  const waitedFor = (ms: number) => async () => (await workersOf(id)).some(({ ageMs }) => ageMs > ms);
  await eventually('the applier waits for the reader', waitedFor(500));
  await run("INSERT INTO waits.t VALUES (4, 'd'); INSERT INTO waits.t VALUES (5, 'z')");
  await eventually('the agent has had time to look', waitedFor(3000));
  await reader.query('COMMIT');
  reader.destroy();
  await cluster.converged();
  expect(await threads()).toEqual(before);
  await run('DROP DATABASE waits');
}

test("a reader's lock and a long transaction do not restart the applier", () => expectNoRestartBeside(1000));
test("a reader's lock and 200,000 rows do not restart the applier", EXTRA, () => expectNoRestartBeside(200_000));

test('a replica gets through a backlog of deadlocks, and then has all its workers again', async () => {
  await run('CREATE DATABASE cycles');
  // The scheduler decides whether the workers meet.
  for (let round = 0; (await countLogged(cluster, 'deadlocked')) === 0; round += 1) {
    expect(round).toBeLessThan(10);
    await withBacklog(cluster, () => run(deadlocks(`cycles.t${round}`, 4)));
    await cluster.converged();
  }
  expect(new Set(await cluster.checksums('cycles')).size).toBe(1);
  for (const { id } of await cluster.replicas()) {
    await eventually('all workers run', async () => (await workersOf(id)).length === 16);
  }
  expect(await rescuesOf(cluster)).toEqual([]);
});

test.each(Object.entries(GAP_CONFLICTS))('replicas and a restore apply %s', EXTRA, async (schema, workload) => {
  using restore = await beginRestore(cluster);
  await run(`CREATE DATABASE ${schema}`);
  for (let round = 0; round < 4; round += 1) {
    await withBacklog(cluster, () =>
      writeGapConflicts(() => cluster.admin(master), `${schema}.t${round}`, workload, 60),
    );
    await cluster.converged();
  }
  expect(await differenceOfReplicas(cluster, schema)).toBeNull();
  expect(await restore.use((restored) => differencesOfRestore(cluster, restored, [schema]))).toEqual(new Map());
  expect(await rescuesOf(cluster)).toEqual([]);
});

test('a restore gets through an archive of deadlocks', EXTRA, async () => {
  using restore = await beginRestore(cluster);
  await run(`CREATE DATABASE archived; ${deadlocks('archived.t', 10)}`);
  await restore.use(async (restored, output) => {
    expect(output).toContain(ONE_WORKER_TEXT.slice(1));
    expect(await differencesOfRestore(cluster, restored, ['archived'])).toEqual(new Map());
  });
});
