// Each case runs a statement that MySQL replicates wrongly, asks for a switchover at once, and does nothing else.

import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { atLeast, type MysqlVersion, parseMysqlVersion } from '../../../base/mysql-install.ts';
import { readJournal } from '../../../observe/journal/journal-file.ts';
import type { CheckStatus } from '../../../observe/status/data/check-status.ts';
import type { NodeState } from '../../../observe/status/status.ts';
import { type HostPort, TestCluster } from '../../support/cluster.ts';
import { noOtherMysql, otherMysql } from '../../support/mysql-versions.ts';
import { testMysqlInstall } from '../../support/mysqld.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import {
  BUG_101828,
  commit,
  EMOJI_WITHOUT_A_ROW,
  type Fault,
  OF_INDEXES,
  RENAMED_PARENT_KEY,
  REPAIRED,
  TIME_ZONE,
  visit,
  WITH_LOGGED_CASCADES,
  WITH_OTHER_SETTINGS,
} from './silent-faults.ts';

const NODES = [1, 2, 3];
const COMPRESSED = 'binlog_transaction_compression = true';
const isAtLeast = (version: MysqlVersion): boolean => atLeast(parseMysqlVersion(testMysqlInstall().version)!, version);
const worksHere = ({ since = [8, 0, 0] }: Fault): boolean => isAtLeast(since);
const named = (faults: readonly Fault[]) => faults.filter(worksHere).map((fault) => [fault.name, fault] as const);

let cluster: TestCluster;

/** The tests of a group share a cluster. Each leaves it without differences, schemas and data that was set aside. */
function useCluster(options: () => Promise<Parameters<typeof TestCluster.start>[0]> = async () => ({})): void {
  beforeAll(async () => {
    cluster = await TestCluster.start({ defaultCheck: true, ...(await options()) });
  });
  afterEach(async () => {
    await cluster.healthy();
    for (const schema of schemas.splice(0)) await write(`DROP DATABASE ${schema}`);
    await settled();
    for (const path of NODES.flatMap(setAside)) rmSync(path, { recursive: true });
  });
  afterAll(() => cluster?.destroy());
}

const schemas: string[] = [];
const write = async (sql: string) => cluster.sql((await cluster.master()).rw, sql);
const setAside = (node: number): readonly string[] =>
  readdirSync(cluster.nodeDir(node))
    .filter((name) => name.includes('set-aside'))
    .map((name) => join(cluster.nodeDir(node), name));
const subjectOf = ({ name, differs = 't' }: Fault): string => (differs === 'views' ? differs : `${name}.${differs}`);
const lastResult = (results: readonly unknown[]): string => JSON.stringify(results.at(-1));
const readAt = async (port: HostPort, { name, read }: Fault): Promise<string> =>
  lastResult(await cluster.sql(port, `USE ${name}; ${read}`));
const readOn = async (node: number, { name, read }: Fault): Promise<string> =>
  lastResult(await cluster.adminQuery(node, `USE ${name}; ${read}`));
const readOnAll = (fault: Fault): Promise<string[]> => Promise.all(NODES.map((node) => readOn(node, fault)));
const found = (table: string) => (check: CheckStatus) => check.differences.some((each) => each.table === table);

async function settled(): Promise<void> {
  await cluster.untilCheck('equal and proved nodes', ({ differences, unproved }) => !differences.length && !unproved);
  await cluster.converged();
}

/** Creates the tables, and returns the master once the replicas are proved in them. */
async function prepare({ name, tables }: Pick<Fault, 'name' | 'tables'>): Promise<NodeState> {
  cluster.expectDifferences(new RegExp(`^${name}\\.`));
  schemas.push(name);
  await write(`CREATE DATABASE ${name}; USE ${name}; ${tables}`);
  await cluster.converged();
  await settled();
  return await cluster.healthyMaster();
}

async function switchOver(from: NodeState, ...args: readonly string[]): Promise<void> {
  expect(await cluster.cli(['switchover', ...args])).toContain(`has taken over from node ${from.id}`);
}

/** Returns what the replicas give once they have the master's transactions. One that is being repaired gives nothing. */
async function readOnReplicas(master: NodeState, fault: Fault): Promise<readonly string[]> {
  const [row] = await cluster.adminQuery(master.id, 'SELECT @@gtid_executed AS gtids');
  const read = `DO WAIT_FOR_EXECUTED_GTID_SET('${row?.['gtids']}'); ${fault.read}`;
  const replicas = NODES.filter((node) => node !== master.id);
  const results = await Promise.allSettled(replicas.map((node) => readOn(node, { ...fault, read })));
  return results.flatMap((each) => (each.status === 'fulfilled' ? each.value : []));
}

/** Returns every result that a client gets until `work` has ended. */
async function readDuring(work: Promise<unknown>, port: HostPort, fault: Fault): Promise<readonly string[]> {
  const results = new Set<string>();
  let hasEnded = false;
  const look = async (): Promise<boolean> => {
    // A switchover may end the session.
    await readAt(port, fault).then(results.add.bind(results), () => {});
    return hasEnded;
  };
  const reading = eventually('the end of the repairs', look, { everyMs: 200, limitMs: 600_000 });
  try {
    await work;
  } finally {
    hasEnded = true;
    await reading;
  }
  return [...results.add(await readAt(port, fault))];
}

