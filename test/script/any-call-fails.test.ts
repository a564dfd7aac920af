// Runs each change of role in each state of mysqld, and lets each of its calls fail in turn. watched-mysqld.ts has the rules.

import { describe, expect, test, vi } from 'vitest';
import { DeclaredGtids } from '../../agent/recovery/declared-gtids.ts';
import { becomeReplica, recover } from '../../agent/recovery/recovery.ts';
import { hasNewSkips } from '../../agent/recovery/skips.ts';
import { demote } from '../../agent/roles/demotion.ts';
import { promote, resume } from '../../agent/roles/promotion.ts';
import { stopMysqld } from '../../agent/roles/shutdown.ts';
import { switchOver } from '../../agent/roles/switchover.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { View } from '../../proto/binlogsvr-types.ts';
import { NO_DELETIONS } from '../support/fakes/no-deletions.ts';
import { agentOf } from './scripted-agent.ts';
import { FIRST_UUID, logged, T } from './scripted-mysqld.ts';
import { mastered, propose } from './steps.ts';
import { WatchedMysqld } from './watched-mysqld.ts';

const NEVER = new AbortController().signal;

/** Node 1 has the open epoch. The log and its mysqld, which is read-only, hold T1 and T2. */
async function scene() {
  const world = await mastered();
  const { epoch } = world.at(1).state;
  await world.done(propose(world, 1, { kind: 'append', epoch, follows: 0, items: [T(1), T(2)].map(logged) }));
  const shown: Partial<View> = {};
  const agent = agentOf(world, 1, shown);
  const { mysqld, context } = agent;
  for (const n of [1, 2]) mysqld.write(T(n));
  context.watch.begin((await mysqld.start()).pid, 0);
  await world.done(context.watch.probeNow());
  return { world, shown, ...agent, watched: new WatchedMysqld(agent) };
}
type Scene = Awaited<ReturnType<typeof scene>>;
type Change = (scene: Scene) => unknown;

const asReplica: Change = ({ context, mysqld, watched }) => {
  context.become('replica', '');
  mysqld.sessions = true;
  Object.assign(watched, { applies: true, flushesRedo: false }).unsynced.add('redo log');
};
const asMaster: Change = ({ context, mysqld, watched }) => {
  context.become('master', '');
  context.watch.opened(1);
  Object.assign(mysqld, { sessions: true, writable: true });
  watched.runsEvents = true;
};
const unsynced: Change = ({ context, mysqld, watched }) => {
  mysqld.unsynced = true;
  context.watch.setUnsynced(true);
  Object.assign(watched, { syncsBinlog: false, flushesRedo: false }).unsynced.add('binlog').add('redo log');
};
const standby: Change = ({ shown }) => Object.assign(shown, { source: '{}' });
/** Its applier writes the binlog, so it runs without semi-sync. */
const logging: Change = async ({ context, mysqld, watched, world }) => {
  mysqld.child = null;
  await mysqld.configure({ logsReplicated: true });
  context.watch.begin((await mysqld.start()).pid, 0);
  await world.done(context.watch.probeNow());
  watched.binlogHoldsReplicated = true;
};
const syncing: Change = ({ context }) => Object.assign(context.options, { syncMaster: true });
const waiting: Change = ({ mysqld }) => mysqld.write(T(3));
const errant: Change = ({ mysqld }) => mysqld.commit(T(3));
const behind: Change = ({ mysqld }) => mysqld.committed.delete(mysqld.written.pop()?.gtid ?? '');
const noSemiSync: Change = ({ watched }) => Object.assign(watched, { semiSync: false });
const deposed: Change = ({ world }) => world.done(world.lease(1).fence(1, true, 1000));

type Step = (scene: Scene) => Promise<unknown>;
const promotion: Step = ({ context, view }) => promote(context, 1, view().gtidSet, NEVER);
const takeOver: Step = ({ context, view }) => promote(context, 1, view().gtidSet, NEVER, { hasAllAccounts: true });
const resumption: Step = ({ context }) => resume(context, 1, NEVER);
const demotion: Step = ({ context }) => demote(context, 1, true, 'a reason');
const switchover: Step = ({ context }) => switchOver(context, { id: 1, epoch: 1, to: 2 });
const stop: Step = ({ context }) => stopMysqld(context, context.role() === 'master' ? 1 : 0);
const attachment: Step = ({ context }) => becomeReplica(context, 'a reason');
const recovery: Step = async (scene) => {
  await recover(scene.context, 'a reason', true);
  await attachment(scene);
};

async function play(step: Step, changes: readonly Change[], failing = -1) {
  const played = await scene();
  const { world, context, watched } = played;
  for (const change of changes) await change(played);
  await world.done(context.views.refresh());
  watched.calls.length = 0;
  watched.failing = failing;
  const error = await world.done(
    step(played).then(() => '', String),
    120_000,
  );
  return { ...played, error };
}

