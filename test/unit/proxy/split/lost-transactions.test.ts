// Tests the doubts and the setting of the answer after a lost master. test/e2e/proxy has the cases with real servers.

import { once } from 'node:events';
import type { Socket } from 'node:net';
import type { Connection } from 'mysql2/promise';
import { describe, expect, it, onTestFinished } from 'vitest';
import { switchOff } from '../../../../base/rules.ts';
import { COMMAND } from '../../../../mysql/protocol/command.ts';
import { encodePacket } from '../../../../mysql/protocol/packet.ts';
import { encodeErr } from '../../../../mysql/protocol/result.ts';
import { noAnswer } from '../../../../proxy/routing/commit-search.ts';
import { DEFAULT_SPLIT_LIMITS, type SplitLimits } from '../../../../proxy/split/host.ts';
import { classify } from '../../../../proxy/split/sql/classify.ts';
import { DEFAULT_SPLIT_SETTINGS } from '../../../support/fakes/split-settings.ts';
import { createConnection } from '../../../support/mysql-client.ts';
import { leaseFor, TestWorker, until } from '../fakes.ts';
import { FakeMysqld, LOG, ok } from './fake-mysqld.ts';

const IN_TRANSACTION = ok([], 3);
const FOUND = { doubt: '', gtids: [`${LOG}:5`], gtidSet: `${LOG}:1-5` };
const ABSENT = { ...FOUND, gtids: [''] };

type Story = Readonly<{
  before?: readonly string[];
  reply?: typeof FOUND | ReturnType<typeof noAnswer>;
  limits?: Partial<SplitLimits>;
  defaults?: readonly (readonly [string, string])[];
  isFenced?: boolean;
  hasOlderSupervisor?: boolean;
}>;

/** Loses the master during a COMMIT, and returns what the client gets. */
async function answerTo({ before = ['BEGIN'], reply = FOUND, defaults = [], ...story }: Story) {
  await using master = await FakeMysqld.start('master', (sql) => {
    if (sql === 'COMMIT') return null;
    if (sql.startsWith('DROP')) return encodeErr({ errno: 1051, sqlState: '42S02', message: 'Unknown table' });
    if (sql.includes('sql_mode=@@SESSION')) return ok([['character_set_client', 'utf8mb4'], ...defaults]);
    if (/^(SET autocommit = 0|SAVEPOINT)/.test(sql)) return ok([], 0);
    return sql === 'BEGIN' ? IN_TRANSACTION : undefined;
  });
  const limits = { ...DEFAULT_SPLIT_LIMITS, writeWaitMs: story.isFenced === false ? 200 : 10_000, ...story.limits };
  await using proxy: TestWorker = await TestWorker.start(
    {},
    {
      split: { limits, settings: DEFAULT_SPLIT_SETTINGS },
      send: (message) => message.kind === 'lastCommits' && proxy.worker.commitSearch.answered(message.ticket, reply),
    },
  );
  if (!story.hasOlderSupervisor) proxy.set({ appends: 3 });
  proxy.master(1, master.port, 1);
  const client = await createConnection({ host: '127.0.0.1', port: proxy.worker.ports.split, user: 'app' });
  client.on('error', () => {});
  for (const sql of before) await client.query(sql).catch(() => {});
  const answer = client.query('COMMIT').then(
    () => 'ok',
    ({ errno }) => (errno > 0 ? errno : 'closed'),
  );
  await until(() => master.statements.includes('COMMIT'), 'the COMMIT');
  if (story.isFenced === false) await master[Symbol.asyncDispose]();
  else proxy.fenced(1);
  return await answer.finally(() => client.destroy());
}

describe('a COMMIT whose master is lost', () => {
  it.each<[string, Story, unknown]>([
    ['gets OK if the log has it', {}, 'ok'],
    ['gets error 1213 if the log lacks it', { reply: ABSENT }, 1213],
    [
      'gets error 1213 if only a savepoint is lost',
      { before: ['SET autocommit = 0', 'SAVEPOINT s'], reply: ABSENT },
      1213,
    ],
    ['is closed if the log cannot tell', { reply: noAnswer('purged') }, 'closed'],
    ['is closed if the epoch does not end', { reply: ABSENT, isFenced: false }, 'closed'],
    ['is closed if the setting says so', { limits: { answersLostTransactions: false } }, 'closed'],
    ['is closed under a supervisor that cannot ask', { reply: ABSENT, hasOlderSupervisor: true }, 'closed'],
    ['is closed if it should have begun another transaction', { defaults: [['completion_type', 'CHAIN']] }, 'closed'],
  ])('%s', async (_, story, answer) => {
    expect(await answerTo(story)).toBe(answer);
  });

  it('is not mistaken for a commit that the master did not report', async () => {
    const story = { before: ['BEGIN', 'BEGIN'] };
    expect(await answerTo(story)).toBe('closed');
    onTestFinished(switchOff('unlisted-commit-leaves-a-doubt'));
    expect(await answerTo(story)).toBe('ok');
  });

  it('is not called rolled back after failed DDL, which has committed the transaction', async () => {
    const story = { before: ['BEGIN', 'DROP TABLE missing'], reply: ABSENT };
    expect(await answerTo(story)).toBe('closed');
    onTestFinished(switchOff('failed-statement-may-have-committed'));
    expect(await answerTo(story)).toBe(1213);
  });
});

