/**
 * Runs real change data capture tools at once against one cluster under load, through a switchover, a killed master
 * and the loss of the node that they are attached to. PHXSQL_CLIENTS=short runs only zongji. The tests of this file
 * depend on their order.
 */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { getProduct, type Product } from '../../examples/redis-cache/products.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { allPids } from '../../observe/pids/pids-file.ts';
import type { NodeState } from '../../observe/status/status.ts';
import { kill, TestCluster } from '../support/cluster.ts';
import { eventually } from '../support/wait.ts';
import { Writers } from '../support/workloads/writers.ts';
import { CacheExample } from './cdc/cache-example.ts';
import { GH_OST, GhOst } from './cdc/gh-ost.ts';
import { OneAddress } from './cdc/one-address.ts';
import { keyOf, RunningTool } from './cdc/running-tool.ts';
import { type Order, TOOLS, type Tool } from './cdc/tools.ts';

const SHORT = process.env['PHXSQL_CLIENTS'] === 'short';
const MIGRATES = !SHORT && GH_OST !== null;
const NO_MIGRATION = SHORT ? 'this is the short form' : 'gh-ost is not on the PATH';
const CDC = { user: 'cdc', password: 'cdc-password' };
const APP = { user: 'app', password: 'app-password' };
/** Debezium waits for up to two minutes before it reconnects. */
const WAIT_MS = 200_000;
/** With this pause, four writers can reach the rate at which replicas apply batches. */
const WRITER_PAUSE_MS = 10;
/** gh-ost copies rows only while it has no changes to apply, and it applies them in one session. */
const HISTORY_PAUSE_MS = 200;

const tools = TOOLS.filter(({ short }) => short || !SHORT);
const dir = mkdtempSync(join(tmpdir(), 'phx-cdc-'));
const cleanup = new AsyncDisposableStack();
const running = new Map<Tool, RunningTool>();
let cluster: TestCluster;
/** The tools are attached to the node `doomed` until it is lost. Applications use the ports of `survivor`. */
let doomed: NodeState;
let survivor: NodeState;
let address: OneAddress;
let writers: Writers;
/** A tool that begins at the current position may lack these rows, and no others. */
let beforeAttaching: ReadonlySet<string>;
let ghOst: GhOst;
let historyWriters: Writers;
let cache: CacheExample;
let cacheGeneration: string;

beforeAll(async () => {
  cleanup.defer(() =>
    process.env['PHXSQL_TEST_KEEP'] ? console.log(`kept ${dir}`) : rmSync(dir, { recursive: true }),
  );
  const commands = await Promise.all(tools.map((tool) => tool.install()));
  cluster = cleanup.use(await TestCluster.start());
  [doomed, survivor] = (await cluster.replicas()) as [NodeState, NodeState];
  await createAccountsAndTables();
  address = cleanup.use(await OneAddress.open(doomed.dump));
  writers = await Writers.start(cluster, 4, [survivor.rw], 'shop.orders', WRITER_PAUSE_MS);
  cleanup.defer(() => writers.stop());
  await eventually('rows for a snapshot', () => writers.acked.size >= 100);

  const env = { DB_PORT: String(address.port), DB_USER: CDC.user, DB_PASSWORD: CDC.password };
  tools.forEach((tool, i) => void running.set(tool, cleanup.use(new RunningTool(tool, commands[i] ?? [], dir, env))));
  if (!SHORT) await startCache();
  if (MIGRATES) await startMigration();
});

afterAll(async () => {
  await cleanup.disposeAsync();
  const summary = ([{ name }, { snapshot, streamed, repeats, restarts }]: [Tool, RunningTool]): object => ({
    ...{ name, snapshot: snapshot.size, streamed: streamed.size, repeats, restarts },
  });
  console.table([...running].map(summary));
});

async function createAccountsAndTables(): Promise<void> {
  await cluster.sql(
    survivor.rw,
    `CREATE DATABASE shop;
     CREATE TABLE shop.products (id INT PRIMARY KEY, name VARCHAR(50), price INT);
     INSERT INTO shop.products VALUES (1, 'first', 1);
     CREATE USER app IDENTIFIED BY '${APP.password}';
     GRANT ALL ON shop.* TO app;
     GRANT REPLICATION CLIENT ON *.* TO app;
     GRANT SELECT ON performance_schema.* TO app`,
  );
  writeFileSync(join(dir, 'cdc.password'), CDC.password, { mode: 0o600 });
  await cluster.cli(['account', 'cdc', 'add', CDC.user, '--password-file', join(dir, 'cdc.password')]);
  // gh-ost reads the log with the account that owns the table, and Maxwell keeps its state in a database.
  await cluster.sql(survivor.rw, 'GRANT phxsql_cdc TO app; GRANT ALL ON maxwell.* TO cdc');
  await cluster.converged();
}

