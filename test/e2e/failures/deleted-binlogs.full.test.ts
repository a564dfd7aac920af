import { readdirSync, readFileSync, rmSync, truncateSync } from 'node:fs';
import { basename, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { nodePaths } from '../../../mysqld/host/files/node-paths.ts';
import { readJournal } from '../../../observe/journal/journal-file.ts';
import { kill, TestCluster } from '../../support/cluster.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';

const NODES = [1, 2, 3];
const FILES = /^binlog\.\d+$/;
const INDEX = /^binlog\.index$/;
const BOTH = /^binlog\./;

describe.runIf(FULL).each([
  ['default settings', ''],
  ['synced binlogs', '[replication]\nsync_master = true\nlog_replica_updates = true\n'],
])('deleted binlogs cost no row and no clone, with %s', (_name, config) => {
  let cluster: TestCluster;
  let rows = 0;

  const datadir = (id: number): string => nodePaths(cluster.nodeDir(id)).datadir;
  const filesOf = (id: number, names = FILES): string[] =>
    readdirSync(datadir(id))
      .filter((name) => names.test(name))
      .sort()
      .map((name) => join(datadir(id), name));
  const remove = (files: readonly string[]): void => {
    expect(files).not.toEqual([]);
    for (const file of files) rmSync(file, { recursive: true });
  };
  const newestOf = (id: number): string =>
    readFileSync(join(datadir(id), 'binlog.index'), 'utf8')
      .trim()
      .split('\n')
      .at(-1) ?? '';
  const journalOf = (id: number): ReturnType<typeof readJournal> => readJournal(cluster.nodeDir(id), 0, 100_000);
  const mysqlds = async (): Promise<unknown> => (await cluster.status()).nodes.map(({ pids }) => pids.mysqld);

  async function write(): Promise<void> {
    await cluster.sql((await cluster.master()).rw, 'INSERT INTO d.keyless VALUES (1);'.repeat(5));
    rows += 5;
  }

  /** The table has no key, so a transaction that is applied twice shows in the count. */
  async function expectWhole(): Promise<void> {
    await write();
    await cluster.converged();
    for (const id of NODES) {
      expect(await cluster.adminQuery(id, 'SELECT COUNT(*) AS n FROM d.keyless')).toEqual([{ n: rows }]);
      expect((await journalOf(id)).filter(({ kind }) => kind === 'reprovision')).toEqual([]);
    }
  }

  beforeAll(async () => {
    cluster = await TestCluster.start({ config });
    await cluster.sql((await cluster.master()).rw, 'CREATE DATABASE d; CREATE TABLE d.keyless (v INT)');
    await write();
  });
  afterAll(() => cluster.destroy());

  test.each([
    ['the files', FILES],
    ['the index', INDEX],
    ['the files and the index', BOTH],
  ])('running nodes that lose %s continue with a higher file number', async (_what, names) => {
    const [pids, { epoch }] = [await mysqlds(), await cluster.converged()];
    const before = NODES.map(newestOf);
    for (const id of NODES) remove(filesOf(id, names));
    await write();
    await eventually('new files', () => NODES.every((id, i) => newestOf(id) > before[i]!));
    // mysqld's own purging must get past the files that are missing or empty.
    for (const [i, id] of NODES.entries())
      await cluster.adminQuery(id, `PURGE BINARY LOGS TO '${basename(before[i]!)}'`);
    await expectWhole();
    expect(await mysqlds()).toEqual(pids);
    await cluster.cli(['switchover']);
    await expectWhole();
    expect((await cluster.status()).epoch).toBe(epoch + 1);
    // With log_replica_updates, every former master restarts its mysqld.
    if (config === '') expect(await mysqlds()).toEqual(pids);
  });

  test('a master that rotates before its agent notices the deletion continues with a higher number', async () => {
    await write();
    const { id, pids } = await cluster.healthyMaster();
    const before = newestOf(id);
    kill(pids.agent, 'SIGSTOP');
    try {
      remove(filesOf(id));
      await cluster.adminQuery(id, 'FLUSH LOCAL BINARY LOGS');
      expect(newestOf(id) > before).toBe(true);
    } finally {
      kill(pids.agent, 'SIGCONT');
    }
    await expectWhole();
    expect((await cluster.node(id)).pids.mysqld).toBe(pids.mysqld);
  });

  test('a master that has lost its guard too ends at that rotation, and is restarted', async () => {
    const { id, pids } = await cluster.healthyMaster();
    kill(pids.agent, 'SIGSTOP');
    try {
      remove(filesOf(id, BOTH));
      await expect(cluster.adminQuery(id, 'FLUSH LOCAL BINARY LOGS')).rejects.toThrow();
    } finally {
      kill(pids.agent, 'SIGCONT');
    }
    await eventually('a restart', async () => ![null, pids.mysqld].includes((await cluster.node(id)).pids.mysqld));
    await cluster.converged();
    await expectWhole();
  });

  test('only some files are gone after a clean stop', async () => {
    for (const id of NODES) await cluster.adminQuery(id, 'FLUSH LOCAL BINARY LOGS');
    await write();
    await cluster.cli(['cluster', 'stop']);
    remove(filesOf(1).slice(0, -1));
    remove(filesOf(2).slice(-1));
    for (const file of filesOf(3)) truncateSync(file);
    await cluster.resume();
    await expectWhole();
  });

  test('all files are gone after a clean stop', async () => {
    await cluster.cli(['cluster', 'stop']);
    for (const id of NODES) remove(filesOf(id));
    await cluster.resume();
    await expectWhole();
  });

  test('files and indexes are gone after a crash with a prepared XA transaction', async () => {
    await write();
    const prepare = "XA START 'x'; INSERT INTO d.keyless VALUES (2); XA END 'x'; XA PREPARE 'x'";
    await cluster.sql((await cluster.master()).rw, prepare);
    await cluster.converged();
    await cluster.killAll();
    const crashedAt = Date.now();
    for (const [i, names] of [FILES, INDEX, BOTH].entries()) remove(filesOf(i + 1, names));
    await cluster.resume();
    await cluster.sql((await cluster.master()).rw, "XA COMMIT 'x'");
    rows += 1;
    await expectWhole();
    for (const id of NODES) {
      const events = (await journalOf(id)).filter(({ at }) => at >= crashedAt).map(({ what }) => what);
      expect(events).toContain('the binlog was deleted, so mysqld starts from its data and the log');
    }
  });
});
