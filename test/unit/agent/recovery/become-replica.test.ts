// Checks what the agent needs to know before it attaches mysqld, or finds its data unfit (I6, I9, I10).

import { describe, expect, test } from 'vitest';
import { DeclaredGtids } from '../../../../agent/recovery/declared-gtids.ts';
import { attach, becomeReplica, takeOffline } from '../../../../agent/recovery/recovery.ts';
import { PhxError } from '../../../../base/errors.ts';
import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';
import type { Channel } from '../../../../mysqld/mysqld-admin.ts';
import { T } from '../../../script/scripted-mysqld.ts';
import { channel, SET } from '../decide-cases.ts';
import { fail, LoneAgent, setOf } from '../lone-agent.ts';

type Change = (agent: LoneAgent) => unknown;
const shows = (change: object) => (agent: LoneAgent) => agent.tell(change);
const learns = (news: object) => (agent: LoneAgent) => Object.assign(agent, { news });
const fails = (call: string) => (agent: LoneAgent) => agent.before(call, fail);
const OTHER_DATA = { history: { trouble: 'data', why: 'other data' } };

const extra: Change = ({ mysqld }) => mysqld.commit(T(3));
const ahead = shows({ history: { awaits: {} } });
const behind = shows({ gtidSet: setOf(1, 2, 3, 4) });
const holed: Change = (agent) => Object.assign(agent, { holes: T(3).gtid });
const cut = (n: number) => (agent: LoneAgent) => Object.assign(agent.mysqld, { removed: GtidSet.of(T(n).gtid) });
const noted = (n: number) => async (agent: LoneAgent) => {
  Object.assign(agent.mysqld, { lastCommitInRedoLog: async () => T(n).gtid });
  await agent.mysqld.lastCommit.note();
};
const voters = (...nodes: readonly number[]) => shows({ members: nodes.map((node) => ({ node, kind: 'voter' })) });

async function compared(changes: readonly Change[], role: 'stopped' | 'replica' = 'stopped') {
  const agent = await LoneAgent.as(role);
  for (const change of changes) await change(agent);
  await agent.clock.pass(1);
  return { agent, outcome: await agent.outcome(becomeReplica(agent.context, 'a reason')) };
}

test.each<[string, readonly Change[], string]>([
  ['equals the log', [], 'done'],
  ['equals the log, without a majority', [fails('barrier')], 'done'],
  ['does not answer', [fails('probe')], 'RetryLaterError'],
  ['has a waiting commit', [({ mysqld }) => mysqld.write(T(3))], 'MysqldUnsafeError'],
  ['has a log that does not answer', [fails('report')], 'RetryLaterError'],
  ['is ahead of a log that is only behind', [extra, learns({ gtidSet: setOf(1, 2, 3) })], 'done'],
  ['is ahead of the whole log', [extra], 'NeedsRepairError errant'],
  ['is ahead without a majority', [extra, fails('barrier')], 'RetryLaterError'],
  ['is ahead of an empty log', [shows({ baseline: false })], 'RetryLaterError'],
  ['is ahead of another history', [extra, learns(OTHER_DATA)], 'RetryLaterError'],
  ['has a note that the whole log fits', [ahead, learns({ history: {} })], 'done'],
  ['has a note that the whole log does not fit', [ahead, learns(OTHER_DATA)], 'RetryLaterError'],
  ['has a note that no majority can judge', [ahead, fails('barrier')], 'RetryLaterError'],
  ['has rolled back what was truncated', [cut(3)], 'done'],
  ['has kept what was truncated', [cut(2)], 'NeedsRepairError errant'],
  ['lists its last commit', [noted(2)], 'done'],
  ['lists a later commit', [noted(1)], 'done'],
  ['has lost its last commit', [behind, noted(3), voters(1, 2)], 'NeedsRepairError lostGtids'],
  ['has lost it, and is no member', [behind, noted(3), voters(2)], 'NeedsRepairError lostGtids'],
  ['has lost it in another history', [noted(3), voters(1, 2), shows(OTHER_DATA)], 'RetryLaterError'],
  ['has lost it alone', [behind, noted(3), voters(1)], 'done'],
  ['cannot list it again', [behind, noted(3), voters(1), fails('gtid_purged')], 'MysqldUnsafeError'],
  ['lists it again, and the log lacks it', [noted(3), voters(1)], 'NeedsRepairError errant'],
  ['may have holes that the log cannot find', [behind, fails('prefixHoles')], 'RetryLaterError'],
  ['has holes that cannot be closed', [behind, holed, fails('gtid_purged')], 'MysqldUnsafeError'],
  ['does not stop for a skip', [shows({ skipped: T(3).gtid }), fails('STOP REPLICA')], 'MysqldUnsafeError'],
  [
    'executes a skipped transaction just before it stops',
    [behind, shows({ skipped: T(3).gtid }), (agent) => agent.before('STOP REPLICA', () => extra(agent))],
    'NeedsRepairError holdsSkipped',
  ],
  [
    'is silent after it has stopped for a skip',
    [shows({ skipped: T(3).gtid }), (agent) => agent.before('probe', () => agent.did('STOP REPLICA') && fail())],
    'RetryLaterError',
  ],
  ['cannot be attached', [fails('CHANGE REPLICATION SOURCE')], 'MysqldUnsafeError'],
])('a mysqld that %s', async (_, changes, expected) => {
  const { agent, outcome } = await compared(changes);
  const isAttached = expected === 'done';
  expect([outcome, agent.did('START REPLICA'), agent.state.role]).toEqual([
    expected,
    isAttached,
    isAttached ? 'replica' : 'recovering',
  ]);
  if (isAttached) expect(agent.context.watch.attached).not.toBeNull();
  else expect(agent.mysqld.skipped.gtids).toBe('');
});

