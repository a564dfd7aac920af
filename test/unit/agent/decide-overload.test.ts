// Tests the agent's decisions on an overloaded host and in a paused cluster.

import { SLOW_MS_MAX } from '../../../agent/decide.ts';
import { NEW_DATA_WANTED } from '../../../agent/shared/errors.ts';
import { asMaster, closed, ME, observe, running, table, view, writable } from './decide-cases.ts';

const silentMaster = { mysqld: writable({ silentMs: 8_000 }) };
const silentReplica = { mysqld: running({ silentMs: 30_000 }) };
const late = { reason: 'it is late', sinceMs: 7_000 };
const overdue = { view: view({ takeoverDue: true }), overdueMs: 5_000 };
const ofSlowMaster = { view: view({ takeoverDue: true, masterIsSlow: true }), overdueMs: 5_000 };
const reclone = { mode: 'auto', underWay: false, retryInMs: 0, said: '' } as const;
const failed = { role: 'failed', failure: 'it has diverged', remedy: 'reclone', reclone } as const;

table('an overloaded host', [
  ['A silent master that does not run is killed.', asMaster(silentMaster), 'recover', /8.0 s/],
  ['A silent master that runs is not killed.', asMaster({ ...silentMaster, idleMs: 200 }), 'wait', null],
  ['A silent master is not killed by a starved agent.', asMaster({ ...silentMaster, slowdown: 5 }), 'wait', null],
  ['A master with a slow disk is not killed.', asMaster({ unhealthy: { ...late, isSlow: true } }), 'wait', /late/],
  ['A master with a hung disk is killed.', asMaster({ unhealthy: late, backOff: 8 }), 'recover', /late/],
  ['A slow replica is not killed.', observe({ ...silentReplica, idleMs: 200 }), 'wait', null],
  [
    'A replica that runs without ever answering is killed in the end.',
    observe({ mysqld: running({ silentMs: SLOW_MS_MAX + 1 }), idleMs: 200 }),
    'recover',
    null,
  ],
  ['A starved node gives the master more time.', observe({ ...overdue, slowdown: 5 }), 'wait', /overloaded/],
  ['A starved node takes over in the end.', observe({ ...overdue, slowdown: 20, overdueMs: 60_000 }), 'fence', null],
  ['A fit node takes over from a slow master.', observe(ofSlowMaster), 'fence', null],
  ['It waits if failovers have not helped.', observe({ ...ofSlowMaster, backOff: 4 }), 'wait', /did not help/],
  ['It does not wait for a dead master.', observe({ ...overdue, backOff: 8 }), 'fence', null],
]);

table('a paused cluster', [
  ['No other node ends the epoch.', observe({ ...overdue, paused: true }), 'wait', /paused/],
  ['No other node stands for election.', observe({ view: closed(), paused: true }), 'wait', /only node 2/],
  ['The last master stands again.', observe({ view: closed({ master: ME }), paused: true }), 'campaign', null],
  ['A frozen master is not killed.', asMaster({ ...silentMaster, unhealthy: late, paused: true }), 'wait', null],
  ['A frozen replica is not killed.', observe({ ...silentReplica, paused: true }), 'wait', null],
  ['A deposed master is demoted.', asMaster({ view: closed(), paused: true, slowdown: 20 }), 'demote', null],
  ['A diverged node is not cloned.', observe({ ...failed, paused: true }), 'wait', /paused/],
  [
    'A node is cloned if an operator asks for it.',
    observe({ ...failed, failure: NEW_DATA_WANTED, paused: true }),
    'reclone',
    null,
  ],
]);