const named = (step: Step, changes: readonly Change[]): string =>
  `${step.name}: ${changes.map(({ name }) => name).join(', ')}`;

/** The step, what comes before it, and the role that it ends in. */
const USUAL: readonly (readonly [Step, readonly Change[], string])[] = [
  ...[promotion, takeOver].flatMap((step) =>
    [[], [syncing], [standby]].map((more) => [step, [asReplica, ...more], 'master'] as const),
  ),
  [promotion, [logging, asReplica], 'master'],
  [takeOver, [logging, asReplica], 'master'],
  [resumption, [asMaster], 'master'],
  ...[demotion, switchover, recovery].flatMap((step) =>
    [[], [unsynced]].map((more) => [step, [asMaster, ...more], 'replica'] as const),
  ),
  [recovery, [asMaster, waiting], 'replica'],
  [stop, [asMaster, unsynced], 'master'],
  [stop, [asReplica], 'replica'],
  [attachment, [unsynced], 'replica'],
  [attachment, [behind], 'replica'],
];

describe.each(USUAL.map(([step, changes, role]) => ({ name: named(step, changes), step, changes, role })))(
  '$name',
  ({ step, changes, role }) => {
    test('breaks no rule, whichever call fails', async () => {
      const { error, context, watched } = await play(step, changes);
      expect([error, context.role(), watched.broken]).toEqual(['', role, []]);
      for (const [i, call] of watched.calls.entries())
        expect((await play(step, changes, i)).watched.broken, `call ${i}, ${call}`).toEqual([]);
    });

    test('breaks no rule with a mysqld in any wrong state', async () => {
      for (const wrong of [waiting, errant, behind, noSemiSync, deposed])
        expect((await play(step, [...changes, wrong])).watched.broken, wrong.name).toEqual([]);
    });
  },
);

test.each<[string, Step, Change]>([
  [
    'its term ends meanwhile',
    ({ context, view }) => promote(context, 1, view().gtidSet, AbortSignal.abort()),
    () => {},
  ],
  [
    'an earlier mysqld has begun its epoch',
    promotion,
    ({ shown, view }) => Object.assign(shown, { sync: { ...view().sync, continuesEpoch: true } }),
  ],
  [
    'sync is attached for another epoch',
    promotion,
    ({ shown, view }) => Object.assign(shown, { sync: { ...view().sync, epoch: 2 } }),
  ],
  ['it has prepared an XA transaction without logging it', promotion, ({ mysqld }) => mysqld.prepare('x', T(2))],
])('a mysqld is not opened if %s', async (_, step, change) => {
  const { error, mysqld, world } = await play(step, [asReplica, change]);
  expect([error, mysqld.writable, world.at(1).state.open]).toEqual([expect.stringContaining('GivenUp'), false, false]);
});

test('a stop shuts a sound mysqld down, and leaves no marker', async () => {
  const { watched, mysqld } = await play(stop, [asMaster, unsynced]);
  expect([watched.calls.includes('SIGTERM'), mysqld.unsynced, mysqld.child]).toEqual([true, false, null]);
});

const shows =
  (change: object): Change =>
  ({ shown }) =>
    Object.assign(shown, change);
const ofDeletions =
  (change: object): Change =>
  ({ mysqld }) =>
    Object.assign(mysqld.binlog, { deletions: { ...NO_DELETIONS, ...change } });
const endDeleted = ofDeletions({ isEndLost: async () => true });
/** mysqld crashes while it rotates its binlog, so its data has T2 and its next start does not list that. */
const losesGtid: Change = ({ mysqld }) => {
  mysqld.uuid = T(2).gtid.replace(/:.*/, '');
  const start = mysqld.start.bind(mysqld);
  vi.spyOn(mysqld, 'start').mockImplementation(() => start().finally(() => mysqld.committed.delete(T(2).gtid)));
};
const members = (...kinds: readonly string[]): Change =>
  shows({ members: kinds.map((kind, i) => ({ node: i + 1, kind })) });

