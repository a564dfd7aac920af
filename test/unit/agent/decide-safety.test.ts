// Mixes whatever can be wrong with a node, and checks that no mix gets an action that the invariants forbid.

import { expect, test } from 'vitest';
import { type Action, decide, type Observation } from '../../../agent/decide.ts';
import { asMaster, channel, closed, ME, mine, observe, probe, running, view, writable } from './decide-cases.ts';

type Change = (o: Observation) => Observation;
const own = (change: object) => (o: Observation) => ({ ...o, ...change });
const ofView = (change: object) => (o: Observation) => ({ ...o, view: o.view && { ...o.view, ...change } });
const ofMysqld = (change: object) => (o: Observation) => ({ ...o, mysqld: { ...o.mysqld, ...change } });
const ofProbe = (change: object) => (o: Observation) =>
  ofMysqld({ probe: o.mysqld.state === 'running' && o.mysqld.probe ? { ...o.mysqld.probe, ...change } : null })(o);

const offline = running({ probe: probe({ offlineMode: true }) });
const KEEPS_DATA = { mode: 'auto', underWay: false, retryInMs: 1000, said: 'it keeps its data', keepsData: true };

/** Each of these is sound, and gets the action in front of it. */
const SOUND: readonly (readonly [Action['do'], Observation])[] = [
  ['resume', observe({ role: 'stopped', view: mine(), mysqld: writable() })],
  ['becomeReplica', observe({ role: 'stopped', mysqld: offline })],
  ['becomeReplica', observe({ role: 'recovering', mysqld: offline })],
  ['wait', observe()],
  ['openForReads', observe({ mysqld: offline })],
  ['fence', observe({ view: view({ takeoverDue: true, takeoverInMs: 0 }) })],
  ['campaign', observe({ view: closed() })],
  ['promote', observe({ view: mine(), campaignedIn: 4 })],
  ['wait', asMaster()],
  ['release', observe({ role: 'failed', view: mine() })],
  [
    'openForReads',
    observe({
      role: 'failed',
      mysqld: { ...offline, relation: 'behind' },
      recloneCause: { kind: 'lostGtids' },
      blockedAt: '11111111-1111-1111-1111-111111111111:10',
      reclone: KEEPS_DATA,
    } as Partial<Observation>),
  ],
];

/** `serves` stands for a wait that leaves mysqld in its role. */
type Does = Action['do'] | 'serves';
const LEADS: readonly Does[] = ['fence', 'campaign', 'promote', 'resume'];
const SERVES: readonly Does[] = [...LEADS, 'openForReads', 'serves'];
const TOUCHES: readonly Does[] = [...SERVES, 'becomeReplica', 'recover', 'reclone', 'release', 'demote', 'fail'];
const REPLICA = ['replica'];
const IN_SERVICE = ['replica', 'master'];

