// Checks what the agent needs to know before it ends an epoch, truncates a binlog, or starts mysqld (I1, I6, I10).

import { describe, expect, test } from 'vitest';
import { type EndedAtStart, recover, startMysqld, takeDown } from '../../../../agent/recovery/recovery.ts';
import { PhxError } from '../../../../base/errors.ts';
import type { MysqldExit } from '../../../../mysqld/mysqld-host.ts';
import type { View } from '../../../../proto/binlogsvr-types.ts';
import { FIRST_UUID, T } from '../../../script/scripted-mysqld.ts';
import { ME } from '../decide-cases.ts';
import { fail, LoneAgent, setOf } from '../lone-agent.ts';

const recovered = (agent: LoneAgent): Promise<string> => agent.outcome(recover(agent.context, 'a reason', false));
const OTHER_DATA = { history: { trouble: 'data', why: 'other data' } } as Partial<View>;

describe('taking mysqld down', () => {
  test('withdraws it from service before the kill, and releases the epoch after it', async () => {
    const agent = await LoneAgent.as('master');
    const { context, state } = agent;
    let atKill: unknown;
    agent.before('SIGKILL', () => {
      atKill = [state.role, state.exposure, context.watch.facts(null, 0)];
    });
    expect(await agent.outcome(takeDown(context, 'a reason'))).toBe('done');
    expect(atKill).toMatchObject(['recovering', { servingWrites: false, attachEpoch: 0 }, { condemned: true }]);
    expect(agent.order('SIGKILL', 'release epoch 5', 'fence')).toEqual(['SIGKILL', 'release epoch 5']);
    expect([context.watch.pid, context.watch.probe]).toEqual([null, null]);
  });

  test.each([{ master: 2 }, { open: false }])('ends no epoch that is not its own and open: %j', async (shown) => {
    const agent = await LoneAgent.as('master', shown);
    expect([await agent.outcome(takeDown(agent.context, '')), agent.did(' epoch ')]).toEqual(['done', false]);
  });

  test.each(['child', 'orphan'])('goes no further while a %s lives on, even without the lock', async (kind) => {
    const agent = await LoneAgent.as('master');
    const { mysqld } = agent;
    const pid = kind === 'child' ? (mysqld.child?.pid ?? 0) : 77;
    mysqld.unkillable.add(pid);
    Object.assign(mysqld.processes, { lockHolders: async () => [], find: async () => (kind === 'child' ? [] : [pid]) });
    expect([await recovered(agent), agent.order(' epoch ', 'index()', 'start()')]).toEqual(['PhxError', []]);
  });

  test('kills the mysqlds of earlier agents too', async () => {
    const agent = await LoneAgent.as('replica');
    agent.mysqld.orphans = [77, 78];
    expect([await agent.outcome(takeDown(agent.context, '')), agent.mysqld.orphans]).toEqual(['done', []]);
  });
});

describe('a binlog whose last transaction the local log lacks', () => {
  const OWN = { master: ME };
  /** binlogsvr restarts before the second comparison, and has then applied only this much. */
  const goesBackTo = (appliedIndex: number) => (agent: LoneAgent) =>
    agent.before('compareTail', () => agent.did('barrier') && agent.show({ appliedIndex }));
  const refusing = (agent: LoneAgent) => Object.assign(agent, { refuses: true });

  // The second column is what a read barrier shows. The local log has applied 100 instances.
  test.each<[string, Partial<View>, (agent: LoneAgent) => unknown, string]>([
    ['another node is master', {}, () => {}, 'done: barrier, truncate(), start()'],
    ['its own epoch is closed', { ...OWN, open: false }, () => {}, 'done: barrier, truncate(), start()'],
    ['its own epoch is open', OWN, () => {}, 'done: barrier, release, truncate(), start()'],
    ['a majority has the transaction', { gtidSet: setOf(1, 2, 3) }, () => {}, 'done: barrier, start()'],
    [
      'the log takes it just before the epoch ends',
      OWN,
      (agent) => agent.before('release', () => agent.show({ gtidSet: setOf(1, 2, 3) })),
      'done: barrier, release, start()',
    ],
    ['no majority answers', {}, (agent) => agent.before('barrier', fail), 'RetryLaterError: barrier'],
    ['the release is refused', OWN, refusing, 'RetryLaterError: barrier, release'],
    ['the release fails', OWN, (agent) => agent.before('release', fail), 'RetryLaterError: barrier, release'],
    ['the log is empty', { baseline: false }, () => {}, 'RetryLaterError: barrier'],
    ['the log has another history', OTHER_DATA, () => {}, 'RetryLaterError: barrier'],
    ['the log goes back behind the barrier', {}, goesBackTo(99), 'RetryLaterError: barrier'],
    ['the log goes back behind the release', OWN, goesBackTo(100), 'RetryLaterError: barrier, release'],
  ])('when %s', async (_, news, arrange, expected) => {
    const agent = await LoneAgent.as('replica');
    agent.mysqld.write(T(3));
    agent.news = news;
    arrange(agent);
    const outcome = await recovered(agent);
    expect(`${outcome}: ${agent.order('barrier', 'release', 'fence', 'truncate()', 'start()').join(', ')}`).toBe(
      expected,
    );
    const isCut = agent.did('truncate()');
    expect([agent.mysqld.written.length, agent.mysqld.uuid !== FIRST_UUID]).toEqual([isCut ? 2 : 3, isCut]);
  });
});