async function startCache(): Promise<void> {
  const dump = [doomed, survivor].map((node) => ({ ...node.dump, ...CDC }));
  const ports = { rw: { ...survivor.rw, ...APP }, ro: { ...survivor.ro, ...APP }, dump };
  cache = cleanup.use(await CacheExample.start(dir, ports));
}

async function startMigration(): Promise<void> {
  historyWriters = await Writers.start(cluster, 1, [survivor.rw], 'shop.history', HISTORY_PAUSE_MS);
  cleanup.defer(() => historyWriters.stop());
  await eventually('rows to copy', () => historyWriters.acked.size >= 5);
  const postpone = join(dir, 'gh-ost.postpone');
  writeFileSync(postpone, '');
  ghOst = runGhOst(`--postpone-cut-over-flag-file=${postpone}`);
}

const runGhOst = (...options: readonly string[]): GhOst =>
  cleanup.use(new GhOst(dir, { port: address.port, ...APP }, options));

/** Waits until `check` holds for every tool. A failure shows the logs of the tools that it does not hold for. */
function everyTool(what: string, check: (tool: RunningTool) => boolean): Promise<true> {
  return eventually(what, () => {
    const behind = [...running].filter(([, tool]) => !check(tool));
    if (behind.length === 0) return true;
    throw new Error(behind.map(([{ name }, { log }]) => `${name} is behind:\n${log}`).join('\n'));
  });
}

/** Waits until every tool has a row from the log that was written after this call. */
async function toolsFollow(): Promise<void> {
  const old = new Set<string>(writers.attempted);
  await everyTool('a new row', ({ newest }) => newest !== null && !old.has(newest));
}

/** Returns the node's status as master. A busy machine may cause an election of its own, so it tries until then. */
function makeMaster({ id }: NodeState): Promise<NodeState> {
  return eventually(`node ${id} as master`, async () => {
    const { master, nodes } = await cluster.healthy();
    if (master !== id) await cluster.cli(['switchover', String(id)]);
    return nodes.find((node) => node.id === id && node.state === 'master' && node.pids.binlogsvr !== null);
  });
}

/**
 * Stops the master's binlogsvr and then inserts a row, which reaches the master's binlog and never the log. A reader of
 * that binlog would report it.
 */
async function leaveUncommittedRow(master: NodeState): Promise<void> {
  const session = await cluster.connect(master.mysql);
  session.on('error', () => {});
  const [rows] = await session.query('SELECT @@log_bin_basename AS path');
  const binlogs = dirname((rows as [{ path: string }])[0].path);
  kill(master.pids.binlogsvr, 'SIGSTOP');
  let refused = false; // On a very slow machine, the lease may end first.
  session.query("INSERT INTO shop.orders VALUES (-1, 1, 'never committed')").catch(() => (refused = true));
  const isInBinlog = (): boolean =>
    readdirSync(binlogs)
      .filter((name) => /\.\d{6}$/.test(name))
      .some((name) => readFileSync(join(binlogs, name)).includes('never committed'));
  await eventually('the row in the binlog', () => refused || isInBinlog());
}

const padType = async (): Promise<string> =>
  String((await cluster.sql(survivor.rw, "SHOW COLUMNS FROM shop.history LIKE 'pad'"))[0]?.['Type']);

const generation = (): Promise<string | null> => cache.redis.hGet('products:state', 'generation');

