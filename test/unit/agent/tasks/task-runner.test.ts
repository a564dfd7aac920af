import { beforeEach, expect, test } from 'vitest';
import type { TaskContext } from '../../../../agent/shared/context.ts';
import { TaskRunner } from '../../../../agent/tasks/task-runner.ts';
import { tasksOf } from '../../../../base/background.ts';
import { silentLogger } from '../../../../base/ports.ts';
import type { Row } from '../../../../mysqld/mysqld-admin.ts';
import { HandClock } from '../../../support/fakes/hand-clock.ts';
import { NO_DELETIONS } from '../../../support/fakes/no-deletions.ts';

const STRANGER = { id: 77, user: 'repl', host: '10.0.0.9:1234' };

let clock: HandClock;
let said: string[];
let told: string[];
let probe: { gtidExecuted: string; superReadOnly: boolean; flushes: boolean; semiSync: { clients: number } };
let newest: string;
let strangers: Row[];
let failure: string;
let takesMs: (sql: string) => number;
let surveys: number;
let role: string;
let freeBytes: number;
let aside: TaskRunner;

/** A master of epoch 3 whose events are to be looked at, among other chores. */
beforeEach(() => {
  clock = new HandClock();
  said = [];
  told = [];
  probe = { gtidExecuted: '', superReadOnly: false, flushes: true, semiSync: { clients: 1 } };
  newest = 'binlog.000007';
  strangers = [];
  failure = '';
  takesMs = () => 0;
  surveys = 0;
  role = 'master';
  freeBytes = 2 ** 34;
  const context = {
    clock,
    role: () => role,
    options: { self: { id: 1 }, security: {} },
    views: { view: { open: true, master: 1, epoch: 3, lagMs: 0 } },
    watch: { probe, pid: 5, condemn: () => told.push('condemned') },
    server: {
      binlog: { deletions: NO_DELETIONS, index: async () => ({ lines: [newest] }) },
      disks: async () => [{ freeBytes, sizeBytes: 2 ** 35 }],
      history: { text: '' },
      processes: { current: () => null },
    },
    admin: {
      // A survey never ends.
      ownConnection: () => ({
        run: ([sql = '']) => (sql.includes('INNODB_TABLESPACES') ? new Promise(() => surveys++) : []),
        destroy: () => {},
      }),
      runInBackground: async (statements: readonly string[]) => {
        said.push(...statements);
        const ms = takesMs(statements.join());
        if (ms > 0) await new Promise<void>((resolve) => clock.after(ms, resolve));
        if (failure !== '') throw new Error(failure);
        return statements.map((each) => (each.includes('Binlog Dump') ? strangers : []));
      },
    },
    log: {
      ...silentLogger,
      warn: (_: string, facts: { reason: string }) => told.push(`warning: ${facts.reason}`),
      debug: (_: string, facts: { reason: string }) => told.push(`debug: ${facts.reason}`),
    },
  };
  aside = new TaskRunner(context as unknown as TaskContext);
});

/** One probe, and what follows of it. */
async function look(): Promise<readonly string[]> {
  said = [];
  aside.update();
  await clock.pass(200);
  return said;
}

test('safety checks run before any housekeeping, and as soon as they are due', async () => {
  probe.flushes = false;
  expect(await look()).toContain('SET GLOBAL innodb_flush_log_at_trx_commit = 1');
  probe.flushes = true;
  strangers = [STRANGER];
  expect(await look()).toEqual([expect.stringContaining('Binlog Dump'), 'KILL CONNECTION 77']);
  newest = 'binlog.999500';
  await look();
  expect(told).toEqual(['condemned']);
  expect((await look()).join()).toMatch(/event/i);
});

test('mysqld is checked for directly attached replicas every 10 s, and every 500 ms while it has an extra semi-sync client', async () => {
  const looks = async (ms: number): Promise<number> => {
    let count = 0;
    for (let passed = 0; passed < ms; passed += 200) if ((await look()).join().includes('Binlog Dump')) count += 1;
    return count;
  };
  expect(await looks(20_000)).toBe(2);
  probe.semiSync.clients = 2;
  expect(await looks(6_000)).toBe(10);
});

test('a failing safety check is warned about once until it succeeds, and failing housekeeping is not', async () => {
  const warnings = () => told.filter((line) => !line.startsWith('debug'));
  probe.flushes = false;
  failure = 'mysqld hangs';
  for (let i = 0; i < 3; i += 1) await look();
  expect(warnings()).toEqual(['warning: mysqld hangs']);
  failure = '';
  await look();
  failure = 'mysqld hangs';
  await look();
  expect(warnings()).toEqual(['warning: mysqld hangs', 'warning: mysqld hangs']);
  failure = '';
  probe.flushes = true;
  for (let i = 0; i < 2; i += 1) await look(); // replicas, binlog
  failure = 'no such table';
  await look();
  expect(told.at(-1)).toBe('debug: no such table');
});

async function runsWithin(ms: number, part: string): Promise<number> {
  let runs = 0;
  for (let passed = 0; passed < ms; passed += 200) if ((await look()).join().includes(part)) runs += 1;
  return runs;
}

test('a task that is always slow runs less often, within its limit, and one slow run changes nothing', async () => {
  const runsAt = async (costs: () => number): Promise<number> => {
    takesMs = (sql) => (sql.includes('Threads_connected') ? costs() : 0);
    await runsWithin(65_000, '');
    return await runsWithin(120_000, 'Threads_connected');
  };
  let run = 0;
  expect(await runsAt(() => (run++ % 2) * 1000)).toBe(12);
  expect(await runsAt(() => 200)).toBe(6);
  expect(await runsAt(() => 1000)).toBe(4);
});

test('a survey that takes long runs once, and the safety checks do not wait for it', async () => {
  expect(await runsWithin(100_000, 'Binlog Dump')).toBe(10);
  expect(surveys).toBe(1);
});

test('a safety check that keeps failing is named, although another one succeeds in between', async () => {
  failure = 'no such table';
  await runsWithin(130_000, '');
  expect(tasksOf(clock).failing).toContainEqual({ task: 'safety_checks', reason: 'no such table' });
});

test('a full disk is noticed while a statement of another task hangs', async () => {
  takesMs = () => 60_000;
  await look();
  freeBytes = 0;
  await runsWithin(1_200, '');
  expect(aside.housekeeping.findings.room).toBe('full');
});

test('a full disk is noticed while mysqld does not run', async () => {
  [role, freeBytes] = ['recovering', 0];
  await aside.measureRoom();
  expect(aside.housekeeping.findings.room).toBe('full');
});
