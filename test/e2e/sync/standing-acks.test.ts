import { spawnSync } from 'node:child_process';
import { expect, onTestFinished, test, vi } from 'vitest';
import { INTERNAL_ACCOUNTS } from '../../../base/accounts.ts';
import { silentLogger } from '../../../base/ports.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { BinlogGuard } from '../../../mysqld/host/files/binlog-guard.ts';
import { mysqldSource } from '../../../sync/mysqld-source.ts';
import { Sync } from '../../../sync/sync.ts';
import { MemoryLog } from '../../support/fakes/memory-log.ts';
import { startTestMysqld, TEST_SYNC_PASSWORD } from '../../support/mysqld.ts';
import { EXTRA } from '../../support/tier.ts';
import { eventually, promisedWithin } from '../../support/wait.ts';

const CASES: [string, string, string[]][] = [
  ['not confirmed', 'with standing acks', []],
  ['confirmed', 'if mysqld waits for one ack', ['rpl_semi_sync_source_wait_for_replica_count=1']],
];

/** Starts a real mysqld with sync attached. */
async function startMaster(cnfOverrides: string[] = [], isGuarded = true) {
  let guard!: BinlogGuard;
  const mysqld = await startTestMysqld({
    cnfOverrides,
    beforeStart: async ({ datadir, dir }) => {
      guard = new BinlogGuard({ datadir, runDir: dir, binlogIndex: 'binlog.index' });
      if (!isGuarded) return [];
      await guard.reset();
      return [guard.option];
    },
  });
  onTestFinished(() => mysqld[Symbol.asyncDispose]());
  const log = MemoryLog.elected();
  const sync = new Sync({
    serverId: 900_001,
    replicaUuid: '00000000-0000-0000-0000-0000000000aa',
    connect: mysqldSource({ user: INTERNAL_ACCOUNTS.sync, password: TEST_SYNC_PASSWORD }),
    pid: process.pid,
    store: log,
    guardFile: (name) => guard.cover(name),
    clock: systemClock,
    log: silentLogger,
    onStatus() {},
  });
  onTestFinished(() => sync.close());
  sync.setTarget({ epoch: 1, socketPath: mysqld.socket });
  await eventually('sync attaches', () => sync.status.state === 'attached');
  await mysqld.query('SET GLOBAL read_only = OFF; CREATE DATABASE d; CREATE TABLE d.t (id INT PRIMARY KEY)');
  const status = async (name: string) =>
    Number((await mysqld.query(`SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync_source_${name}'`))[0]!.Value);

  /** Starts an insert, and returns once it waits for its ack. */
  const waitingInsert = async () => {
    const outcome = mysqld.query('INSERT INTO d.t VALUES (1)').then(
      () => 'confirmed',
      () => 'not confirmed',
    );
    await eventually('the insert waits', async () => (await status('wait_sessions')) === 1);
    return { outcome };
  };
  return { mysqld, guard, log, sync, status, waitingInsert };
}

// A shutdown closes the clients' sockets after 2 s, or after 10 s if a dump thread is running.
test.each(CASES)('a commit that waits during a shutdown without sync is %s %s', async (expected, _, overrides) => {
  const { mysqld, sync, status, waitingInsert } = await startMaster(overrides);
  await sync.close();
  await eventually('mysqld has no replica', async () => (await status('clients')) === 0);
  const { outcome } = await waitingInsert();
  process.kill(mysqld.pid, 'SIGTERM');
  expect(await outcome).toBe(expected);
});

test.each(CASES)(
  'a commit that waits during a shutdown without a majority is %s %s',
  EXTRA,
  async (expected, _, overrides) => {
    const { mysqld, log, waitingInsert } = await startMaster(overrides);
    log.gate = new Promise(() => {});
    const { outcome } = await waitingInsert();
    process.kill(mysqld.pid, 'SIGTERM');
    expect(await outcome).toBe(expected);
  },
);

test('mysqld never counts three replicas while every stream fails', async () => {
  const { log, status, waitingInsert } = await startMaster();
  const append = log.append;
  let failures = 0;
  log.append = async () => {
    failures += 1;
    throw new Error('the append failed');
  };
  const { outcome } = await waitingInsert();
  const counts: number[] = [];
  const countReplicas = async () => {
    counts.push(await status('clients'));
    return failures >= 5;
  };
  await eventually('five streams fail', countReplicas, { everyMs: 10 });
  expect(Math.max(...counts)).toBeLessThan(3);
  log.append = append;
  expect(await outcome).toBe('confirmed');
});

test('a stream that starts early appends nothing from a state that the store does not confirm', async () => {
  const { mysqld, log, sync } = await startMaster();
  const state = await log.awaitOlderAppends(1);
  const append = vi.spyOn(log, 'append');
  sync.setTarget({ epoch: 0, socketPath: mysqld.socket });
  sync.setTarget({ epoch: 1, socketPath: mysqld.socket }, { ...state, appendSeq: 0, file: null });
  await mysqld.query('INSERT INTO d.t VALUES (1)');
  expect(append.mock.calls[0]?.[1]).toBe(state.appendSeq);
});

/** The master has an ack in its third file, and gets no further one. No agent watches its files. */
async function masterAfter(deletion: string, isGuarded = true) {
  const master = await startMaster([], isGuarded);
  await master.mysqld.query('FLUSH BINARY LOGS; FLUSH BINARY LOGS; INSERT INTO d.t VALUES (7)');
  master.log.gate = new Promise(() => {});
  spawnSync('sh', ['-c', deletion], { cwd: master.mysqld.datadir });
  return master;
}

test('without the guard, an old ack confirms commits after the binlog was deleted', async () => {
  const { mysqld } = await masterAfter('rm binlog.0*', false);
  await mysqld.query('FLUSH BINARY LOGS; INSERT INTO d.t VALUES (1)');
  expect(await mysqld.query('TABLE d.t')).toEqual([{ id: 1 }, { id: 7 }]);
});

test.each(['rm binlog.0*', 'rm -f binlog*'])('commits still wait after %s and a rotation', async (deletion) => {
  const { mysqld, waitingInsert } = await masterAfter(deletion);
  await mysqld.query('FLUSH BINARY LOGS');
  await waitingInsert();
  expect(await mysqld.query('TABLE d.t')).toEqual([{ id: 7 }]);
});

test('mysqld ends when a commit fills its file after rm -rf binlog*', async () => {
  const { mysqld, guard } = await startMaster(['max_binlog_size=4096']);
  await mysqld.query('CREATE TABLE d.big (v TEXT)');
  spawnSync('sh', ['-c', 'rm -rf binlog*'], { cwd: mysqld.datadir });
  await guard.cover('binlog.000002');
  await expect(mysqld.query("INSERT INTO d.big VALUES (REPEAT('x', 5000))")).rejects.toThrow();
  await promisedWithin(30_000, 'mysqld ends', () => mysqld.pid === 0);
});

test('mysqld rotates again once its guard is restored', async () => {
  const { mysqld, guard, waitingInsert } = await masterAfter('rm -rf binlog*');
  await guard.restore('binlog.000003', async () => expect(await guard.isIntact()).toBe(false));
  await mysqld.query('FLUSH BINARY LOGS');
  await waitingInsert();
  expect(await mysqld.query('TABLE d.t')).toEqual([{ id: 7 }]);
});
