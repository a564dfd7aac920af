import { execFileSync } from 'node:child_process';
import { open, readFile } from 'node:fs/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { readJournal } from '../../../observe/journal/journal-file.ts';
import { TestCluster } from '../../support/cluster.ts';
import { cutAllPower, cutPowerOfNode } from '../../support/power-cut/cluster-power.ts';
import {
  BINLOG_FILES,
  type CutReport,
  type PowerCut,
  PowerCutDisk,
  powerCutUnavailable,
} from '../../support/power-cut/disk.ts';
import { RunLog } from '../../support/run-log.ts';
import { count, EXTRA, extraIf, FINAL, requireInCi } from '../../support/tier.ts';
import { Bank } from '../../support/workloads/bank.ts';

const CUTS_OF_ONE = Number(process.env['PHXSQL_POWER_CUTS'] ?? count(10, 0));
const CUTS_OF_ALL = Number(process.env['PHXSQL_POWER_CUTS'] ?? count(10, 2));
const SEED = Number(process.env['PHXSQL_POWER_SEED'] ?? count(Date.now() % 1_000_000, 1));
const CAN_CUT = requireInCi(powerCutUnavailable);
const SERVED_MS_MAX = 60_000;
/** A cut may tear a page that InnoDB cannot restore (docs/LIMITS.md). That node then needs room and time for a clone. */
const FREE_MIB = 600;
const CLONED_MS_MAX = 280_000;
/** Native AIO would bypass the system calls that the simulated disk records. The disks have no room for a second copy. */
const CONFIG = '[recovery]\ndiverged_data = "erase"\n[mysqld]\ninnodb_use_native_aio = false';
/** What a disk keeps of the writes that were not synced. */
const KEPT: readonly (readonly [string, Omit<PowerCut, 'seed'>])[] = [
  ['the binlog only', { mercy: 'none', intact: BINLOG_FILES }],
  ['some pages', { mercy: 'some' }],
  ['nothing', { mercy: 'none' }],
];

/**
 * Simulates OS crashes. mysqld and the store run on disks that keep what was synced (test/support/power-cut). Of the
 * rest, they keep in turn the binlog, some pages or nothing. Replicas run with the agent's settings: they have no
 * binlog of their own, and flush the redo log once a second. The disks are so full that binlogs are purged at once.
 */
