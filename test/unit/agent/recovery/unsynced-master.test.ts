import { describe, expect, onTestFinished, test } from 'vitest';
import { ReportedGtids } from '../../../../agent/recovery/reported-gtids.ts';
import { mayRunUnsynced } from '../../../../agent/recovery/unsynced-master.ts';
import { UnsyncedUpkeep } from '../../../../agent/recovery/unsynced-upkeep.ts';
import type { TaskContext } from '../../../../agent/shared/context.ts';
import { Housekeeping } from '../../../../agent/tasks/housekeeping.ts';
import { silentLogger } from '../../../../base/ports.ts';
import { switchOff } from '../../../../base/rules.ts';
import { HandClock } from '../../../support/fakes/hand-clock.ts';

const UUID = '11111111-1111-1111-1111-111111111111';

test('a master with MySQL before 8.0.30 always syncs', () => {
  expect(['8.0.29', '8.0.30', '9.7.4', 'unknown'].map(mayRunUnsynced)).toEqual([false, true, true, false]);
});

describe('what the agent reports of a mysqld that has died', () => {
  /** mysqld executes one transaction a second, and dies after the tenth. */
  function afterDeath(unsynced: boolean, reported = new ReportedGtids()): string {
    for (let second = 1; second <= 10; second += 1) {
      expect(reported.report(`${UUID}:1-${second}`, unsynced, second * 1000)).toBe(`${UUID}:1-${second}`);
    }
    return reported.report(undefined, false, 10_100);
  }

  test('is its last answer if it synced', () => {
    expect(afterDeath(false)).toBe(`${UUID}:1-10`);
  });

  test('is an answer from at least two seconds before if it was an unsynced master', () => {
    expect(afterDeath(true)).toBe(`${UUID}:1-7`);
  });

  test('includes commits that it may have lost without dead-master-reports-less', () => {
    onTestFinished(switchOff('dead-master-reports-less'));
    expect(afterDeath(true)).toBe(`${UUID}:1-10`);
  });

  test('is nothing once its data is being replaced', () => {
    const reported = new ReportedGtids();
    afterDeath(true, reported);
    reported.forget();
    expect(reported.report(undefined, false, 11_000)).toBe('');
  });
});

describe('the upkeep of an idle master', () => {
  const EXECUTED = `${UUID}:1-5:tag:1-2`;

  /** What is done to its disk and its binlog within two minutes. */
  async function work(unsynced = true): Promise<readonly string[]> {
    const clock = new HandClock();
    const done: string[] = [];
    const context = {
      clock,
      log: silentLogger,
      role: () => 'master',
      options: { self: { id: 1 }, security: {} },
      views: { view: { open: true, master: 1, epoch: 3 } },
      watch: { pid: 7, unsynced, probe: { superReadOnly: false, gtidExecuted: EXECUTED } },
      server: {
        unlogged: { read: async () => null, errantSetAside: async () => [] },
        startup: { warnings: async () => [] },
        lastCommit: { warning: async () => '' },
        checkedVersion: { isCurrent: async () => true, save: async () => {} },
        certificateStamp: async () => '',
        disks: async () => [],
        history: { text: '' },
        binlog: { syncNewest: async () => void done.push('sync') },
        note: async (gtids: string) => void done.push(`note ${gtids}`),
        processes: { current: () => null },
      },
      admin: {
        ownConnection: () => ({ run: async () => [], destroy: () => {} }),
        runInBackground: async (statements: readonly string[]) => {
          done.push(...statements.filter((sql) => sql.startsWith('FLUSH')));
          return [];
        },
      },
    } as unknown as TaskContext;
    const parts = [new UnsyncedUpkeep(context), ...new Housekeeping(context).duties.map(({ task }) => task)];
    for (let ms = 0; ms < 120_000; ms += 500) {
      for (const part of parts) await part.due()?.();
      await clock.pass(500);
    }
    return done;
  }

  test('syncs the binlog once, notes its GTIDs once, and never rotates the binlog', async () => {
    expect(await work()).toEqual(['sync', `note ${EXECUTED}`]);
  });

  test('leaves a GTID that is only in the binlog there without master-saves-its-gtids', async () => {
    onTestFinished(switchOff('master-saves-its-gtids'));
    expect(await work()).toEqual(['sync']);
  });

  test('does nothing on a master that syncs', async () => {
    expect(await work(false)).toEqual([]);
  });
});
