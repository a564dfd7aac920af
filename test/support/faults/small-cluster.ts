// A cluster on small file systems, with writers that fill them and a count of what was acknowledged.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { runToEnd, TestCluster } from '../cluster.ts';
import { eventually } from '../wait.ts';
import { ACCEPTS, type Event, faultsOfRefusals, REFUSES } from './refusal-story.ts';
import { SmallDisk } from './small-disk.ts';

const [CLIENTS, ROWS, ROW_BYTES, ROWS_AT_ONCE] = [4, 6_400, 7_800, 16];
export const MIB = 2 ** 20;

export class SmallCluster {
  readonly cluster: TestCluster;
  readonly disks: readonly SmallDisk[];
  /** Each acknowledged update has added one to some rows of d.t. This is their sum. */
  acknowledged = 0;
  readonly #taken = new Map<number, number>();

  private constructor(cluster: TestCluster, disks: readonly SmallDisk[]) {
    this.cluster = cluster;
    this.disks = disks;
  }

  /** The table d.t has 50 MB. */
  static async start(mebibytes: number, config = ''): Promise<SmallCluster> {
    const cluster = await TestCluster.start({ config: `[server]\nmemory = "1G"\n${config}`, longLease: true });
    await cluster.cli(['cluster', 'stop']);
    const disks = [1, 2, 3].map((id) => SmallDisk.under(cluster.nodeDir(id), mebibytes));
    const small = new SmallCluster(cluster, disks);
    // A failed start must not leave the small disks mounted.
    await using onFailure = new AsyncDisposableStack();
    onFailure.defer(() => small.destroy());
    await cluster.resume();
    await cluster.sql(
      (await cluster.healthyMaster()).rw,
      `CREATE DATABASE d; USE d; CREATE TABLE t (id INT PRIMARY KEY, n INT, pad VARBINARY(${ROW_BYTES}));
       SET cte_max_recursion_depth = ${ROWS}; INSERT INTO t WITH RECURSIVE s (i) AS
         (SELECT 0 UNION ALL SELECT i + 1 FROM s WHERE i < ${ROWS - 1}) SELECT i, 0, REPEAT('x', ${ROW_BYTES}) FROM s`,
    );
    onFailure.move();
    return small;
  }

  async destroy(): Promise<void> {
    await this.cluster.requireNoAlarm().finally(async () => {
      await this.cluster.killAll();
      for (const disk of this.disks) disk[Symbol.dispose]();
      await this.cluster.destroy();
    });
  }

  /** An update logs each row twice. */
  async update(bytes: number, clients = CLIENTS): Promise<void> {
    const { rw } = await this.cluster.master();
    const goal = this.acknowledged + bytes / (2 * ROW_BYTES);
    let next = 0;
    const client = async (): Promise<void> => {
      await using stack = new AsyncDisposableStack();
      const connection = stack.adopt(await this.cluster.connect(rw, 'd'), (each) => each.destroy());
      while (this.acknowledged < goal) {
        next = (next + ROWS_AT_ONCE) % ROWS;
        await connection.query(`UPDATE t SET n = n + 1 WHERE id >= ${next} ORDER BY id LIMIT ${ROWS_AT_ONCE}`);
        this.acknowledged += ROWS_AT_ONCE;
      }
    };
    await Promise.all(Array.from({ length: clients }, client));
  }

  /** Returns 'written', or the number of the error. */
  readonly tryWrite = (): Promise<number | string> =>
    this.update(1, 1).then(
      () => 'written',
      (error) => error.errno ?? String(error),
    );

  async expectAllUpdates(): Promise<void> {
    await this.cluster.converged(300_000);
    for (const id of [1, 2, 3]) {
      const rows = await this.cluster.adminQuery(id, 'SELECT SUM(n) AS n FROM d.t');
      expect(rows).toEqual([{ n: String(this.acknowledged) }]);
    }
  }

  /** Another program takes all but this much of a node's disk. */
  async squeeze(id: number, mebibytes: number): Promise<void> {
    const disk = this.disks[id - 1]!;
    this.#taken.set(id, (this.#taken.get(id) ?? 1) + Math.max(0, disk.freeBytes - mebibytes * MIB));
    await runToEnd('fallocate', ['-l', String(this.#taken.get(id)), join(disk.path, 'filler')], 60_000);
  }

  release(): void {
    this.#taken.clear();
    for (const { path } of this.disks) rmSync(join(path, 'filler'), { force: true });
  }

  /** Inserts rows of 1 MB until that is refused, and drops their table. Returns how many bytes of data there were. */
  async fillAndDrop(): Promise<number> {
    const { cluster } = this;
    const { epoch, nodes } = await cluster.healthy();
    const since = Date.now();
    await using stack = new AsyncDisposableStack();
    const open = async (port: (typeof nodes)[0]['rw']) =>
      stack.adopt(await cluster.connect(port, 'd'), (each) => each.destroy());
    const readers = await Promise.all(nodes.flatMap(({ rw, ro, split }) => [rw, ro, split!]).map(open));
    const read = () => Promise.all(readers.map((each) => each.query('SELECT n FROM t WHERE id = 1')));
    const writer = await open((await cluster.master()).rw);
    await writer.query('CREATE TABLE `big-one` (id INT AUTO_INCREMENT PRIMARY KEY, pad LONGBLOB)');
    let rows = 0;
    const insert = async () => {
      for (;;) {
        await writer.query("INSERT INTO `big-one` (pad) VALUES (REPEAT('x', 1000000))");
        rows += 1;
        if (rows % 20 === 0) await read();
      }
    };
    await expect(insert()).rejects.toMatchObject({ errno: 1290 });
    await cluster.converged();
    await read();
    for (const { id } of nodes)
      expect(await cluster.adminQuery(id, 'SELECT COUNT(*) AS n FROM d.`big-one`')).toEqual([{ n: rows }]);
    const statusWithFailure = () =>
      cluster.cli(['status']).then(
        () => 'exit 0',
        (error: { stdout: string }) => error.stdout,
      );
    await expect.poll(statusWithFailure).toMatch(/^Writes are refused.*tables: d.big-one/s);
    const shown = JSON.parse(await cluster.cli(['disk', 'show', '--json']));
    console.log(await statusWithFailure(), await cluster.cli(['disk', 'show']));
    const droppedAt = Date.now();
    expect(await cluster.cli(['disk', 'drop', 'd.big-one', '--yes'])).toContain('d.big-one was dropped.');
    await expect.poll(this.tryWrite).toBe('written');
    await read();
    expect((await cluster.status()).epoch).toBe(epoch);
    const voters = nodes.map(({ id }) => id);
    const story = async () => {
      const events: readonly Event[] = JSON.parse(await cluster.cli(['events', '--json', '--max', '1000']));
      return { events, faults: faultsOfRefusals(events, voters, { since, droppedAt }) };
    };
    // A client can write a moment before the agent has recorded that.
    const { events, faults } = await eventually('the end of the refusal in the events', async () => {
      const told = await story();
      return told.events.findLast(({ what }) => what === REFUSES || what === ACCEPTS)?.what === ACCEPTS && told;
    });
    const lines = events.map(
      ({ at, node, what, facts }) => `${at - since} ms, node ${node}: ${what} ${JSON.stringify(facts)}`,
    );
    expect(faults, `The events were:\n${lines.join('\n')}\nThe DROP began at ${droppedAt - since} ms`).toEqual([]);
    return shown.nodes[0].disks[0].uses.find(({ use }: { use: string }) => use === 'data').bytes;
  }
}
