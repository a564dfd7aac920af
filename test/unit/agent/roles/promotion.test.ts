// Checks what must hold before a mysqld is opened for writes, and before it is said to serve them (I1, I4, I5).

import { describe, expect, test } from 'vitest';
import { promote, resume } from '../../../../agent/roles/promotion.ts';
import type { View } from '../../../../proto/binlogsvr-types.ts';
import { T } from '../../../script/scripted-mysqld.ts';
import { NO_DELETIONS } from '../../../support/fakes/no-deletions.ts';
import { attached, ME } from '../decide-cases.ts';
import { EPOCH, fail, LoneAgent, NEVER, setOf } from '../lone-agent.ts';

type Change = (agent: LoneAgent) => unknown;
const OPENS = 'super_read_only = OFF';
const LETS_IN = 'offline_mode = OFF';

const ENDED: readonly Partial<View>[] = [{ open: false }, { epoch: EPOCH + 1 }, { master: 2 }];
const probes = (probed: object) => async (agent: LoneAgent) => {
  Object.assign(agent, { probed });
  await agent.context.watch.probeNow();
};
const semiSync = (change: object) => (agent: LoneAgent) => Object.assign(agent, { semiSync: change });
const sync = (change: object) => (agent: LoneAgent) => agent.tell({ sync: { ...attached, ...change } });
const fails = (call: string) => (agent: LoneAgent) => agent.before(call, fail);
const HOLED = { batchHoles: T(9).gtid };

describe.each([
  ['an election', null],
  ['a switchover', { hasAllAccounts: true }],
])('the promotion after %s', (_, preparation) => {
  async function promoted(changes: readonly Change[], signal = NEVER) {
    const agent = await LoneAgent.as('replica', { master: ME });
    for (const change of changes) await change(agent);
    return { agent, outcome: await agent.outcome(promote(agent.context, EPOCH, setOf(1, 2), signal, preparation)) };
  }

  test('marks mysqld with its epoch, opens it, and only then says that it serves', async () => {
    let whileOpening: unknown;
    const { agent, outcome } = await promoted([
      (agent) =>
        agent.before(LETS_IN, () => {
          whileOpening = [agent.state.role, agent.state.exposure, agent.context.watch.openedFor];
        }),
    ]);
    expect(whileOpening).toMatchObject(['promoting', { servingWrites: false, attachEpoch: EPOCH }, EPOCH]);
    const steps = ['markOpened()', OPENS, 'GLOBAL read_only = OFF', LETS_IN];
    expect([outcome, agent.state.role, agent.order(...steps)]).toEqual(['done', 'master', steps]);
    expect([agent.state.exposure.servingWrites, agent.context.watch.standby]).toEqual([true, false]);
  });

  test.each<[string, readonly Change[], string]>([
    ['mysqld counts no semi-sync replica', [semiSync({ clients: 0 })], 'GivenUp'],
    ['mysqld counts another replica besides sync', [semiSync({ clients: 2 })], 'GivenUp'],
    ['semi-sync is off', [semiSync({ on: false })], 'GivenUp'],
    ['sync is not attached', [sync({ state: 'connecting' })], 'GivenUp'],
    ['sync has found the epoch begun', [sync({ state: 'connecting', continuesEpoch: true })], 'GivenUp'],
    ['a commit waits', [semiSync({ waiting: 1 })], 'MysqldUnsafeError'],
    ['mysqld does not answer', [fails('probe')], 'MysqldUnsafeError'],
    ['replication does not stop', [fails('STOP REPLICA')], 'MysqldUnsafeError'],
    ['the mark cannot be written', [fails('markOpened()')], 'PhxError'],
    ['the holes of batches cannot be closed', [probes(HOLED), fails('gtid_purged')], 'MysqldUnsafeError'],
    [
      'it has resolved an XA transaction alone',
      [probes({ logsReplicated: true }), (agent) => agent.tell({ xa: { prepared: [{ gtid: T(2).gtid }] } } as never)],
      'GivenUp',
    ],
  ])('does not open mysqld if %s', async (_, changes, expected) => {
    const { agent, outcome } = await promoted(changes);
    // The epoch of a mysqld that is in doubt is released only after its death.
    const isReleased = expected === 'GivenUp';
    expect([outcome, agent.did(OPENS), agent.did('release epoch 5')]).toEqual([expected, false, isReleased]);
    if (isReleased) expect([agent.state.exposure.attachEpoch, agent.did('forgetOpened()')]).toEqual([0, true]);
  });

  test('keeps the mark of an earlier term when it gives up, so that the next one begins a binlog file', async () => {
    const { agent, outcome } = await promoted([
      ({ context }) => context.watch.opened(3),
      ({ mysqld }) => mysqld.commit(T(3)),
    ]);
    expect([outcome, agent.did('forgetOpened()')]).toEqual(['GivenUp', false]);
  });

  test('goes on if sync had begun only an earlier epoch', async () => {
    const attaches: Change = (agent) => agent.clock.after(100, () => sync({})(agent));
    expect((await promoted([sync({ epoch: EPOCH - 1, continuesEpoch: true }), attaches])).outcome).toBe('done');
  });

  test.each(ENDED)('does not open mysqld if the log has changed meanwhile: %j', async (change) => {
    const { agent, outcome } = await promoted([(agent) => agent.before('probe', () => agent.tell(change))]);
    expect([outcome, agent.did(OPENS)]).toEqual(['GivenUp', false]);
  });

  test('never ends as master if its term ends at any call before that', async () => {
    const { calls } = (await promoted([])).agent;
    for (let at = 0; at <= calls.findIndex((call) => call.includes(LETS_IN)); at += 1) {
      const term = new AbortController();
      const ends: Change = (agent) => agent.before('', () => agent.calls.length > at && term.abort());
      const { agent, outcome } = await promoted([ends], term.signal);
      const wasOpening = at >= calls.findIndex((call) => call.includes(OPENS));
      expect([agent.state.role, agent.state.exposure.servingWrites], calls[at]).toEqual(['promoting', false]);
      // GivenUp leaves mysqld running, so it promises that mysqld is read-only.
      if (wasOpening || agent.mysqld.writable) expect(outcome, calls[at]).toBe('MysqldUnsafeError');
      else expect(outcome, calls[at]).not.toBe('done');
    }
  });

  test.each([OPENS, LETS_IN])('has mysqld killed if "%s" fails, because it may yet take effect', async (call) => {
    const { agent, outcome } = await promoted([fails(call)]);
    expect([outcome, agent.state.exposure.servingWrites]).toEqual(['MysqldUnsafeError', false]);
  });

  test('ends the sessions of readers before they could write', async () => {
    const reader: Change = (agent) =>
      Object.assign(agent, { rowsOf: (sql: string) => (sql.includes('FOREGROUND') ? [{ id: 7 }] : undefined) });
    const { agent } = await promoted([reader]);
    expect(agent.order('KILL 7', 'offline_mode = ON', OPENS).slice(-2)).toEqual([
      expect.stringMatching(/KILL|offline/),
      OPENS,
    ]);
  });

  test.each<[string, Change]>([
    ['has been master', ({ context }) => context.watch.opened(3)],
    ['logs what it replicates', probes({ logsReplicated: true })],
    [
      'has lost its binlog file',
      ({ mysqld }) =>
        Object.assign(mysqld.binlog, { deletions: { ...NO_DELETIONS, guardCurrentFile: async () => 'deleted' } }),
    ],
  ])('begins a new binlog file if mysqld %s', async (_, change) => {
    const { agent } = await promoted([change]);
    expect(agent.order('LOCAL BINARY LOGS', OPENS)).toEqual(['LOCAL BINARY LOGS', OPENS]);
  });

  test('lists the members of batches before it opens', async () => {
    const { agent } = await promoted([probes(HOLED)]);
    expect(agent.order('gtid_purged', OPENS)).toEqual(['gtid_purged', OPENS]);
  });

  test.each<[string, Change, boolean]>([
    ['nothing is in the way', () => {}, true],
    ['the settings ask for syncs', ({ context }) => Object.assign(context.options, { syncMaster: true }), false],
    ['the cluster is a standby', (agent) => agent.tell({ source: '{}' }), false],
    ['the marker cannot be written', fails('markUnsynced()'), false],
    ['the marker takes too long', (agent) => agent.before('markUnsynced()', () => new Promise(() => {})), false],
  ])('stops syncing, and remembers that, only with the marker: %s', async (_, change, stops) => {
    const { agent, outcome } = await promoted([change]);
    const found = [agent.mysqld.unsynced, agent.did('sync_binlog = 0'), agent.context.watch.unsynced];
    expect([outcome, ...found]).toEqual(['done', stops, stops, stops]);
  });

  test("keeps a standby's master read-only for clients, and remembers that", async () => {
    const { agent } = await promoted([(agent) => agent.tell({ source: '{}' })]);
    expect([agent.did('GLOBAL read_only = OFF'), agent.context.watch.standby]).toEqual([false, true]);
  });
});

