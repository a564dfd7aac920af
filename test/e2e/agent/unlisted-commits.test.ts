// Crashes a real master at the moment when only its binlog has the GTIDs of its last commits.

import { existsSync, readdirSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { switchOff } from '../../../base/rules.ts';
import { StalledGtidSave } from '../../support/faults/stalled-gtid-save.ts';
import { type PowerCut, powerCutUnavailable } from '../../support/power-cut/disk.ts';
import { requireInCi } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { TestNode } from './test-node.ts';

const KILL_9: PowerCut = { mercy: 'none', seed: 1, intact: /./ };
const POWER_CUT: PowerCut = { mercy: 'none', seed: 1 };
const TRIES_MAX = 5;
const INSERT = 'INSERT INTO d.keyless VALUES (1)';

describe.runIf(requireInCi(powerCutUnavailable))('a master that crashes while it saves its GTIDs', () => {
  let node: TestNode;
  let inserted = 0;
  const rows = async (): Promise<number> => Number(await node.one('SELECT COUNT(*) FROM d.keyless'));
  const warnings = () => node.lines.filter(({ message }) => message.includes('lost the GTIDs of its last commits'));

  /** Each cause commits one row and has mysqld claim its GTID. */
  type Cause = (stall: StalledGtidSave) => Promise<void>;
  const flush: Cause = async () => {
    node.hang(await node.admin(), `${INSERT}; FLUSH LOCAL BINARY LOGS`);
  };
  const sighup: Cause = async (stall) => {
    const gate = Promise.withResolvers<void>();
    node.store.log.gate = gate.promise;
    node.hang(await node.admin(), INSERT);
    await node.waiters(1);
    process.kill(node.host.current()?.pid as number, 'SIGHUP');
    await stall.rotationWaits();
    node.store.log.gate = null;
    gate.resolve();
  };
  const sigterm: Cause = async () => {
    await node.stopAgent('abandon'); // It would kill mysqld at once.
    await (await node.admin()).query(INSERT);
    node.host.signal(0, 'SIGTERM');
  };

  const crash = async (cause: Cause, cut: PowerCut, meanwhile = async (): Promise<void> => {}): Promise<void> => {
    for (let tries = 1; ; tries += 1) {
      const stall = await StalledGtidSave.begin(() => node.admin());
      await cause(stall);
      inserted += 1;
      const isReached = await stall.reached();
      if (isReached) await meanwhile();
      await node.cutPower(cut);
      stall.end();
      await node.startAgent();
      if (isReached) return;
      expect(tries, "InnoDB's thread always came first").toBeLessThan(TRIES_MAX);
      await node.isMaster();
    }
  };

  beforeAll(async () => {
    node = await TestNode.start({ losesPower: true });
    node.store.alone = true;
    await node.isMaster();
    await node.one('CREATE DATABASE d; CREATE TABLE d.keyless (v INT); CREATE TABLE d.bulk (v LONGBLOB)');
  });
  beforeEach(async () => {
    await node.isMaster();
    inserted = await rows();
    node.lines.length = 0;
  });
  afterAll(() => node?.[Symbol.asyncDispose]());

  test.each([
    ['SIGHUP and kill -9', sighup, KILL_9],
    ['a rotation and a power cut', flush, POWER_CUT],
    ['SIGTERM and kill -9', sigterm, KILL_9],
  ])('has every row once after %s, and warns if it is the only node', async (_, cause, cut) => {
    await crash(cause, cut);
    await node.isMaster();
    expect(await rows()).toBe(inserted);
    expect(await node.one('SELECT @@GLOBAL.gtid_executed')).toBe(node.store.gtidSet);
    expect(warnings()).toHaveLength(1);
    await eventually('the status warns', () => node.agent.report().warnings?.join().includes('lost the GTIDs'));
    rmSync(node.paths.lostGtids);
  });

  // This runs before the bulk load. If a power cut tears a page and a doublewrite copy of it, InnoDB does not start.
  test('does not warn after a crash that only lost its last commits', async () => {
    await node.one(Array.from({ length: 50 }, () => INSERT).join('; '));
    await node.cutPower({ mercy: 'some', seed: 3 });
    await node.startAgent();
    await node.isMaster();
    expect(await rows()).toBe(inserted + 50);
    expect(warnings()).toEqual([]);
    expect(existsSync(node.paths.lastCommit)).toBe(false);
  });

  test('finds its last commit in a redo file that InnoDB no longer uses', async () => {
    const folder = join(node.paths.datadir, '#innodb_redo');
    const inUse = (): string[] => readdirSync(folder).filter((name) => !name.endsWith('_tmp'));
    await crash(flush, KILL_9, async () => {
      const before = inUse().sort((a, b) => a.localeCompare(b, 'en', { numeric: true }));
      const inode = statSync(join(folder, before.at(-1)!)).ino;
      const loader = await node.admin();
      await loader.query('BEGIN; SET GLOBAL innodb_max_dirty_pages_pct_lwm = 0, GLOBAL innodb_max_dirty_pages_pct = 0');
      // InnoDB frees files only when it has no spare one left, and soon writes over them. Small steps stop before that.
      const writeMore = async (): Promise<boolean> => {
        if (inUse().every((name) => !before.includes(name))) return true;
        await loader.query("INSERT INTO d.bulk VALUES (REPEAT('x', 1 << 15))");
        return false;
      };
      await eventually('the files are spare', writeMore, { everyMs: 10 });
      const spare = readdirSync(folder).filter((name) => name.endsWith('_tmp'));
      // InnoDB may take an older spare file into use at this moment, which renames it.
      expect(spare.map((name) => statSync(join(folder, name), { throwIfNoEntry: false })?.ino)).toContain(inode);
    });
    await node.isMaster();
    expect(await rows()).toBe(inserted);
    expect(warnings()).toHaveLength(1);
    // This waits for the rollback of the load, which the next tests are not about.
    await node.one('DROP TABLE d.bulk');
  });

  test('has a row twice without crash-at-rotation-is-doubted', async () => {
    onTestFinished(switchOff('crash-at-rotation-is-doubted'));
    await crash(sighup, KILL_9);
    await node.isMaster();
    expect(await rows()).toBe(inserted + 1);
  });

  test('asks to be re-cloned if the cluster has another node, also after a further restart', async () => {
    node.store.alone = false;
    const failure = () => eventually('failed', () => node.store.lastReport?.role === 'failed' && node.store.lastReport);
    await crash(flush, KILL_9);
    const failed = { reason: expect.stringMatching(/lost the GTIDs.* has to be cloned/), servingReads: false };
    await eventually('it asks for a clone', () => node.store.lastReport?.reason.includes('cloned'));
    expect(await failure()).toMatchObject(failed);
    await node.cutPower(KILL_9);
    await node.startAgent();
    expect((await failure()).reason).toContain('lost the GTIDs');
    expect(await rows()).toBe(inserted);
  });
});