for (const syncMaster of [false, true]) {
  const name = `power cuts under a bank-transfer load, sync_master = ${syncMaster}`;
  describe.runIf(CAN_CUT)(name, extraIf(syncMaster), () => {
    const log = new RunLog('power cuts', SEED);
    const taken = { lost: 0, torn: 0, names: 0 };
    let disk: PowerCutDisk;
    let cluster: TestCluster;
    let bank: Bank;
    const said = (): string[] => bank.errors.slice(-10).map((error) => `client: ${error}`);
    const keptOf = (i: number): (typeof KEPT)[number] => KEPT[(i - 1) % KEPT.length] as (typeof KEPT)[number];

    beforeAll(async () => {
      cluster = await TestCluster.start({
        config: `[replication]\nsync_master = ${syncMaster}\n${CONFIG}`,
        env: (dir) => {
          disk = new PowerCutDisk(dir);
          return { ...disk.env, PHX_POWER_CUT_FREE_MIB: String(FREE_MIB) };
        },
      });
      bank = await Bank.open(cluster, 2, SEED);
      await bank.serves(performance.now(), 'each', SERVED_MS_MAX);
    });
    afterAll(async () => {
      await bank?.stop();
      await cluster?.destroy();
      disk?.[Symbol.dispose]();
    });

    const note = (report: CutReport): void => {
      taken.lost += report.lost;
      taken.torn += report.torn;
      taken.names += report.names;
      const { changes, lost, torn, names, files } = report;
      log.note(`of ${changes} changes ${lost} lost, ${torn} torn, ${names} names; ${files.join(' ').slice(0, 300)}`);
    };
    const powerOn = (): Promise<string> =>
      cluster.cli(['cluster', 'start', '--detach', '--timeout', String(CLONED_MS_MAX / 1000)], CLONED_MS_MAX + 10_000);
    const wasCloned = async (id: number): Promise<boolean> =>
      (await readJournal(cluster.nodeDir(id), 0, 100_000)).some(({ what }) => what === 're-cloning this node');
    const allWell = async (): Promise<void> => {
      const { master, nodes } = await cluster.healthy();
      await bank.serves(performance.now(), 'each', SERVED_MS_MAX);
      for (const { id } of nodes) await bank.heldBy(id, SERVED_MS_MAX);
      expect(bank.faults).toEqual([]);
      log.note(`well: master ${master}, ${bank.book.acknowledged} transfers acknowledged`);
    };

    /** Prepares an XA transaction, and returns as soon as the master has purged the binlog file that holds it. */
    const prepareAndPurge = async (): Promise<void> => {
      const { id, rw } = await cluster.master();
      await cluster.sql(rw, 'CREATE TABLE bank.extra (id INT PRIMARY KEY, pad LONGBLOB)');
      await cluster.sql(rw, `XA START 'x'; INSERT INTO bank.extra VALUES (1, ''); XA END 'x'; XA PREPARE 'x'`);
      const files = async () => (await cluster.adminQuery(id, 'SHOW BINARY LOGS')).map((row) => row['Log_name']);
      await cluster.cli(['disk', 'free']); // This purges the log too.
      const file = (await files()).at(-1);
      await cluster.sql(rw, `INSERT INTO bank.extra VALUES (2, REPEAT('x', 17e6))`);
      await expect.poll(files, { timeout: SERVED_MS_MAX }).not.toContain(file);
      execFileSync('sync', [`${cluster.dir}/node-${id}/mysql`], { env: { ...process.env, ...disk.env } });
    };

    test('replicas run without a binlog of what they replicate and without a flush per commit', async () => {
      for (const { id } of await cluster.replicas()) {
        const [row] = await cluster.adminQuery(
          id,
          'SELECT @@GLOBAL.innodb_flush_log_at_trx_commit AS flush, @@GLOBAL.log_replica_updates AS logged',
        );
        expect(row).toEqual({ flush: 2, logged: 0 });
      }
    });

    test('the master syncs its commits only with sync_master', async () => {
      const [row] = await cluster.adminQuery(
        (await cluster.master()).id,
        'SELECT @@GLOBAL.innodb_flush_log_at_trx_commit AS flush, @@GLOBAL.sync_binlog AS binlog',
      );
      expect(row).toEqual(syncMaster ? { flush: 1, binlog: 1 } : { flush: 2, binlog: 0 });
    });

    for (let i = 1; i <= CUTS_OF_ONE; i += 1) {
      const role = i % 2 === 1 ? 'master' : 'slave';
      test(`power cut of the ${role}'s machine (${i} of ${CUTS_OF_ONE})`, async () => {
        const work = async (): Promise<void> => {
          const status = await cluster.healthy();
          const node = status.nodes.find(({ state }) => state === role)?.id as number;
          const at = performance.now();
          log.note(`power of node ${node}, disk keeps of the unsynced: ${keptOf(i)[0]}`);
          note(await cutPowerOfNode(cluster, disk, node, { ...keptOf(i)[1], seed: SEED + i }));
          await bank.serves(at, 'any', SERVED_MS_MAX);
          await allWell();
        };
        await log.step(`cut ${i}, ${role}`, work, said);
      });
    }

    for (let i = 1; i <= CUTS_OF_ALL; i += 1) {
      test(`power cut of all machines at once (${i} of ${CUTS_OF_ALL})`, async () => {
        const work = async (): Promise<void> => {
          for (const report of await cutAllPower(cluster, disk, { ...keptOf(i)[1], seed: SEED + 100 + i }))
            note(report);
          await powerOn();
          await allWell();
        };
        await log.step(`cut ${i} of all`, work, said);
      });
    }

    test.runIf(!syncMaster)('power cut of all machines that tears page 5 of ibdata1 on one', EXTRA, async () => {
      const work = async (): Promise<void> => {
        const { id } = await cluster.master();
        for (const report of await cutAllPower(cluster, disk, { mercy: 'none', seed: SEED })) note(report);
        const file = await open(`${cluster.nodeDir(id)}/mysql/ibdata1`, 'r+');
        await file.write(Buffer.alloc(8), 0, 8, 6 * 16_384 - 8); // The page's trailer no longer matches its header.
        await file.close();
        await powerOn();
        await allWell();
        expect(await wasCloned(id)).toBe(true);
      };
      await log.step('cut that tears a page', work, said);
    });

    // The worst case for a purge is a disk that keeps the deletion of the binlog, and loses the rest.
    test('power cut of all machines just after the purge of a prepared XA transaction', async () => {
      const work = async (): Promise<void> => {
        await prepareAndPurge();
        for (const report of await cutAllPower(cluster, disk, { mercy: 'none', intact: BINLOG_FILES, seed: SEED }))
          note(report);
        await powerOn();
        await allWell();
        const { id, rw } = await cluster.master();
        await cluster.sql(rw, "XA COMMIT 'x'");
        expect(await cluster.adminQuery(id, 'SELECT id FROM bank.extra')).toHaveLength(2);
      };
      await log.step('cut after a purge', work, said);
    });

    test('nothing acknowledged is lost, all nodes are equal, and the disks did lose something', FINAL, async () => {
      await bank.stop();
      await log.step('the end', async () => {
        const { nodes } = await cluster.converged();
        expect(bank.faults).toEqual([]);
        for (const { id } of nodes) expect(await bank.check(id), `node ${id}`).toEqual([]);
        expect(new Set(nodes.map(({ gtidExecuted }) => gtidExecuted)).size).toBe(1);
        expect(new Set(await cluster.checksums('bank')).size).toBe(1);
        // A master that only lost its last commits needs no re-clone.
        expect(await cluster.cli(['events'])).not.toContain('lost the GTIDs');
        for (const { id } of nodes) {
          const errorLog = await readFile(`${cluster.nodeDir(id)}/log/mysqld.log`, 'utf8');
          if (!errorLog.includes('space=0, page number=5]')) expect(await wasCloned(id), `node ${id}`).toBe(false);
        }
      });
      console.log(
        `power cuts: ${CUTS_OF_ONE} of one node, ${CUTS_OF_ALL} of all; seed ${SEED}; ${taken.lost} changes lost, ${taken.torn} torn, ${taken.names} names; ${bank.book.acknowledged} transfers acknowledged`,
      );
      expect(taken.lost).toBeGreaterThan(CUTS_OF_ONE + CUTS_OF_ALL);
    });
  });
}