test.each([extra, ahead])('a replica stops serving while it waits for a majority: %#', async (doubt) => {
  expect((await compared([doubt, fails('barrier')], 'replica')).agent.state.role).toBe('recovering');
});

test('the evidence against the data stays until it has been refuted', async () => {
  const left = async (...changes: readonly Change[]): Promise<string> => {
    const { mysqld } = (await compared(changes)).agent;
    return `${mysqld.removed}${await mysqld.lastCommit.noted()}`;
  };
  expect([await left(cut(3)), await left(noted(2))]).toEqual(['', '']);
  expect(await left(cut(2))).toBe(T(2).gtid);
  expect(await left(behind, noted(3), voters(1, 2))).toBe(T(3).gtid);
  expect(await left(behind, noted(3), voters(1), fails('gtid_purged'))).toBe(T(3).gtid);
});

describe('what a mysqld holds without listing it', () => {
  const purged = shows({ purged: setOf(1, 2, 3, 4) });
  const onDisk = (gtids: string) => (agent: LoneAgent) => agent.mysqld.note(gtids);
  const cannotTell: Change = (agent) => agent.before('prefixHoles', () => Promise.reject(new PhxError('PURGED', '')));

  test.each<[string, readonly Change[], string]>([
    ['nothing', [], setOf(1, 2)],
    ['the holes that the log finds', [holed], setOf(1, 2, 3)],
    ['purged transactions that its note covers', [purged, onDisk(setOf(1, 2, 3, 4))], setOf(1, 2, 3, 4)],
    ['no purged transaction if its note lacks one', [purged, onDisk(setOf(1, 2, 3))], setOf(1, 2)],
    ['nothing that the log can still send', [onDisk(setOf(1, 2, 3, 4))], setOf(1, 2)],
    ['nothing if the log cannot tell any more', [purged, cannotTell], setOf(1, 2)],
  ])('is added before it is attached: %s', async (_, changes, executed) => {
    let atAttachment: unknown;
    const looks: Change = (agent) =>
      agent.before('START REPLICA', () => {
        atAttachment = [agent.mysqld.gtidExecuted, agent.context.watch.probe?.gtidExecuted];
      });
    const { agent } = await compared([behind, ...changes, looks]);
    expect(atAttachment).toEqual([executed, executed]);
    if (agent.did('gtid_purged')) expect(agent.order('gtid_purged', 'STOP REPLICA')[0]).toBe('STOP REPLICA');
  });

  test('is not looked for if an error of any other kind is in the way', async () => {
    const bug: Change = (agent) => agent.before('prefixHoles', () => Promise.reject(new Error('a bug')));
    expect((await compared([behind, bug])).outcome).toBe('RetryLaterError');
  });
});

test.each<[Partial<Channel>, boolean]>([
  [{}, false],
  [{ receiver: 'CONNECTING' }, false],
  [{ receiver: 'OFF' }, true],
  [{ applier: false }, true],
  [{ error: 'an error' }, true],
])('only a healthy channel is left alone: %j', async (change, isReplaced) => {
  const agent = await LoneAgent.as('replica');
  Object.assign(agent.mysqld.admin, { channelForWork: async () => channel(change) });
  await agent.outcome(attach(agent.context));
  // Only a transaction that the applier has refused counts towards a re-clone.
  expect([agent.did('START REPLICA'), agent.context.watch.refusals]).toEqual([isReplaced, 0]);
});

test('declared GTIDs are removed offline and durably, and only once before the next attachment', async () => {
  const agent = await LoneAgent.as('replica');
  await agent.mysqld.unlogged.write('a dump');
  const declared = new DeclaredGtids(agent.context);
  const removal = (gtids = SET) => agent.outcome(declared.remove(gtids));
  expect(await removal(`${SET},${T(3).gtid}`)).toBe('done');
  expect([await removal(), await removal()]).toEqual(['MysqldUnsafeError', 'done']);
  const steps = ['offline_mode = ON', 'trx_commit = 1', 'super_read_only = OFF', `IN ('${SET.split(':')[0]}')`];
  expect(agent.order(...steps)).toEqual(steps);
  declared.attached();
  agent.before('DELETE', fail);
  expect(await removal()).toBe('MysqldUnsafeError');
});

test('data that is unfit is taken offline', async () => {
  const agent = await LoneAgent.as('replica');
  await takeOffline(agent.context);
  expect(agent.mysqld.sessions).toBe(false);
});