const WRITE = 'INSERT INTO t VALUES (1)';

/** A client of a master that answers a COMMIT or a single write only when the test says so. The log has no commit. */
async function withSlowMaster(writeWaitMs = 10_000) {
  const waiting: Socket[] = [];
  const master = await FakeMysqld.start('master', (sql, socket) => {
    if (sql.includes('sql_mode=@@SESSION')) return ok([['character_set_client', 'utf8mb4']]);
    if (sql !== 'COMMIT' && sql !== WRITE) return sql === 'BEGIN' ? IN_TRANSACTION : undefined;
    waiting.push(socket);
    return null;
  });
  const proxy: TestWorker = await TestWorker.start(
    { leaseLostMs: 50 },
    {
      split: { limits: { ...DEFAULT_SPLIT_LIMITS, writeWaitMs }, settings: DEFAULT_SPLIT_SETTINGS },
      send: (message) => message.kind === 'lastCommits' && proxy.worker.commitSearch.answered(message.ticket, ABSENT),
    },
  );
  proxy.set({ appends: 3 });
  proxy.master(1, master.port, 1);
  const dial = async (): Promise<Connection> => {
    const connection = await createConnection({ host: '127.0.0.1', port: proxy.worker.ports.split, user: 'app' });
    onTestFinished(() => connection.destroy());
    return connection.on('error', () => {});
  };
  onTestFinished(async () => {
    await proxy[Symbol.asyncDispose]();
    await master[Symbol.asyncDispose]();
  });
  const client = await dial();
  /** Returns once the master has the statement. `reply` makes the master answer it with OK. */
  const send = async (sql: string) => {
    const answer = client.query(sql).then(
      () => 'ok',
      ({ errno }) => (errno > 0 ? errno : 'closed'),
    );
    await until(() => waiting.length > 0, sql);
    const socket = waiting.pop()!;
    return { answer, reply: () => void socket.write(encodePacket(ok(), 1)) };
  };
  return { master, proxy, client, dial, send };
}

it('a write that a drain has ended does not run again, even if the port learns of both only afterwards', async () => {
  const { master, proxy, send } = await withSlowMaster();
  const { answer } = await send(WRITE);
  // A worker that was starved gets these views in one go.
  proxy.set({ drain: { id: 1, from: 1, to: 2, overdue: true } });
  proxy.endDrain();
  proxy.master(2, master.port, 2);
  const runs = (): number => master.statements.filter((sql) => sql === WRITE).length;
  let outcome: unknown;
  void answer.then((got) => (outcome = got));
  await until(() => outcome !== undefined || runs() > 1, 'an answer or a second run');
  expect([outcome, runs()]).toEqual(['closed', 1]);
});

describe('an answer that arrives while the lease is not confirmed', () => {
  /** Returns once the port has cut the idle sessions, which it does long after the answer has arrived. */
  async function answerWithoutLease(sql: string, writeWaitMs?: number) {
    const { master, proxy, client, dial, send } = await withSlowMaster(writeWaitMs);
    const idle = await dial();
    await idle.query('SET @stays = 1');
    const idleIsCut = once(idle, 'error');
    if (sql === 'COMMIT') await client.query('BEGIN');
    const { answer, reply } = await send(sql);
    proxy.set({ master: null, ...leaseFor(-1) });
    reply();
    await idleIsCut;
    return { master, proxy, client, answer };
  }

  it.each(['COMMIT', WRITE])('is passed on once the same master confirms it: %s', async (sql) => {
    const { master, proxy, client, answer } = await answerWithoutLease(sql);
    expect(await Promise.race([answer, 'none yet'])).toBe('none yet');
    proxy.master(1, master.port, 1);
    expect(await answer).toBe('ok');
    await client.query('DO 1');
    expect(master.statements.filter((each) => each === sql)).toEqual([sql]);
  });

  it('is dropped if the epoch ends, so that the log decides', async () => {
    const { master, proxy, answer } = await answerWithoutLease('COMMIT');
    proxy.master(2, master.port, 2);
    expect(await answer).toBe(1213);
  });

  it('is dropped if there is no news for as long as a statement waits for a master', async () => {
    const { answer } = await answerWithoutLease('COMMIT', 300);
    expect(await answer).toBe('closed');
  });
});

