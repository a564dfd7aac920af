/**
 * Runs the pt-online-schema-change command of docs/OPERATIONS.md under writes, on a table that has a parent and a child.
 * The tests of this file depend on their order.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type HostPort, TestCluster } from '../support/cluster.ts';
import { eventually } from '../support/wait.ts';
import { Writers } from '../support/workloads/writers.ts';

const SHORT = process.env['PHXSQL_CLIENTS'] === 'short';
const WAIT_MS = 60_000;
const WRITER_PAUSE_MS = 20;
/** The rows from before the writers began, which have the writer number -1. The tool needs several chunks for them. */
const OLD_ROWS = 30_000;

function shownBlock(language: 'sh' | 'sql'): string {
  const page = readFileSync(new URL('../../docs/OPERATIONS.md', import.meta.url), 'utf8');
  const section = page.split('\n## ').find((each) => each.startsWith('Alter a large table')) ?? '';
  const block = new RegExp(`\`\`\`${language}\n(.*?)\`\`\``, 's').exec(section)?.[1];
  if (block === undefined) throw new Error(`"Alter a large table" in docs/OPERATIONS.md has no ${language} block.`);
  return block;
}

/** One run of the manual's command, in which only the address is changed. */
class Migration implements AsyncDisposable {
  output = '';
  readonly #child: ChildProcess;
  readonly #exit: Promise<unknown[]>;

  constructor(dir: string, { host, port }: HostPort) {
    const address = `h=${host},P=${port}`;
    const command = shownBlock('sh').replace('h=db2,P=54321', address);
    // The tool must reach nothing but this cluster, and its version check would call Percona.
    expect(command).toContain(address);
    expect(command).toContain('--no-version-check');
    this.#child = spawn('sh', ['-c', `exec ${command.trim()} 2>&1`], { cwd: dir });
    this.#child.stdout?.on('data', (text) => (this.output += text));
    this.#exit = once(this.#child, 'close');
  }