/** What is wrong, what must not happen then, and the roles for which that holds. */
const WRONG: readonly (readonly [string, Change, readonly Does[], (readonly string[])?])[] = [
  ['the node is a copy', ofView({ history: { trouble: 'copy', why: 'a copy' } }), TOUCHES],
  ['the data has another history', ofView({ history: { trouble: 'data', why: 'other data' } }), TOUCHES],
  ['its history is given up', ofView({ history: { givesUp: 'data' } }), TOUCHES],
  [
    'a re-clone has erased data',
    own({ reclone: { ...KEEPS_DATA, underWay: true } }),
    [...LEADS, 'openForReads', 'recover'],
  ],
  [
    'mysqld is condemned',
    ofMysqld({ condemned: true }),
    [...SERVES, 'becomeReplica'],
    ['stopped', 'recovering', ...IN_SERVICE],
  ],
  ['a setting was changed', ofProbe({ pinned: 'sync_binlog' }), SERVES, ['stopped', ...IN_SERVICE]],
  ['a setting was changed before', ofProbe({ pinned: 'sync_binlog' }), ['becomeReplica'], ['stopped', 'recovering']],
  ['mysqld is writable', ofProbe({ superReadOnly: false }), [...SERVES, 'becomeReplica'], ['recovering', 'replica']],
  ['a failed mysqld is writable', ofProbe({ superReadOnly: false }), ['release'], ['failed']],
  ['commits wait', ofMysqld({ waitingMs: 1 }), [...SERVES, 'becomeReplica'], ['recovering', 'replica']],
  [
    'it has errant transactions',
    ofMysqld({ relation: 'extra', extra: 'x:1', judged: true }),
    SERVES,
    [...IN_SERVICE, 'failed'],
  ],
  ['it may have errant transactions', ofMysqld({ relation: 'extra', judged: false }), ['campaign']],
  ['it is behind', (o) => (o.role === 'failed' ? o : ofMysqld({ relation: 'behind' })(o)), ['campaign']],
  ['it has lost GTIDs', ofMysqld({ lost: 'x:1' }), SERVES, IN_SERVICE],
  ['a row does not fit', ofMysqld({ channel: channel({ applier: false, conflict: '1032' }) }), SERVES, IN_SERVICE],
  ['it has a foreign channel', ofMysqld({ channel: channel({ foreign: 'other' }) }), SERVES, IN_SERVICE],
  ['the master receives', ofMysqld({ channel: channel({ applier: false }) }), SERVES, ['master']],
  ['the master applies', ofMysqld({ channel: channel({ receiver: 'OFF' }) }), SERVES, ['master']],
  ['the master shuts down', ofMysqld({ shuttingDown: true }), SERVES, ['master']],
  ['a transaction was skipped', own({ newSkips: true }), SERVES, REPLICA],
  ['the relay log was deleted', own({ relayLogIsDeleted: true }), SERVES, REPLICA],
  ['the machine was suspended', own({ suspended: true }), LEADS],
  ['the master was suspended', own({ suspended: true }), SERVES, ['master']],
  ['proxies may still trust it', own({ trustedMs: 1 }), ['openForReads']],
  ['it runs without semi-sync', ofProbe({ logsReplicated: true }), ['openForReads']],
  ['it may not be elected', ofView({ membership: { standRefusal: 'a suspect' } }), ['fence', 'campaign']],
  ['it has to let others go first', ofView({ membership: { standRefusal: '', standInMs: 1 } }), ['fence', 'campaign']],
  ['mysqld was opened for another epoch', ofMysqld({ openedFor: 4 }), ['resume']],
  ['it was no candidate', own({ campaignedIn: 3 }), ['promote']],
  ['the epoch is over', ofView({ open: false }), ['resume', 'promote', 'fence']],
  ['its own epoch is over', ofView({ open: false }), SERVES, ['master']],
  ['it has a later epoch', ofView({ epoch: 6, master: ME }), SERVES, ['master', 'stopped']],
  ['another node is master', ofView({ master: 3 }), ['resume', 'promote', 'release']],
  ['another node has replaced it', ofView({ master: 3 }), SERVES, ['master']],
  ...['more', 'gone'].flatMap((kind) => {
    const differs = (sure: boolean) => ofMysqld({ xa: { difference: { kind, words: 'other XA' }, sure } });
    return [
      [`its prepared XA transactions differ (${kind})`, differs(true), SERVES, REPLICA] as const,
      [`they may differ (${kind})`, differs(false), ['fence', 'campaign'], REPLICA] as const,
      [`they may differ at its start (${kind})`, differs(false), ['becomeReplica'], ['recovering']] as const,
    ];
  }),
];

function does(o: Observation): Does {
  const action = decide(o);
  return action.do === 'wait' && /^(master|follows node.*)$/.test(action.reason) ? 'serves' : action.do;
}

test('each sound state gets its action', () => {
  expect(SOUND.map(([, o]) => decide(o).do)).toEqual(SOUND.map(([action]) => action));
});

test.for(WRONG)('nothing forbidden is done if %s, whatever else is wrong', ([, change, forbidden, roles]) => {
  const states = SOUND.filter(([, { role }]) => roles?.includes(role) ?? true);
  expect(
    states.some(([, o]) => forbidden.includes(does(o))),
    'a sound state would do it',
  ).toBe(true);
  for (const [i, [, sound]] of states.entries()) {
    expect(forbidden).not.toContain(does(change(sound)));
    for (const [other, more] of WRONG) expect(forbidden, `${i}, ${other}`).not.toContain(does(change(more(sound))));
  }
});