test.each<[string, readonly Change[], RegExp]>([
  ['has errant transactions', [errant], /not in the log/],
  ['has executed a skipped transaction', [shows({ skipped: T(2).gtid })], /which the cluster has skipped/],
  ['has another history', [shows({ history: { trouble: 'data', why: 'other data' } })], /other data/],
  ['is a copy', [shows({ history: { trouble: 'copy', why: 'a copy' } })], /a copy/],
  ['has lost a GTID with its unsynced binlog', [unsynced, losesGtid, members('voter', 'voter')], /lost the GTIDs/],
  ['has lost a GTID with its deleted binlog', [endDeleted, losesGtid, members('voter', 'voter')], /lost the GTIDs/],
  ['has transactions that an empty log lacks', [waiting, shows({ baseline: false })], /the log is empty/],
  ['has resolved an XA transaction alone', [shows({ xa: { prepared: [{ xid: 'x', gtid: T(2).gtid }] } })], /XA/],
  ['has lost a GTID and knows no members', [unsynced, losesGtid], /lost the GTIDs/],
  [
    'cannot tell what it has lost with its deleted binlog',
    [ofDeletions({ isEndLost: async () => true, objectionToStart: async () => 'unknown redo log' })],
    /unknown redo log/,
  ],
])('a mysqld that %s is never attached, whichever call fails', async (_, changes, reason) => {
  const { error, watched } = await play(recovery, changes);
  expect(error).toMatch(reason);
  for (let i = -1; i < watched.calls.length; i += 1) {
    const again = await play(recovery, changes, i);
    expect([again.watched.applies, again.watched.broken], `call ${i}`).toEqual([false, []]);
  }
});

test('a mysqld that logs what it replicates is not attached with semi-sync on, because its applier would hang', async () => {
  const semiSyncOn: Change = ({ mysqld }) => mysqld.admin.work(['SET GLOBAL rpl_semi_sync_source_enabled = ON'], 1000);
  expect((await play(attachment, [logging])).watched.applies).toBe(true);
  const { error, watched } = await play(attachment, [logging, semiSyncOn]);
  expect([error, watched.applies]).toEqual([expect.stringContaining('would wait for acks'), false]);
});

test('a replica notices each skip that it has yet to follow', async () => {
  const { context, mysqld } = await play(async () => {}, [shows({ skipped: `${T(3).gtid},${T(4).gtid}` })]);
  const noticed = [];
  for (const known of ['', T(3).gtid, `${T(3).gtid},${T(4).gtid}`]) {
    await mysqld.skipped.save(known);
    noticed.push(hasNewSkips(context));
  }
  expect(noticed).toEqual([true, true, false]);
});

test('data of another history is neither truncated nor started', async () => {
  const noted: Change = ({ mysqld }) => mysqld.history.save('a note');
  for (const trouble of ['copy', 'data']) {
    const other = shows({ history: { trouble, why: 'not its own' } });
    for (const changes of [
      [other, noted],
      [other, waiting],
    ]) {
      const { error, watched, mysqld } = await play(recovery, changes);
      expect([error, watched.calls.includes('start'), mysqld.removed.isEmpty]).toEqual([
        expect.stringContaining('not its own'),
        false,
        true,
      ]);
    }
  }
});

test('the only mysqld lists a lost GTID again, so that its transaction is not applied twice', async () => {
  const { error, mysqld } = await play(recovery, [unsynced, losesGtid, members('voter', 'witness')]);
  expect([error, mysqld.committed.has(T(2).gtid), await mysqld.lastCommit.noted()]).toEqual(['', true, '']);
  expect(await mysqld.lastCommit.warning()).toContain('Check the rows');
});

test.each([unsynced, endDeleted])(
  'a mysqld that starts without its binlog gets a new server_uuid: %#',
  async (lost) => {
    const { error, mysqld } = await play(recovery, [lost]);
    expect([error, mysqld.written, mysqld.uuid === FIRST_UUID]).toEqual(['', [], false]);
  },
);

test('a mysqld that has used the number of a deleted binlog file again is not promoted', async () => {
  for (const step of [promotion, takeOver]) {
    const { error, mysqld } = await play(step, [
      asReplica,
      ofDeletions({ guardCurrentFile: async () => 'renumbered' }),
    ]);
    expect([error, mysqld.writable]).toEqual([expect.stringContaining('reused a file number'), false]);
  }
});

describe('errant GTIDs are removed only if a dump has declared them', () => {
  const FOREIGN = '99999999-9999-9999-9999-999999999999:1-5';
  const marked: Change = ({ mysqld }) => mysqld.unlogged.write('a dump');
  const truncated: Change = ({ mysqld }) => Object.assign(mysqld, { removed: GtidSet.parse(FOREIGN) });

  test.each<[string, string, readonly Change[], boolean]>([
    ["another server's, after unlogged writes", FOREIGN, [marked], true],
    ["another server's, without unlogged writes", FOREIGN, [], false],
    ['those of a server in the log', T(3).gtid, [marked], false],
    ['tagged ones of a server in the log', T(3).gtid.replace(':', ':tag:'), [marked], false],
    ['any while the log is empty', FOREIGN, [marked, shows({ baseline: false, gtidSet: '' })], false],
    ['those that were truncated from the binlog', FOREIGN, [marked, truncated], false],
  ])('%s', async (_, gtids, changes, isRemoved) => {
    const { error, watched } = await play(({ context }) => new DeclaredGtids(context).remove(gtids), changes);
    expect([watched.calls.some((sql) => sql.startsWith('DELETE')), /is restarted/.test(error)]).toEqual([
      isRemoved,
      isRemoved,
    ]);
  });
});