  /** Freezes the tool when it has created its triggers and begins to copy, and lets it continue after `act`. */
  async whenCopyBegins(act: () => Promise<unknown>): Promise<void> {
    const hasBegun = (): boolean => this.output.includes('Copying approximately');
    await eventually('the copy', () => hasBegun() || this.#child.exitCode !== null, { everyMs: 1 });
    this.#child.kill('SIGSTOP');
    expect(hasBegun(), this.output).toBe(true);
    await act();
    this.#child.kill('SIGCONT');
  }

  async exitStatus(): Promise<unknown> {
    return (await this.#exit)[0];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#exit;
  }
}

describe.skipIf(SHORT)('pt-online-schema-change under writes', () => {
  const cleanup = new AsyncDisposableStack();
  let cluster: TestCluster;
  let rw: HostPort;
  let writers: Writers;

  const column = async (query: string): Promise<unknown[]> => (await cluster.sql(rw, query)).flatMap(Object.values);

  beforeAll(async () => {
    cluster = cleanup.use(await TestCluster.start());
    ({ rw } = await cluster.master());
    await cluster.sql(
      rw,
      `CREATE DATABASE shop; USE shop;
       CREATE TABLE customers (w INT PRIMARY KEY);
       CREATE TABLE orders (w INT, n INT, note VARCHAR(100), PRIMARY KEY (w, n), FOREIGN KEY (w) REFERENCES customers (w));
       CREATE TABLE items (w INT, n INT, PRIMARY KEY (w, n), FOREIGN KEY (w, n) REFERENCES orders (w, n));
       INSERT INTO customers VALUES (-1), (0), (1);
       SET cte_max_recursion_depth = ${OLD_ROWS};
       INSERT INTO orders WITH RECURSIVE s (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < ${OLD_ROWS})
         SELECT -1, n, 'old' FROM s;
       INSERT INTO items SELECT w, n FROM orders WHERE n <= 100;
       ANALYZE TABLE orders;
       CREATE USER app IDENTIFIED BY 'app-password';
       GRANT ALL ON shop.* TO app`,
    );
    writeFileSync(join(cluster.dir, 'app.cnf'), '[client]\nuser = app\npassword = app-password\n', { mode: 0o600 });
    writers = await Writers.start(cluster, 2, [rw], 'shop.orders', WRITER_PAUSE_MS);
    cleanup.defer(() => writers.stop());
  });
  afterAll(() => cleanup.disposeAsync());

  async function failOver(): Promise<void> {
    const { epoch } = await cluster.status();
    await cluster.killMysqld((await cluster.master()).id);
    await eventually('a new master', async () => (await cluster.status()).epoch > epoch);
    await writers.firstAckAfter(Date.now(), WAIT_MS);
  }

  /** Checks the column's type, that both foreign keys are in place, and that nothing of the tool is left. */
  async function expectSchema(type: string): Promise<void> {
    expect(await column("SHOW COLUMNS FROM shop.orders LIKE 'note'")).toContain(type);
    expect(await column('SHOW TABLES FROM shop')).toEqual(['customers', 'items', 'orders']);
    expect(await column('SHOW TRIGGERS FROM shop')).toEqual([]);
    const keys = await column(`SELECT CONCAT(table_name, ' to ', referenced_table_name)
      FROM information_schema.referential_constraints WHERE constraint_schema = 'shop' ORDER BY 1`);
    expect(keys).toEqual(['items to orders', 'orders to customers']);
  }

  async function expectFailureAndCleanUp(migration: Migration): Promise<void> {
    expect(await migration.exitStatus(), migration.output).not.toBe(0);
    expect(migration.output).toContain('`shop`.`orders` was not altered');
    await writers.firstAckAfter(Date.now(), WAIT_MS);
    await cluster.sql(rw, shownBlock('sql'));
    await expectSchema('varchar(100)');
    await cluster.healthy();
  }

  it("gives up at a failover as its copy begins, and the manual's statements remove what it has left", async () => {
    await using migration = new Migration(cluster.dir, rw);
    await migration.whenCopyBegins(failOver);
    await expectFailureAndCleanUp(migration);
  });

  it('also gives up at a failover in the middle of a chunk', async () => {
    const blocker = await cluster.connect(rw);
    blocker.on('error', () => {});
    cleanup.defer(() => blocker.destroy());
    await using migration = new Migration(cluster.dir, rw);
    const lockRow = 'BEGIN; SELECT n FROM shop.orders WHERE w = -1 AND n = ? FOR UPDATE';
    await migration.whenCopyBegins(() => blocker.query(lockRow, [OLD_ROWS]));
    const waits = "SELECT 1 FROM performance_schema.data_locks WHERE lock_status = 'WAITING' AND lock_mode LIKE 'S%'";
    await eventually('a chunk that waits for the row', async () => (await column(waits)).length > 0);
    // Earlier chunks are committed, unless the tool has misjudged the table's size and copies it in one statement.
    expect(await column('SELECT MIN(n) FROM shop._orders_new WHERE w = -1')).toEqual([1]);
    await failOver();
    await expectFailureAndCleanUp(migration);
  });

  it('alters the table when it is run again, and every node has every row', async () => {
    await using migration = new Migration(cluster.dir, rw);
    await migration.whenCopyBegins(() => writers.firstAckAfter(Date.now(), WAIT_MS));
    expect(await migration.exitStatus(), migration.output).toBe(0);
    await writers.firstAckAfter(Date.now(), WAIT_MS);
    await writers.stop();
    await expectSchema('text');
    for (const { id } of (await cluster.converged()).nodes) {
      const { lost, invented: others } = await writers.check(id);
      expect(lost).toEqual([]);
      expect(others.filter((row) => !row.startsWith('-1:'))).toEqual([]);
      expect(others.length).toBe(OLD_ROWS);
    }
    await cluster.cli(['verify', '--load', '100']);
  });
});
