// Checks each way in which a master gives up its role. No client may be left when its epoch ends (I1, I5, I6).

import { describe, expect, test } from 'vitest';
import { closeReaders, demote } from '../../../../agent/roles/demotion.ts';
import { stopMysqld } from '../../../../agent/roles/shutdown.ts';
import { type Closed, switchOver } from '../../../../agent/roles/switchover.ts';
import type { View } from '../../../../proto/binlogsvr-types.ts';
import { T } from '../../../script/scripted-mysqld.ts';
import { EPOCH, fail, LoneAgent, setOf, sqlError } from '../lone-agent.ts';

type Change = (agent: LoneAgent) => unknown;
const READ_ONLY = 'super_read_only = ON';
const OFFLINE = 'offline_mode = ON';
const REOPENS = 'super_read_only = OFF';
const ENDS = ' epoch 5';

const demotion = ({ context }: LoneAgent) => demote(context, EPOCH, true, '');
const deposal = ({ context }: LoneAgent) => demote(context, EPOCH, false, '');
const switchover = ({ context }: LoneAgent, closed?: Closed, beforeTransfer?: () => Promise<void>) =>
  switchOver(context, { id: 1, epoch: EPOCH, to: 2 }, closed, beforeTransfer);
const stop = ({ context }: LoneAgent) => stopMysqld(context, context.role() === 'master' ? EPOCH : 0);

/** Session 7 is a client's, and session 8 waits for a named lock. */
async function played(step: (agent: LoneAgent) => Promise<unknown>, ...changes: readonly Change[]) {
  const agent = await LoneAgent.as('master');
  agent.rowsOf = (sql) => {
    if (sql.includes("'WAITER'")) return [{ kind: 'WAITER', thread: 1, id: 8, name: 'app' }];
    if (sql.includes('INTENTION_EXCLUSIVE')) return [{ kind: 'GLOBAL', id: 7 }];
    return sql.includes('FOREGROUND') ? [{ id: 7 }] : undefined;
  };
  for (const change of changes) await change(agent);
  return { agent, outcome: await agent.outcome(step(agent)) };
}

const fails = (call: string) => (agent: LoneAgent) => agent.before(call, fail);
const standby: Change = ({ context }) => context.watch.setStandby(true);
const refused: Change = (agent) => Object.assign(agent, { refuses: true });
const unsynced: Change = ({ context, mysqld }) => {
  mysqld.unsynced = true;
  context.watch.setUnsynced(true);
};
const at = (call: string, change: Change) => (agent: LoneAgent) => agent.before(call, () => change(agent));
const waits: Change = (agent) => Object.assign(agent, { semiSync: { waiting: 1 } });
/** A killed statement keeps mysqld from becoming read-only for that long. */
const rollsBack = (ms: number) => (agent: LoneAgent) => {
  const end = agent.clock.now() + ms;
  agent.before(READ_ONLY, () => agent.clock.now() < end && Promise.reject(sqlError(1205)));
};

describe.each([demotion, switchover, stop].map((step) => [step.name, step] as const))('a %s', (_, step) => {
  test('closes the ports, then the sessions, and then the epoch', async () => {
    let whileClosing: unknown;
    const looks = at('KILL 8', ({ state }) => {
      whileClosing ??= [state.exposure, state.role === 'master'];
    });
    const { agent, outcome } = await played(step, looks);
    const steps = [
      'KILL 8',
      OFFLINE,
      'KILL 7',
      READ_ONLY,
      step === switchover ? 'transfer epoch 5' : 'release epoch 5',
    ];
    expect([outcome, agent.order(...steps)]).toEqual(['done', steps]);
    // Sync stays attached for the commits that are under way.
    expect(whileClosing).toMatchObject([{ servingWrites: false, attachEpoch: EPOCH }, step === stop]);
    expect(agent.state.exposure).toMatchObject({ servingWrites: false, attachEpoch: 0 });
    expect(agent.did('forgetOpened()')).toBe(true);
  });

  test("stops the applier of a standby's master first, because that ignores super_read_only", async () => {
    const { agent } = await played(step, standby);
    expect(agent.order('STOP REPLICA', READ_ONLY)).toEqual(['STOP REPLICA', READ_ONLY]);
    expect(agent.context.watch.standby).toBe(false);
  });

  test('lets a commit that is under way get its ack', async () => {
    const acked: Change = (agent) => agent.clock.after(500, () => Object.assign(agent, { semiSync: {} }));
    let waiting: unknown;
    const looks = at(ENDS, ({ semiSync }) => {
      waiting ??= semiSync.waiting ?? 0;
    });
    const { agent, outcome } = await played(step, waits, acked, looks);
    expect([outcome, waiting, agent.did('SIGKILL')]).toEqual(['done', 0, false]);
  });

  test.each<[string, readonly Change[]]>([
    ['a commit waits for ever', [waits]],
    ['a session cannot be ended', [fails('KILL 7')]],
    ['mysqld does not become read-only', [fails(READ_ONLY)]],
    ['mysqld is silent', [fails('probe')]],
    ["a standby's applier does not stop", [standby, fails('STOP REPLICA')]],
  ])('does not end the epoch of a living mysqld if %s', async (_, changes) => {
    const { agent } = await played(step, ...changes);
    expect(agent.order('SIGKILL', 'SIGTERM', ENDS, 'START REPLICA')).toEqual(step === stop ? ['SIGKILL', ENDS] : []);
  });

  test('removes the marker of an unsynced master between the syncs and the rotation', async () => {
    const { agent } = await played(step, unsynced);
    const steps = ['sync_binlog = 1', 'ENGINE LOGS', 'syncNewest()', 'markSynced()', 'LOCAL BINARY LOGS'];
    expect([agent.order(...steps), agent.context.watch.unsynced]).toEqual([steps, false]);
  });
});