describe('under load', () => {
  it('every tool attaches', async () => {
    await toolsFollow();
    beforeAttaching = new Set(writers.attempted);
  });

  it.skipIf(SHORT)('the cache is built', async () => {
    cacheGeneration = await eventually('the cache', generation);
    cache.startApplication();
  });

  it('gh-ost copies the table', async ({ skip }) => {
    skip(!MIGRATES, NO_MIGRATION);
    await expect.poll(() => ghOst.output).toMatch(/postponing cut-over|FATAL/);
    expect(ghOst.output).not.toMatch(/FATAL/);
  });

  it('every tool follows a switchover', async () => {
    await makeMaster(doomed);
    await toolsFollow();
  });

  it("every tool follows when the master's mysqld is killed, on the node that it is attached to", async () => {
    const { epoch } = await cluster.status();
    await cluster.killMysqld(doomed.id);
    await eventually('a new master', async () => (await cluster.status()).epoch > epoch);
    await toolsFollow();
  });

  it('every tool follows at another node when its own is lost while it is the master', async () => {
    const master = await makeMaster(doomed);
    const manager = cluster.managerPid;
    kill(manager, 'SIGSTOP'); // It would start the node again.
    // A cluster that is kept needs its manager to stop. Destroying one kills the manager as it is.
    if (process.env['PHXSQL_TEST_KEEP']) cleanup.defer(() => kill(manager, 'SIGCONT'));
    try {
      await leaveUncommittedRow(master);
    } finally {
      for (const pid of allPids(master.pids)) kill(pid);
    }
    address.target = survivor.dump;
    await toolsFollow();
  });

  it('gh-ost has given up, because its GET_LOCK did not survive, and has left the table alone', async ({ skip }) => {
    skip(!MIGRATES, NO_MIGRATION);
    await expect.poll(() => ghOst.output).toMatch(/FATAL migration lock .* connection lost/);
    expect(await ghOst.exitStatus()).toBe(1);
    expect(await padType()).toBe('varchar(100)');
  });

  it('gh-ost starts again and cuts over, and the new table has every row', async ({ skip }) => {
    skip(!MIGRATES, NO_MIGRATION);
    const again = runGhOst('--initially-drop-ghost-table', '--initially-drop-socket-file');
    expect(await again.exitStatus(), again.output).toBe(0);
    await historyWriters.firstAckAfter(Date.now(), WAIT_MS);
    await historyWriters.stop();
    expect(await historyWriters.check((await cluster.master()).id)).toEqual({ lost: [], invented: [] });
    expect(await padType()).toBe('text');
  });
});

describe('afterwards', () => {
  /** The rows of the table, in the order in which each writer inserted them. */
  let committed: readonly Order[];

  beforeAll(async () => {
    await writers.stop();
    const last = { w: 99, n: 1 };
    await cluster.sql(survivor.rw, "INSERT INTO shop.orders VALUES (?, ?, '')", [last.w, last.n]);
    await everyTool('the last row', ({ streamed }) => streamed.has(keyOf(last)));
    committed = await cluster.sql<Order>(survivor.rw, 'SELECT w, n FROM shop.orders ORDER BY w, n');
  });

  it('the table has every acknowledged row, and not the uncommitted one', () => {
    const present = new Set(committed.map(keyOf));
    expect([...writers.acked].filter((key) => !present.has(key))).toEqual([]);
    expect(present).not.toContain('-1:1');
  });

  it.each(tools)('$name has reported exactly the committed rows since it attached, in order', (tool) => {
    const { snapshot, streamed } = running.get(tool)!;
    const byWriter = Map.groupBy(streamed.values(), ({ w }) => w);
    expect(committed.map(keyOf).filter((key) => !beforeAttaching.has(key) && !streamed.has(key))).toEqual([]);
    for (const [writer, rows] of byWriter) {
      const all = committed.filter(({ w }) => w === writer).map(keyOf);
      const acked = (key: string): boolean => writers.acked.has(key as `${number}:${number}`);
      const since = all.slice(all.findIndex((key) => streamed.has(key)));
      expect(rows.map(keyOf).sort()).toEqual(since.toSorted());
      // A writer does not wait for an insert whose connection broke, so only acknowledged rows have a known order.
      expect(rows.map(keyOf).filter(acked)).toEqual(since.filter(acked));
    }
    if (!tool.snapshots) return;
    // The snapshot and the log meet exactly: no row is in both, and none is in neither.
    expect(snapshot.size).toBeGreaterThanOrEqual(100);
    expect([...snapshot, ...streamed.keys()].sort()).toEqual(committed.map(keyOf).sort());
  });

  it.skipIf(SHORT)("Debezium's saved position follows writes to tables that it does not capture", async () => {
    await cluster.sql(survivor.rw, 'CREATE TABLE shop.other (id INT PRIMARY KEY); INSERT INTO shop.other VALUES (1)');
    const written = GtidSet.parse((await cluster.status()).gtid);
    let id = 1;
    await eventually('the saved position', async () => {
      await cluster.sql(survivor.rw, 'INSERT INTO shop.other VALUES (?)', [++id]);
      const [, saved = ''] = /"gtids":"([^"]*)"/.exec(readFileSync(join(dir, 'offsets.dat'), 'latin1')) ?? [];
      return written.isSubsetOf(GtidSet.parse(saved));
    });
  });

  it.skipIf(SHORT)('all tools have seen the writers in the same order', () => {
    const orders = [...running.values()].map(({ streamed }) => [...streamed.keys()]);
    const [longest = [], ...others] = orders.sort((a, b) => b.length - a.length);
    for (const order of others) expect(order).toEqual(longest.slice(-order.length));
  });
});

