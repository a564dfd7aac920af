import { beforeEach, expect, test } from 'vitest';
import type { TaskContext } from '../../../../agent/shared/context.ts';
import { THREADS_SQL } from '../../../../agent/tasks/waits/wait-sql.ts';
import { JOURNAL_GAP_MS, WaitWatch } from '../../../../agent/tasks/waits/wait-watch.ts';
import { RUNNING_DDL_SQL } from '../../../../agent/tasks/watches/running-ddl.ts';
import { silentLogger } from '../../../../base/ports.ts';
import type { Row } from '../../../../mysqld/mysqld-admin.ts';
import { troubleText } from '../../../../mysqld/troubles.ts';
import type { Following } from '../../../../proto/binlogsvr-types.ts';
import { HandClock } from '../../../support/fakes/hand-clock.ts';

const UUID = '11111111-1111-1111-1111-111111111111';
const GTID = `${UUID}:8`;
const COORDINATOR = { thread: 2, id: 12, name: 'thread/sql/replica_sql', state: 'Replica has read all relay log' };
const RECEIVER = { thread: 1, id: 11, name: 'thread/sql/replica_io', state: 'Waiting for source to send event' };
const WORKER = { thread: 3, id: 13, name: 'thread/sql/replica_worker', state: 'Pondering', gtid: GTID, work: 0 };
const NEXT_WORKER = { ...WORKER, thread: 4, id: 14, state: 'Waiting for its turn', gtid: `${UUID}:9` };
const CLIENT = { id: 77, user: 'app', host: '10.0.0.9' };
const TABLE_LOCK = { ...CLIENT, type: 'TABLE', object: 'd.t', wanted: 'EXCLUSIVE', held: 'SHARED_READ' };

let clock: HandClock;
let role: string;
let views: { view: { lagMs: number; needsClone?: string } | null };
let watch: { pid: number; probe: { gtidExecuted: string }; channel: object };
let following: Partial<Following> | null;
let threads: Row[];
/** The rows for each query that contains the key. */
let answers: Record<string, Row[] | Error>;
let queries: number;
let journal: string[];
let logged: string[];
let waits: WaitWatch;

/** A replica that lags, and whose first worker is in a state that no MySQL has. */
beforeEach(() => {
  clock = new HandClock();
  role = 'replica';
  views = { view: { lagMs: 500 } };
  watch = { pid: 5, probe: { gtidExecuted: `${UUID}:1-7` }, channel: { applier: true } };
  following = null;
  threads = [COORDINATOR, RECEIVER, WORKER, NEXT_WORKER];
  answers = {};
  queries = 0;
  journal = [];
  logged = [];
  const runInBackground = async ([sql = '']: readonly string[]) => {
    queries += 1;
    const answer = Object.entries(answers).find(([part]) => sql.includes(part))?.[1];
    if (answer instanceof Error) throw answer;
    return [answer ?? (sql === THREADS_SQL ? threads : [])];
  };
  const toLog = (text: string) => logged.push(text);
  const log = { ...silentLogger, event: (_: string, text: string) => journal.push(text), warn: toLog, info: toLog };
  const context = {
    clock,
    role: () => role,
    views,
    watch,
    admin: { runInBackground },
    log,
    options: { self: { id: 2 } },
  };
  waits = new WaitWatch(context as unknown as TaskContext, () => following as Following | null);
});

/** Probes twice a second, and calls `each` before every probe. Returns the warning at the end. */
async function pass(seconds: number, each: (ms: number) => void = () => {}): Promise<string | undefined> {
  for (let ms = 0; ms < 1000 * seconds; ms += 500) {
    each(ms);
    waits.update();
    await waits.due()?.();
    clock.mono += 500;
  }
  return waits.troubles.map((trouble) => troubleText(trouble, 2))[0];
}

let committed = 7;
function commit(): void {
  committed += 1;
  watch.probe.gtidExecuted = `${UUID}:1-${committed}`;
}

test('an unknown state is named in the status while it lasts, and in the journal at its start and end', async () => {
  expect(await pass(5)).toBeUndefined();
  expect(await pass(175)).toBe(
    `the applier has made no progress for 2 min 58 s: a worker (session 13) is at transaction ${GTID} in state "Pondering"; ` +
      'the coordinator is in state "Replica has read all relay log"; 1 worker is in state "Waiting for its turn"; ' +
      'the receiver is in state "Waiting for source to send event"',
  );
  commit();
  expect(await pass(1)).toBeUndefined();
  expect(journal).toEqual([expect.stringContaining('for 5.0 s'), "the applier's wait has ended after 2 min 58 s"]);
  expect(logged).toEqual([]);
});

test('mysqld is not asked while the replica is idle or commits', async () => {
  await pass(30, commit);
  views.view = { lagMs: 0 };
  await pass(30);
  expect(queries).toBe(0);
});

test('slow commits and a long transaction that changes rows are no waits', async () => {
  await pass(30, (ms) => ms % 4000 === 0 && commit());
  await pass(60, (ms) => (threads = [{ ...WORKER, work: Math.floor(ms / 4000) }]));
  commit();
  await pass(60, (ms) => (threads = [{ ...WORKER, work: ms, retries: 1 }]));
  expect(journal).toEqual([]);
});