describe('a transaction that may have crashed its master', () => {
  async function withCrashes() {
    const { master, proxy, client, send } = await withSlowMaster();
    let epoch = 1;
    const commit = async (end: 'commits' | 'crashes' | 'is drained'): Promise<unknown> => {
      for (const sql of ['ROLLBACK', 'BEGIN']) await client.query(sql);
      const { answer, reply } = await send('COMMIT');
      if (end === 'commits') reply();
      else {
        if (end === 'is drained') proxy.set({ drain: { id: epoch, from: 1, to: 1, overdue: true } });
        proxy.endDrain();
        epoch += 1;
        proxy.master(1, master.port, epoch);
      }
      return answer;
    };
    return { client, commit };
  }

  it('is not invited to try a third time, and its session cannot go on with half of it', async () => {
    const { client, commit } = await withCrashes();
    expect([await commit('crashes'), await commit('crashes')]).toEqual([1213, 1105]);
    await expect(client.query('DO 1')).rejects.toMatchObject({ fatal: true });
  });

  it.each([
    ['commits', 'ok'],
    ['is drained', 1213],
  ] as const)('is not suspected if the next one %s', async (end, answer) => {
    const { commit } = await withCrashes();
    expect([await commit('crashes'), await commit(end)]).toEqual([1213, answer]);
    if (end === 'commits') expect(await commit('crashes')).toBe(1213);
  });
});

it.each([
  ['COMMIT', { epoch: 1, connectionId: 7 }, 1105],
  [WRITE, { epoch: 1, connectionId: 7 }, 1105],
  ['COMMIT', { epoch: 1, connectionId: 8 }, 1213],
  ['COMMIT', { epoch: 0, connectionId: 7 }, 1213],
])(
  '%s of connection 7 in epoch 1, after a row above 1 GiB from %o, gets error %i',
  async (sql, oversizedRow, errno) => {
    const { proxy, client, send } = await withSlowMaster();
    if (sql === 'COMMIT') await client.query('BEGIN');
    const { answer } = await send(sql);
    proxy.set({ oversizedRow });
    proxy.fenced(1);
    expect(await answer).toBe(errno);
  },
);

it('a session that is killed during a prepare does not take that for a failover', async () => {
  await using master = await FakeMysqld.start('master', (sql, socket) => {
    if (sql !== 'BEGIN') return undefined;
    socket.prependListener('data', (chunk) => chunk[4] === COMMAND.STMT_PREPARE && socket.destroy());
    return IN_TRANSACTION;
  });
  await using proxy = await TestWorker.start(
    {},
    { split: { limits: DEFAULT_SPLIT_LIMITS, settings: DEFAULT_SPLIT_SETTINGS } },
  );
  proxy.set({ appends: 3 });
  proxy.master(1, master.port, 1);
  const client = await createConnection({ host: '127.0.0.1', port: proxy.worker.ports.split, user: 'app' });
  client.on('error', () => {});
  await client.query('BEGIN');
  await expect(client.prepare('DO 1')).rejects.toThrow(/had ended the session/);
  client.destroy();
});

it.each(
  Object.entries({
    inside: ['(SELECT 1)', 'update t set a = 1', 'SAVEPOINT s', 'ROLLBACK WORK TO s', '/*phxsql:slave*/ SELECT 1'],
    begin: ['BEGIN WORK', 'START TRANSACTION READ ONLY'],
    set: ['SET autocommit=1', 'SET sql_mode = @@GLOBAL.sql_mode'],
    commit: ['COMMIT', '/* traced */ commit work;'],
    rollback: ['ROLLBACK', 'ROLLBACK AND CHAIN'],
    other: [
      ...['COMMIT AND CHAIN', 'COMMIT RELEASE', 'COMMIT; COMMIT', 'COMMIT /*! RELEASE */', "XA COMMIT 'x'", 'CALL p()'],
      ...['SET GLOBAL a = 1', 'SET a = 1, @@persist.b = 2', "SET PASSWORD = 'x'", 'START REPLICA', 'TRUNCATE t'],
      ...["SELECT 1 INTO OUTFILE 'f'", "LOAD DATA INFILE 'f' INTO TABLE t", 'LOCK TABLES t READ', 'EXECUTE s'],
    ],
  }),
)('the effect of these statements on a transaction is "%s"', (effect, statements) => {
  const mode = { backslashEscapes: true, ansiQuotes: false, charset: 'utf8' } as const;
  expect(statements.filter((sql) => classify(Buffer.from(sql), mode).effect !== effect)).toEqual([]);
});