describe.skipIf(SHORT)('the Redis example', () => {
  const setPrice = (price: number): Promise<unknown> =>
    cache.writes.query("REPLACE INTO shop.products VALUES (1, 'first', ?)", [price]);

  /** Writes to another table, and waits until the cache has saved a position that includes the write. */
  async function invalidatorCatchesUp(): Promise<void> {
    await cluster.sql(survivor.rw, "INSERT INTO shop.orders SELECT 100, MAX(n) + 1, '' FROM shop.orders");
    const executed = (await cluster.sql(survivor.rw, 'SELECT @@gtid_executed AS gtids'))[0]?.['gtids'];
    await eventually('the saved position', async () => {
      const position = await cache.store.position();
      const [row] = await cluster.sql(survivor.rw, 'SELECT GTID_SUBSET(?, ?) AS yes', [executed, position ?? '']);
      if (row?.['yes'] !== 1) throw new Error(`it is ${position}, after the errors: ${cache.errors.slice(-3)}`);
      return true;
    });
  }

  it('has no stale entry after the failovers, and has resumed without starting again', async () => {
    await cache.stopApplication();
    await invalidatorCatchesUp();
    expect(await generation()).toBe(cacheGeneration);
    const table = new Map(
      (await cluster.sql<Product>(survivor.rw, 'SELECT * FROM shop.products')).map((p) => [p.id, p]),
    );
    let hits = 0;
    for (let id = 1; id <= cache.newestId; id += 1) {
      if ((await cache.store.lookUp(id)).kind === 'hit') hits += 1;
      expect(await cache.get(id)).toEqual(table.get(id) ?? null);
    }
    expect(hits).toBeGreaterThan(10);
  });

  it('answers for cached and for missing products without the database', async () => {
    const noDatabase = undefined as never;
    const first = await cache.get(1);
    expect(await getProduct(cache.store, noDatabase, 1)).toEqual(first);
    for (let id = 1_000_000; id < 1_000_200; id += 1) expect(await getProduct(cache.store, noDatabase, id)).toBeNull();
  });

  it('refuses a row that was read before its invalidation', async () => {
    await setPrice(10);
    await invalidatorCatchesUp();
    const miss = await cache.store.lookUp(1);
    if (miss.kind !== 'miss') throw new Error(`expected a miss, not ${miss.kind}`);
    await setPrice(11);
    await invalidatorCatchesUp();
    await cache.store.fill(1, miss.lease, JSON.stringify({ id: 1, name: 'first', price: 10 }));
    expect(await cache.get(1)).toMatchObject({ price: 11 });
  });

  it('resumes from its saved GTID set after it was stopped', async () => {
    await cache.stopInvalidator();
    await setPrice(12);
    expect(await cache.get(1)).toMatchObject({ price: 11 });
    cache.startInvalidator();
    await invalidatorCatchesUp();
    expect(await cache.get(1)).toMatchObject({ price: 12 });
    expect(await generation()).toBe(cacheGeneration);
  });

  it('is rebuilt when Redis has lost its data', async () => {
    await cache.redis.flushAll();
    expect(await cache.get(1)).toMatchObject({ price: 12 });
    await invalidatorCatchesUp();
    expect(await cache.get(1)).toMatchObject({ price: 12 });
    expect(await cache.store.lookUp(1)).toMatchObject({ kind: 'hit' });
  });

  it('forgets everything at a TRUNCATE', async () => {
    await cache.writes.query('TRUNCATE shop.products');
    await invalidatorCatchesUp();
    expect(await cache.store.lookUp(1)).toEqual({ kind: 'absent' });
  });
});
