// Checks that each action which gives up data, an epoch or a guard needs every part of its cause.

import { describe, expect, test } from 'vitest';
import { decide, type Observation, REFUSALS_MAX } from '../../../agent/decide.ts';
import { asMaster, closed, ME, mine, observe, probe, running, SET, view, writable } from './decide-cases.ts';

const GTID = SET.replace('1-9', '10');
const CLONES = { mode: 'auto', underWay: false, retryInMs: 0, said: '' };
const ORDER = { id: 3, from: 2 };
const ERRANT = { kind: 'errant', gtids: GTID };

const own = (change: object) => (o: Observation) => ({ ...o, ...change });
type Change = ReturnType<typeof own>;
const ofView = (change: object) => (o: Observation) => own({ view: { ...o.view, ...change } })(o);
const ofMysqld = (change: object) => (o: Observation) => own({ mysqld: { ...o.mysqld, ...change } })(o);
const within = (part: 'probe' | 'channel') => (change: object) => (o: Observation) =>
  ofMysqld({ [part]: { ...Reflect.get(o.mysqld, part), ...change } })(o);
const [ofProbe, ofChannel] = [within('probe'), within('channel')];
const ofReclone = (change: object) => (o: Observation) => own({ reclone: { ...o.reclone, ...change } })(o);
const ofMembership = (change: object) => ofView({ membership: { standRefusal: '', ...change } });
const given = (o: Observation, ...changes: readonly Change[]) => changes.reduce((each, change) => change(each), o);

const replica = given(observe(), own({ reclone: CLONES }));
const failed = given(replica, own({ role: 'failed', recloneCause: ERRANT }));
const stopped = given(replica, ofChannel({ applier: false }));
const asked = ofMembership({ takesOver: 5 });
const unhealthy = own({ unhealthy: { reason: 'a slow disk', sinceMs: 1 } });
const noMysqld = own({ mysqld: { state: 'none' } });
const noView = own({ view: null });
const [paused, off] = [own({ paused: true }), ofReclone({ mode: 'off' })];
const UNELECTABLE = [
  ofView({ voting: false }),
  ofView({ quorum: false }),
  ofMysqld({ probeAgeMs: 1001 }),
  (o: Observation) => given(o, ofMysqld({ probeAgeMs: 3001 }), own({ slowdown: 20 })),
  own({ diskPendingMs: 1001 }),
  paused,
];
const voters = (...nodes: readonly number[]) => ofView({ members: nodes.map((node) => ({ node, kind: 'voter' })) });