test('a late first poll does not take a long transaction for a wait', async () => {
  await pass(0.5);
  clock.mono += 20_000;
  expect(await pass(0.5)).toBeUndefined();
});

test('neither the work of a later worker nor a retry ends a wait, but steady work does', async () => {
  await pass(200, (ms) => {
    const retries = Math.floor(ms / 50_000);
    // The rollback and the next attempt are a second apart.
    threads = [
      { ...WORKER, retries, work: retries + Math.floor(Math.max(0, ms - 1000) / 50_000) },
      { ...NEXT_WORKER, work: ms },
    ];
  });
  expect(journal).toHaveLength(1);
  expect(await pass(4, (ms) => (threads = [{ ...WORKER, retries: 3, work: 10 + ms }]))).toBeUndefined();
});

test('a worker that waits for its turn behind a long transaction is no wait, whatever the timestamps say', async () => {
  const queued = { ...NEXT_WORKER, state: 'Waiting for preceding transaction to commit' };
  expect(await pass(20, (ms) => (threads = [queued, { ...WORKER, work: ms }]))).toBeUndefined();
  threads = [queued];
  expect(await pass(7)).toContain(queued.state);
});

test('an applier that is behind but idle is named with its receiver', async () => {
  threads = [COORDINATOR, RECEIVER];
  expect(await pass(7)).toMatch(/coordinator \(session 12\) has no transaction .* receiver is in state "Waiting for/);
  threads = [];
  expect(await pass(1)).toMatch(/it is not running; the receiver is not running$/);
});

test.each<[Record<string, Row[]>, string]>([
  [{ 'w.LOCK_STATUS': [{ ...TABLE_LOCK, status: 'GRANTED' }] }, 'holds a metadata lock on d.t'],
  [{ 'w.LOCK_STATUS': [{ ...TABLE_LOCK, status: 'PENDING' }] }, 'is ahead in the queue for a metadata lock on d.t'],
  [
    {
      'w.LOCK_STATUS': [
        { id: 1, type: 'GLOBAL', wanted: 'INTENTION_EXCLUSIVE', held: 'INTENTION_EXCLUSIVE', status: 'GRANTED' },
        { ...CLIENT, type: 'GLOBAL', wanted: 'INTENTION_EXCLUSIVE', held: 'SHARED', status: 'GRANTED' },
      ],
    },
    'holds the global read lock',
  ],
  [{ data_lock_waits: [{ waiter: 3, holder: 9 }], 's.THREAD_ID = 9': [CLIENT] }, 'holds a row lock'],
])('the blocker is named (%#)', async (rows, what) => {
  answers = rows;
  expect(await pass(7)).toContain(`"Pondering"; session 77 (app@10.0.0.9) ${what}; 1 other worker has to commit after`);
});

test('a long DDL statement is reported only while somebody blocks it', async () => {
  answers = { [RUNNING_DDL_SQL]: [{ gtid: GTID, statement: 'statement/sql/alter_table' }] };
  await pass(60);
  expect(journal).toEqual([]);
  answers['w.LOCK_STATUS'] = [{ ...TABLE_LOCK, status: 'GRANTED' }];
  expect(await pass(7)).toContain('holds a metadata lock');
  answers['w.LOCK_STATUS'] = [];
  expect(await pass(1)).toBeUndefined();
});

test('a wait is reported even if the queries fail', async () => {
  answers = { metadata_locks: new Error('timeout') };
  expect(await pass(7)).toContain('"Pondering"');
  answers = { SELECT: new Error('timeout') };
  expect(await pass(1)).toContain('mysqld does not show its threads');
  expect(journal).toHaveLength(1);
});

test('a series of waits does not flood the journal, and one that lasts is not left out', async () => {
  await pass(40, (ms) => ms % 10_000 === 0 && commit());
  expect([journal.length, logged.length]).toEqual([2, 5]);
  await pass(JOURNAL_GAP_MS / 1000);
  expect(journal).toHaveLength(3);
});

test('what the status explains otherwise is left out', async () => {
  views.view = { lagMs: 500, needsClone: 'it lacks purged transactions' };
  await pass(10);
  views.view = { lagMs: 500 };
  watch.channel = { applier: false, applierError: { errno: 1062 } };
  await pass(10);
  expect(queries).toBe(0);
});

test('a wait outlasts a silent binlogsvr, and ends with its mysqld', async () => {
  await pass(7);
  views.view = null;
  expect(await pass(7)).toBeDefined();
  role = 'recovering';
  expect(waits.troubles).toEqual([]);
  await pass(1);
  expect(journal).toHaveLength(2);
});

test("a standby's master is watched while it has received more than it has executed", async () => {
  role = 'master';
  await pass(10);
  following = { state: 'following', lagMs: 0, received: `${UUID}:1-7` };
  await pass(10);
  expect(queries).toBe(0);
  following = { ...following, received: `${UUID}:1-9` };
  expect(await pass(7)).toContain(GTID);
});