async function expectRepair(fault: Fault): Promise<void> {
  const table = subjectOf(fault);
  if (table === 'views') cluster.expectDifferences(/^views$/);
  const first = await prepare(fault);
  await commit(cluster, fault);
  const read = await readAt(first.rw, fault);
  const [results, ofReplicas] = await Promise.all([
    readDuring(switchOver(first).then(settled), first.rw, fault),
    readOnReplicas(first, fault),
  ]);
  expect(
    ofReplicas.filter((each) => each !== read),
    'the replicas have differed',
  ).not.toEqual([]);
  expect(results, 'what clients have read').toEqual([read]);
  expect(await readOnAll(fault)).toEqual([read, read, read]);
  const events = await readJournal(cluster.nodeDir(first.id), 0, 100_000);
  expect(events.filter(({ facts }) => facts['alarm'] === true).map(({ facts }) => facts['table'])).toContain(table);
  expect(NODES.map((node) => setAside(node).length)).toEqual(NODES.map((node) => Number(node !== first.id)));
}

describe.runIf(FULL)('the cluster repairs', () => {
  describe('with its default settings', () => {
    useCluster();
    test.each(named(REPAIRED))('%s', (_, fault) => expectRepair(fault));
  });

  describe.runIf(isAtLeast([9, 6, 0]))('with logged cascades', () => {
    useCluster(async () => ({ config: `[mysqld]\ninnodb_native_foreign_keys = false\n${COMPRESSED}` }));
    test.each(named(WITH_LOGGED_CASCADES))('%s', (_, fault) => expectRepair(fault));
  });

  describe('with names in lower case and a compressed binlog', () => {
    useCluster(async () => ({ config: `[mysqld]\nlower_case_table_names = 1\n${COMPRESSED}` }));
    test.each(named(WITH_OTHER_SETTINGS))('%s', (_, fault) => expectRepair(fault));
  });

  describe.runIf(FULL && noOtherMysql() === '')('on MySQL 8.4.2', () => {
    useCluster(async () => ({ mysql: (await otherMysql('8.4.2')).root }));
    test('bug_101828', () => expectRepair(BUG_101828));
  });
});

/** These rows of docs/LIMITS.md are about what no binlog has. */
const UNLOGGED = {
  histogram: 'UPDATE HISTOGRAM',
  plugin: 'INSTALL PLUGIN',
  counter: 'A rolled-back INSERT',
  block: 'FAILED_LOGIN_ATTEMPTS',
} as const;
const UNSEEN_EMOJI = 'no row has that member yet';