test('an elected mysqld is asked again about its replicas if sync attaches late', async () => {
  const agent = await LoneAgent.as('replica', { master: ME, sync: { ...attached, state: 'connecting' } });
  agent.clock.after(100, () => {
    agent.semiSync = { clients: 2 };
    agent.tell({ sync: attached });
  });
  expect(await agent.outcome(promote(agent.context, EPOCH, setOf(1, 2), NEVER))).toBe('GivenUp');
});

test('a new master makes its accounts before it lets clients in', async () => {
  const agent = await LoneAgent.as('replica', { master: ME });
  agent.rowsOf = (sql) => (sql.includes('mysql.user') ? [] : undefined);
  await agent.outcome(promote(agent.context, EPOCH, setOf(1, 2), NEVER));
  expect(agent.order(OPENS, 'CREATE USER', LETS_IN)).toEqual([OPENS, 'CREATE USER', LETS_IN]);
});

test.each<[string, Change, AbortSignal?]>([
  ...ENDED.map((change): [string, Change] => [JSON.stringify(change), (agent) => agent.tell(change)]),
  ['mysqld has ended', ({ context }) => context.watch.end()],
  [
    'binlogsvr is silent',
    (agent) => {
      agent.before('report', fail);
      return agent.clock.pass(2_500);
    },
  ],
  ['its term has ended', () => {}, AbortSignal.abort()],
])('an adopted master is not opened again after a change: %s', async (_, change, signal = NEVER) => {
  const agent = await LoneAgent.as('master');
  await change(agent);
  expect([await agent.outcome(resume(agent.context, EPOCH, signal)), agent.did(LETS_IN)]).toEqual(['GivenUp', false]);
});