describe.each([demotion, switchover].map((step) => [step.name, step] as const))('the replica after a %s', (_, step) => {
  test('has a new binlog file, and nothing else of its term', async () => {
    const { agent } = await played(step);
    const { watch } = agent.context;
    expect(agent.order('LOCAL BINARY LOGS', 'START REPLICA')).toEqual(['LOCAL BINARY LOGS', 'START REPLICA']);
    expect([agent.state.role, watch.openedFor, watch.attached === null]).toEqual(['replica', 0, false]);
  });

  test.each<[string, readonly Change[]]>([
    ['has committed what the log lacks', [at(ENDS, ({ mysqld }) => mysqld.commit(T(3)))]],
    ['cannot begin a binlog file', [fails('LOCAL BINARY LOGS')]],
    ['cannot sync its binlog', [unsynced, fails('syncNewest()')]],
  ])('is killed if it %s', async (_, changes) => {
    const { agent, outcome } = await played(step, ...changes);
    expect([outcome, agent.did('START REPLICA')]).toEqual(['MysqldUnsafeError', false]);
  });
});

describe('a master whose epoch has ended', () => {
  test('sends sync away at once, and ends no epoch', async () => {
    let attachEpoch: unknown;
    const looks = at(OFFLINE, ({ state }) => {
      ({ attachEpoch } = state.exposure);
    });
    const { agent, outcome } = await played(deposal, looks);
    expect([outcome, attachEpoch, agent.did(ENDS)]).toEqual(['done', 0, false]);
  });

  test('is killed without any statement if a commit waits, because ending its session would confirm it', async () => {
    const { agent, outcome } = await played(deposal, waits);
    expect([outcome, agent.order('KILL', 'SET ')]).toEqual(['MysqldUnsafeError', []]);
  });
});

describe('a planned switchover', () => {
  test('stops the scheduled events before it closes the sessions', async () => {
    const { agent } = await played(switchover);
    expect(agent.order('stop events', OFFLINE)).toEqual(['stop events', OFFLINE]);
  });

  test('transfers only once mysqld equals the log and the last look at it has passed', async () => {
    const lags: Change = (agent) => {
      agent.mysqld.commit(T(3));
      agent.clock.after(500, () => agent.show({ gtidSet: setOf(1, 2, 3) }));
    };
    const logged: string[] = [];
    const looks = (agent: LoneAgent) => switchover(agent, {}, async () => void logged.push(agent.view.gtidSet));
    expect([(await played(looks, lags)).agent.did('transfer'), logged]).toEqual([true, [setOf(1, 2, 3)]]);
    const { agent } = await played((agent) => switchover(agent, {}, async () => fail()));
    expect([agent.did('transfer'), agent.state.role]).toEqual([false, 'master']);
  });

  test.each<[string, Closed | undefined, Change, boolean]>([
    ['an ordinary master', undefined, () => {}, true],
    ['a master that refuses writes', { refusesWrites: true }, () => {}, false],
    ["a standby's master", undefined, standby, false],
  ])('that is refused leaves %s as it was', async (_, closed, change, takesWrites) => {
    let reason = '';
    const step = async (agent: LoneAgent): Promise<void> => {
      reason = await switchover(agent, closed);
    };
    const { agent } = await played(step, refused, change);
    const { state, mysqld } = agent;
    // An empty reason would make the agent drop the lease of a mysqld that is open.
    expect([reason === '', state.role, state.exposure.servingWrites]).toEqual([false, 'master', true]);
    expect([mysqld.writable, mysqld.sessions, agent.did('GLOBAL read_only = OFF')]).toEqual([true, true, takesWrites]);
  });

  test.each<Partial<View>>([{ open: false }, { epoch: EPOCH + 1 }, { master: 3 }])(
    'that is refused does not open mysqld if its epoch has ended: %j',
    async (change) => {
      const ends = at('transfer', (agent) => agent.tell(change));
      const { agent } = await played(switchover, refused, ends);
      expect([agent.did(REOPENS), agent.state.role, agent.state.exposure.servingWrites]).toEqual([
        false,
        'replica',
        false,
      ]);
    },
  );

  test.each([fails(REOPENS), at(OFFLINE, ({ context }) => context.watch.end())])(
    'that cannot be undone has mysqld killed: %#',
    async (change) => {
      const { agent, outcome } = await played(switchover, fails(READ_ONLY), change);
      expect([outcome, agent.state.exposure.servingWrites, agent.did(ENDS)]).toEqual([
        'MysqldUnsafeError',
        false,
        false,
      ]);
    },
  );
});