describe.runIf(FULL)('what remains for the user', () => {
  useCluster();

  test('a difference that comes back keeps the master in place, and status asks for a decision', async () => {
    const fault = { ...TIME_ZONE, name: 'comes_back' };
    await expectRepair(fault);
    const second = await cluster.healthyMaster();
    await commit(cluster, { ...fault, statement: visit(2) });
    const read = await readAt(second.rw, fault);
    expect(await cluster.refused('switchover')).toContain('Nothing is repaired by itself');
    expect(await cluster.status()).toMatchObject({ master: second.id, check: { repair: { state: 'operator' } } });
    expect(await readAt(second.rw, fault)).toBe(read);
    await commit(cluster, { ...fault, statement: 'ALTER TABLE t DROP day' });
    await settled();
  });

  test.each(named(OF_INDEXES))('%s gives a warning, which a rebuild ends', async (_, fault) => {
    const first = await prepare(fault);
    await commit(cluster, fault);
    const read = await readAt(first.rw, fault);
    await switchOver(first);
    expect(await readAt(first.rw, fault)).not.toBe(read);
    const check = await cluster.untilCheck('the warning', found(subjectOf(fault)));
    expect(check).toMatchObject({ differences: [{ aspect: 'fulltext' }], repair: null });
    await commit(cluster, { ...fault, statement: 'ALTER TABLE t FORCE' });
    await settled();
    expect(new Set(await readOnAll(fault)).size).toBe(1);
    expect(NODES.flatMap(setAside)).toEqual([]);
  });

  test.runIf(!worksHere(EMOJI_WITHOUT_A_ROW))(`an emoji is lost if ${UNSEEN_EMOJI}`, async () => {
    const first = await prepare(EMOJI_WITHOUT_A_ROW);
    const tryIt = () =>
      commit(cluster, { ...EMOJI_WITHOUT_A_ROW, statement: "BEGIN; INSERT INTO t VALUES (1, '👍'); ROLLBACK" });
    await commit(cluster, EMOJI_WITHOUT_A_ROW);
    await tryIt();
    await switchOver(first);
    await expect(tryIt()).rejects.toMatchObject({ errno: 1265 });
  });

  test('after a parent key is renamed in place, only a mysqld that has restarted runs its cascades', async () => {
    const fault = RENAMED_PARENT_KEY;
    const first = await prepare(fault);
    await commit(cluster, fault);
    await cluster.converged();
    const restarted = NODES.find((node) => node !== first.id) as number;
    await cluster.cli(['node', 'restart', String(restarted)]);
    await settled();
    await commit(cluster, { ...fault, statement: 'DELETE FROM p WHERE id = 1' });
    const read = await readAt(first.rw, fault);
    expect(JSON.parse(read)).toHaveLength(3);
    expect((await readOnReplicas(first, fault)).filter((each) => each !== read)).toHaveLength(1);
    // The switchover does not compare this table, but it is refused if the check has come first.
    await cluster.output('switchover', String(restarted));
    await eventually('the repair', () => setAside(restarted).length === 1, { limitMs: 400_000 });
    await settled();
    expect(await readOnAll(fault)).toEqual([read, read, read]);
  });

  test(`the next master lacks what ${UNLOGGED.histogram} has built, and the switchover says so`, async () => {
    const tables = 'CREATE TABLE t (id INT PRIMARY KEY, v INT); INSERT INTO t VALUES (1, 1)';
    await prepare({ name: 'histogram', tables });
    const histograms = 'SELECT COLUMN_NAME AS name FROM information_schema.COLUMN_STATISTICS';
    await write('ANALYZE TABLE histogram.t UPDATE HISTOGRAM ON v');
    expect(await write(histograms)).toEqual([{ name: 'v' }]);
    const { text } = await cluster.exit(['switchover', '--dir', cluster.dir], true);
    expect(text).toContain('ANALYZE TABLE `histogram`.`t` UPDATE HISTOGRAM ON `v`');
    expect(await write(histograms)).toEqual([]);
  });

  test(`${UNLOGGED.counter} uses up an id only on its master`, async () => {
    const first = await prepare({ name: 'counter', tables: 'CREATE TABLE t (id SERIAL)' });
    const nextId = async (): Promise<string> =>
      JSON.stringify((await write('BEGIN; INSERT INTO counter.t VALUES (); SELECT id FROM counter.t; ROLLBACK'))[2]);
    const used = await nextId();
    expect(await nextId()).not.toBe(used);
    await switchOver(first);
    expect(await nextId()).toBe(used);
  });

  test(`${UNLOGGED.block} blocks an account only on its master`, async () => {
    const tables = "CREATE USER app IDENTIFIED BY 'right' FAILED_LOGIN_ATTEMPTS 1 PASSWORD_LOCK_TIME 1";
    const first = await prepare({ name: 'block', tables });
    const logIn = async (password: string) =>
      (await cluster.connect(first.rw, undefined, { user: 'app', password })).destroy();
    await expect(logIn('wrong')).rejects.toMatchObject({ errno: 3955 });
    await expect(logIn('right')).rejects.toMatchObject({ errno: 3955 });
    await switchOver(first);
    await logIn('right');
  });
});

test.runIf(FULL)(`${UNLOGGED.plugin} reaches no replica, and the check reports that later`, async () => {
  await using own = await TestCluster.start({ defaultCheck: true });
  own.expectDifferences(/^plugins$/);
  const first = await own.healthyMaster();
  await own.sql(first.rw, "INSTALL PLUGIN auth_socket SONAME 'auth_socket.so'");
  await own.converged();
  const plugins = "SELECT 1 FROM information_schema.PLUGINS WHERE PLUGIN_NAME = 'auth_socket'";
  for (const node of NODES) expect(await own.adminQuery(node, plugins)).toHaveLength(Number(node === first.id));
  // The switchover does not compare plugins, but it waits for a repair if the check has come first.
  await own.cli(['switchover']);
  await eventually('the alarm', async () => {
    const journals = await Promise.all(NODES.map((node) => readJournal(own.nodeDir(node), 0, 100_000)));
    return journals.flat().some(({ facts }) => facts['alarm'] === true && facts['table'] === 'plugins');
  });
});

test('each row of the tables of silent differences has a case', () => {
  const rowsIn = (file: string, heading: string): readonly string[] => {
    const text = readFileSync(new URL(`../../../${file}`, import.meta.url), 'utf8');
    const [table = ''] = /(?:^\|.*\n)+/m.exec(text.slice(text.indexOf(`\n${heading}\n`))) ?? [];
    return table.trimEnd().split('\n').slice(2);
  };
  const rows = [
    ...rowsIn('mysql/REPLICATION-FAULTS.md', '### After DDL'),
    ...rowsIn('mysql/REPLICATION-FAULTS.md', '### After a write'),
    ...rowsIn('docs/LIMITS.md', '### What the cluster cannot repair'),
  ];
  const faults = [...REPAIRED, ...WITH_LOGGED_CASCADES, BUG_101828, ...OF_INDEXES, RENAMED_PARENT_KEY];
  const cited = [...faults.map(({ row }) => row), ...Object.values(UNLOGGED), UNSEEN_EMOJI];
  expect(rows.filter((row) => !cited.some((words) => row.includes(words)))).toEqual([]);
  expect(cited.filter((words) => !rows.some((row) => row.includes(words)))).toEqual([]);
});