/** A situation, its action, and the changes of which each must prevent that action. */
const CAUSES: readonly (readonly [string, Observation, object, readonly Change[]])[] = [
  [
    'its data is unfit',
    failed,
    { do: 'reclone', cause: ERRANT },
    [own({ recloneCause: null }), own({ reclone: undefined }), off, paused, ofReclone({ retryInMs: 1 })],
  ],
  [
    'a re-clone is under way, whatever the settings say',
    given(replica, ofReclone({ underWay: true }), off, paused),
    { do: 'reclone', cause: { kind: 'begun' } },
    [ofReclone({ underWay: false })],
  ],
  [
    'the log has purged what it needs',
    given(stopped, ofView({ needsClone: 'it lacks 1-4' })),
    { do: 'reclone', cause: { kind: 'behind' } },
    [ofView({ needsClone: '' }), ofChannel({ applier: true }), ofMysqld({ channel: null }), noView, off, paused],
  ],
  [
    'a clone is faster',
    given(replica, ofReclone({ cloneIsFaster: 'it is' })),
    { do: 'reclone', cause: { kind: 'slowReplay' } },
    [ofReclone({ cloneIsFaster: null }), ofReclone({ retryInMs: 1 }), asked, ofView({ open: false })],
  ],
  [
    'a replica has an order',
    given(replica, own({ repair: ORDER })),
    { do: 'takeOrder', order: ORDER },
    [own({ repair: null }), asked, ofView({ open: false }), ofView({ takeoverDue: true }), ofView({ master: ME })],
  ],
  ...['failed', 'recovering'].map(
    (role) =>
      [
        `a node that is ${role} has an order`,
        given(replica, own({ role, repair: ORDER })),
        { do: 'takeOrder', order: ORDER },
        [own({ repair: null }), ...['master', 'promoting', 'demoting', 'stopped'].map((role) => own({ role }))],
      ] as const,
  ),
  [
    'an order comes during a re-clone',
    given(replica, own({ role: 'stopped', repair: ORDER }), ofReclone({ underWay: true })),
    { do: 'takeOrder', order: ORDER },
    [own({ repair: null })],
  ],
  [
    'its data is damaged',
    given(replica, own({ replacesDamaged: true })),
    { do: 'replaceDamaged' },
    [own({ replacesDamaged: false }), asked, ofView({ open: false })],
  ],
  [
    'a row does not fit',
    given(stopped, ofChannel({ conflict: 'no row', applierFailed: true, applierError: { errno: 1032, table: 's.t' } })),
    { do: 'fail', cause: { kind: 'applierError', errno: 1032, table: 's.t' } },
    [
      ofChannel({ conflict: '' }),
      ofChannel({ applier: true }),
      ofChannel({ batched: true }),
      own({ mayRepairRows: true }),
    ],
  ],
  [
    'a row does not fit, and no batch has failed',
    given(stopped, ofChannel({ conflict: 'no row', batched: true })),
    { do: 'fail' },
    [ofChannel({ applierFailed: true })],
  ],
  [
    'a batch has failed',
    given(stopped, ofChannel({ batched: true, applierFailed: true }), own({ attachedMs: 501 })),
    { do: 'becomeReplica' },
    [ofChannel({ batched: false }), ofChannel({ applier: true }), ofView({ needsClone: 'it lacks 1-4' })],
  ],
  [
    'the applier keeps refusing a transaction',
    given(stopped, ofChannel({ refusal: 'a syntax error' }), ofMysqld({ refusals: REFUSALS_MAX })),
    { do: 'fail' },
    [ofChannel({ refusal: '' }), ofMysqld({ refusals: REFUSALS_MAX - 1 }), ofMysqld({ refusals: undefined })],
  ],
  [
    'a row may be repaired',
    given(stopped, own({ mayRepairRows: true })),
    { do: 'repairRows' },
    [own({ mayRepairRows: false }), noView],
  ],
  [
    'the transaction at which it failed was skipped',
    given(failed, own({ blockedAt: GTID }), ofView({ skipped: GTID })),
    { do: 'becomeReplica' },
    [
      own({ blockedAt: '' }),
      ofView({ skipped: SET }),
      noMysqld,
      ofMysqld({ condemned: true }),
      ofMysqld({ silentMs: 10_001 }),
    ],
  ],
  [
    'an operator has to see the rows of a node that has failed',
    given(
      failed,
      own({ blockedAt: GTID }),
      ofReclone({ keepsData: true, retryInMs: 1 }),
      ofMysqld({ relation: 'behind' }),
      ofProbe({ offlineMode: true }),
    ),
    { do: 'openForReads' },
    [own({ blockedAt: '' }), ofReclone({ keepsData: false }), ofMysqld({ relation: 'unknown' }), own({ trustedMs: 1 })],
  ],
  ...(['data', 'store'] as const).map(
    (what) =>
      [
        `an operator has given up the history of its ${what}`,
        given(replica, ofView({ history: { givesUp: what } })),
        { do: 'giveUpHistory', what },
        [own({ gaveUp: true }), ofView({ history: { givesUp: '', trouble: 'data' } })],
      ] as const,
  ),
  ...['replica', 'recovering'].flatMap((role) =>
    ['copy', 'data'].map(
      (trouble) =>
        [
          `the mysqld of a node that is ${role} runs in spite of the trouble "${trouble}"`,
          given(replica, own({ role }), ofView({ history: { trouble } })),
          { do: 'standStill' },
          [ofView({ history: { trouble: 'minority' } })],
        ] as const,
    ),
  ),
  [
    'the master is a copy, and its mysqld has ended',
    given(asMaster(), noMysqld, ofView({ history: { trouble: 'copy' } })),
    { do: 'standStill' },
    [own({ role: 'recovering' })],
  ],
  [
    'the log and mysqld are empty',
    observe({ view: closed({ baseline: false }), mysqld: running({ probe: probe({ gtidExecuted: '' }) }) }),
    { do: 'baseline', gtidSet: '' },
    [ofView({ baseline: true }), ofView({ voting: false }), ofProbe({ gtidExecuted: SET }), own({ bootstrapSet: SET })],
  ],
  [
    'the lease is over',
    observe({ view: view({ takeoverDue: true }) }),
    { do: 'fence', epoch: 5 },
    [ofView({ takeoverDue: false }), ...UNELECTABLE],
  ],
  [
    'there is no master',
    observe({ view: closed() }),
    { do: 'campaign', epoch: 5, gtidExecuted: SET },
    [ofView({ open: true }), ofMysqld({ relation: 'unknown' }), ofProbe({ prepared: ['x'] }), ...UNELECTABLE],
  ],
  [
    'a candidate has prepared an XA transaction',
    given(observe({ view: closed() }), ofProbe({ prepared: ['x'] })),
    { do: 'recover', logsReplicated: true },
    [ofProbe({ logsReplicated: true })],
  ],
  [
    'it has won',
    observe({ view: mine(), campaignedIn: 4 }),
    { do: 'promote', epoch: 5, gtidSet: SET },
    [own({ campaignedIn: 5 }), noView, ofMysqld({ probe: null })],
  ],
  [
    'the master has committed what the log lacks',
    asMaster({ mysqld: writable({ relation: 'extra', extra: GTID }) }),
    { do: 'recover', errantGtids: GTID },
    [ofMysqld({ judged: false }), ofMysqld({ relation: 'behind' })],
  ],
  ['the master was deposed', asMaster({ view: closed() }), { do: 'demote', epoch: 5, release: false }, [noView]],
  [
    'a deposed master is silent',
    asMaster({ view: closed(), mysqld: writable({ silentMs: 3001 }) }),
    { do: 'recover' },
    [ofMysqld({ silentMs: 3000 })],
  ],
  ['the master was suspended', asMaster({ suspended: true }), { do: 'demote', epoch: 5, release: true }, []],
  [
    'the master was made read-only',
    given(asMaster(), ofProbe({ superReadOnly: true })),
    { do: 'demote', epoch: 5, release: true },
    [ofMysqld({ probe: null })],
  ],
  [
    'the only master becomes a standby',
    given(asMaster(), ofView({ sites: { nextSource: '{}' } }), voters(1)),
    { do: 'demote', epoch: 5, release: true },
    [ofView({ sites: { nextSource: '' } }), voters(1, 2)],
  ],
  [
    'the master is told to switch over',
    given(asMaster(), ofMembership({ handOverTo: 3, handOverId: 7 })),
    { do: 'switchOver', id: 7, epoch: 5, to: 3 },
    [ofMembership({ handOverTo: 0, handOverId: 7 }), own({ lastSwitchoverId: 7 }), unhealthy, ofView({ open: false })],
  ],
  [
    'a drain begins',
    given(asMaster(), ofView({ drain: { id: 1 } })),
    { do: 'stopEvents' },
    [ofView({ drain: null }), own({ eventsAreStopped: true }), unhealthy],
  ],
  [
    'a drain has ended',
    asMaster({ eventsAreStopped: true }),
    { do: 'resumeEvents' },
    [ofView({ drain: { id: 1 } }), own({ eventsAreStopped: false }), unhealthy],
  ],
  [
    "a standby's master has to look after its source",
    asMaster({ followerIsDue: true }),
    { do: 'followSource' },
    [own({ followerIsDue: false }), unhealthy, ofView({ open: false })],
  ],
  [
    'the disks have room again',
    asMaster({ refusesWrites: true }),
    { do: 'acceptWrites' },
    [
      own({ refusesWrites: false }),
      ofMysqld({ standby: true }),
      ofMysqld({ probe: null }),
      ofView({ fullDisks: [2] }),
      unhealthy,
      noView,
      ofView({ open: false }),
    ],
  ],
  [
    'a disk is full',
    given(asMaster(), ofView({ fullDisks: [2] })),
    { do: 'refuseWrites', fullNodes: [2] },
    [own({ writesWhenFull: true }), ofMysqld({ standby: true }), ofProbe({ readOnly: true })],
  ],
  [
    'a master that has failed is read-only',
    observe({ role: 'failed', view: mine() }),
    { do: 'release', epoch: 5 },
    [ofProbe({ superReadOnly: false }), ofView({ open: false }), ofView({ master: 2 })],
  ],
];

describe.each(CAUSES)('when %s', (_, observation, action, changes) => {
  test('the node acts, and only with every part of that cause', () => {
    const taken = decide(observation);
    expect(taken).toMatchObject(action);
    for (const [i, change] of changes.entries())
      expect(decide(change(observation)).do, `change ${i}`).not.toBe(taken.do);
  });
});