test.each([
  [new PhxError('BINLOG_CORRUPT', ''), 'NeedsRepairError unusableBinlog'],
  [new PhxError('BINLOG_ENCRYPTED', ''), 'NeedsRepairError unusableBinlog'],
  [new PhxError('MYSQL_UNSUITABLE', ''), 'NeedsRepairError'],
  [new PhxError('UNAVAILABLE', ''), 'RetryLaterError'],
  [new PhxError('STORE_IO', ''), expect.not.stringContaining('NeedsRepairError')],
  [new Error('a bug'), 'Error'],
])(
  'a binlog that cannot be compared is not started, and costs the data only if it is unusable: %#',
  async (error, to) => {
    const agent = await LoneAgent.as('replica');
    agent.before('index()', () => Promise.reject(error));
    expect([await recovered(agent), agent.order('truncate()', 'discard()', 'start()')]).toEqual([to, []]);
  },
);

test.each([true, false])(
  'only a binlog that was not synced is doubted and discarded (unsynced: %s)',
  async (unsynced) => {
    const agent = await LoneAgent.as('master');
    agent.mysqld.unsynced = unsynced;
    Object.assign(agent.mysqld.lastCommit, { note: async () => agent.calls.push('note') });
    await recovered(agent);
    const steps = ['note', 'compareTail', 'discard()', 'start()'];
    expect(agent.order(...steps)).toEqual(unsynced ? steps : ['compareTail', 'start()']);
  },
);

describe('the note of the history in the data directory', () => {
  const judged = (historyNote: string) => ({ agent: { historyNote } }) as Partial<View>;

  test.each<[string, Partial<View>, (agent: LoneAgent) => unknown, boolean]>([
    ['was found to fit', judged('new'), () => {}, true],
    ['is new and fits', judged('old'), () => {}, true],
    ['was found not to fit', { ...judged('new'), ...OTHER_DATA }, () => {}, false],
    ['is new and does not fit', judged('old'), (agent) => agent.show(OTHER_DATA), false],
    ['is new and cannot be judged', judged('old'), (agent) => agent.before('report', fail), false],
  ])('%s', async (_, shown, arrange, starts) => {
    const agent = await LoneAgent.as('replica', shown);
    await agent.mysqld.history.save('new');
    await agent.clock.pass(1);
    arrange(agent);
    expect([await recovered(agent), agent.did('index()')]).toEqual([starts ? 'done' : 'RetryLaterError', starts]);
  });
});

describe('a start of mysqld', () => {
  test.each([
    [false, undefined, false],
    [false, true, true],
    [true, undefined, true],
  ])('logs what it replicates only under a new server_uuid (setting: %s, for XA: %s)', async (setting, forXa, logs) => {
    const agent = await LoneAgent.as('replica', {}, { logReplicaUpdates: setting });
    const given: unknown[] = [];
    Object.assign(agent.mysqld, { configure: async (options: unknown) => given.push(options) });
    await agent.outcome(recover(agent.context, '', false, forXa));
    expect(given).toEqual([{ logsReplicated: logs, ...(logs && { serverUuid: agent.mysqld.binlog.freshUuid() }) }]);
    expect(agent.context.watch.pid).toBe(agent.mysqld.child?.pid);
  });

  test.each(['', '{}'])('tells the host whether the cluster is a standby (source %j)', async (source) => {
    const agent = await LoneAgent.as('replica', { source });
    const told: unknown[] = [];
    Object.assign(agent.mysqld.startup, {
      loginFailed: (_: unknown, isStandby: boolean) => told.push(isStandby),
      finish: async (isStandby: boolean) => told.push(isStandby),
    });
    agent.before('connect()', () => told.length === 0 && fail());
    expect([await recovered(agent), told]).toEqual(['done', [source !== '', source !== '']]);
  });

  test.each([
    [new PhxError('MYSQL_AUTH', ''), 'NeedsRepairError foreignData'],
    [new PhxError('MYSQL_DOWN', ''), 'done'],
    [new Error('no socket'), 'done'],
  ])('takes the data for foreign only if the login is refused: %#', async (error, outcome) => {
    const agent = await LoneAgent.as('replica');
    const errors = [error, error];
    agent.before('connect()', () => errors.length > 0 && Promise.reject(errors.pop()));
    expect(await recovered(agent)).toBe(outcome);
  });

  test.each<[string, Partial<MysqldExit>, boolean]>([
    ['has crashed', { code: 1 }, true],
    ['was killed', { signal: 'SIGKILL' }, false],
    ['is not the process that crashed', { pid: 7, code: 1 }, false],
  ])('counts against the data only if mysqld ended by itself, and this one %s', async (_, exit, byItself) => {
    const agent = await LoneAgent.as('replica');
    const { mysqld } = agent;
    let listener = (_: MysqldExit): void => {};
    mysqld.child = null;
    Object.assign(mysqld.processes, {
      onExit: (given: typeof listener) => {
        listener = given;
        return () => {};
      },
    });
    agent.before('connect()', () => {
      listener({ pid: mysqld.child?.pid ?? 0, code: null, signal: null, ...exit });
      mysqld.child = null;
      fail();
    });
    const started = startMysqld(agent.context);
    expect(await agent.outcome(started)).toBe('RetryLaterError');
    expect(await started.catch((error: EndedAtStart) => error.byItself)).toBe(byItself);
  });

  test.each(['index()', 'start()'])('is given up if the node is stopped at %s', async (call) => {
    const agent = await LoneAgent.as('replica');
    agent.before(call, () => Object.assign(agent.state, { stopping: true }));
    expect([await recovered(agent), agent.did('start()')]).toEqual(['RetryLaterError', call === 'start()']);
  });
});