describe('a rollback that outlasts the epoch', () => {
  test.each([
    [switchover, 'START REPLICA'],
    [stop, 'SIGTERM'],
  ])('is awaited without sync before mysqld goes on: %#', async (step, next) => {
    const seen: unknown[] = [];
    const looks = (call: string) =>
      at(call, ({ mysqld, state }) => seen.push([mysqld.writable, state.exposure.attachEpoch]));
    const halfway: Change = (agent) => agent.clock.after(500, () => seen.push(agent.state.exposure.attachEpoch));
    await played(step, rollsBack(1000), looks(ENDS), halfway, looks(next));
    expect(seen).toEqual([[true, EPOCH], 0, [false, 0]]);
  });

  test.each<[string, Change]>([
    ['the successor has stepped down', (agent) => agent.tell({ open: false })],
    ['the lease of the successor is over', (agent) => agent.tell({ takeoverDue: true })],
    ['the node stops', ({ state }) => Object.assign(state, { stopping: true })],
    ['a commit waits', waits],
    ['mysqld fails in another way', fails('lock_wait_timeout = 1')],
  ])('is given up if %s', async (_, change) => {
    const later: Change = (agent) => agent.clock.after(500, () => change(agent));
    const { agent, outcome } = await played(switchover, rollsBack(1000), later);
    expect([outcome, agent.did('START REPLICA')]).toEqual(['MysqldUnsafeError', false]);
  });

  test('is not assumed if the statement fails for another reason than a lock', async () => {
    const otherError = at(READ_ONLY, () => Promise.reject(sqlError(1213)));
    expect((await played(switchover, otherError)).agent.did('transfer')).toBe(false);
  });

  test('makes mysqld read-only first if it has just ended', async () => {
    const errors = [sqlError(1205)];
    const justEnded: Change = (agent) => {
      agent.rowsOf = () => undefined;
      agent.before(READ_ONLY, () => errors.length > 0 && Promise.reject(errors.pop()));
    };
    let wasWritable = true;
    const looks = at(ENDS, ({ mysqld }) => {
      wasWritable = mysqld.writable;
    });
    expect([(await played(switchover, justEnded, looks)).outcome, wasWritable]).toEqual(['done', false]);
  });
});

describe('the stop of a mysqld that is not master', () => {
  test.each<[string, Change, string]>([
    ['is sound', () => {}, 'SIGTERM'],
    ['is writable', ({ mysqld }) => Object.assign(mysqld, { writable: true }), 'SIGKILL'],
    ['has a waiting commit', waits, 'SIGKILL'],
    ['runs without semi-sync', (agent) => Object.assign(agent, { semiSync: { on: false } }), 'SIGKILL'],
    ['goes on replicating', fails('STOP REPLICA'), 'SIGKILL'],
    ['is still starting', ({ context }) => context.watch.end(), 'SIGKILL'],
  ])("ends no other node's epoch, and shuts it down only if that is safe: it %s", async (_, change, signal) => {
    const agent = await LoneAgent.as('replica');
    change(agent);
    expect([await agent.outcome(stop(agent)), agent.order('SIGTERM', 'SIGKILL', ENDS)]).toEqual(['done', [signal]]);
    expect([agent.mysqld.child, agent.context.watch.pid]).toEqual([null, null]);
  });
});

test('a mysqld that outlives its kill in a stop stays condemned, and keeps its epoch', async () => {
  const { agent, outcome } = await played(stop, waits, ({ mysqld }) => mysqld.unkillable.add(mysqld.child?.pid ?? 0));
  expect([outcome, agent.did(ENDS)]).toEqual(['PhxError', false]);
  expect(agent.context.watch.facts(null, 0)).toMatchObject({ condemned: true });
});

test('the readers that block a candidate are killed', async () => {
  const { agent } = await played(({ context }) => closeReaders(context, ''));
  expect(agent.did('KILL 7')).toBe(true);
});

test.each([
  ['is refused', (agent: LoneAgent) => Object.assign(agent, { refuses: true })],
  ['is never asked for', (agent: LoneAgent) => agent.before(READ_ONLY, fail)],
])('mysqld has to be killed if the transfer %s and mysqld may be half open again', async (_, hinder) => {
  const agent = await LoneAgent.as('master');
  hinder(agent);
  agent.before('offline_mode = OFF', () => {
    agent.refuses = false;
    fail();
  });
  expect(await agent.outcome(switchover(agent))).toBe('MysqldUnsafeError');
  expect(agent.order(REOPENS, 'release', 'START REPLICA')).toEqual([REOPENS]);
});
