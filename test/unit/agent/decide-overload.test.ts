// Tests the agent's decisions on an overloaded host and in a paused cluster.

import { asMaster, closed, ME, observe, running, table, view, writable } from './decide-cases.ts';

const silentMaster = { mysqld: writable({ silentMs: 11_000 }) };
const silentReplica = { mysqld: running({ silentMs: 30_000 }) };
const late = { reason: 'it is late', sinceMs: 7_000 };
const overdue = { view: view({ takeoverDue: true }) };
const afterShedding = { ...overdue, masterlessMs: 500, shedMs: 500 };
const reclone = { mode: 'auto', underWay: false, retryInMs: 0, said: '' } as const;
const failed = { role: 'failed', failure: 'it has diverged', recloneCause: { kind: 'lostGtids' }, reclone } as const;

table('an overloaded host', [
  ['A silent master is killed in the end.', asMaster(silentMaster), 'recover', /11.0 s/],
  ['A silent master is not killed by a starved agent.', asMaster({ ...silentMaster, slowdown: 5 }), 'wait', null],
  [
    'A silent master is killed once it is deposed.',
    asMaster({ view: closed(), mysqld: writable({ silentMs: 4_000 }) }),
    'recover',
    /4.0 s/,
  ],
  ['A master with a slow disk is not killed.', asMaster({ unhealthy: { ...late, isSlow: true } }), 'wait', /late/],
  [
    'A former master does not campaign while its disk hangs.',
    observe({ view: closed(), diskPendingMs: 4_000 }),
    'wait',
    /still hangs/,
  ],
  ['A master with a hung disk is killed.', asMaster({ unhealthy: late }), 'recover', /late/],
  [
    'A replica that answers only pings is not killed.',
    observe({ mysqld: running({ probeAgeMs: 20_000 }) }),
    'wait',
    null,
  ],
  ['A replica that answers nothing is killed.', observe(silentReplica), 'recover', /30.0 s/],
  ['A starved node takes over as soon as the lease is over.', observe({ ...overdue, slowdown: 20 }), 'fence', null],
  [
    'A starved node with a slow mysqld takes over once it has shed its readers.',
    observe({ ...afterShedding, slowdown: 20, mysqld: running({ probeAgeMs: 2_000 }) }),
    'fence',
    null,
  ],
  [
    'A starved node with a hung mysqld does not take over.',
    observe({ ...afterShedding, slowdown: 20, mysqld: running({ probeAgeMs: 4_000 }) }),
    'wait',
    /not answered/,
  ],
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
    observe({ ...failed, recloneCause: { kind: 'operator' }, paused: true }),
    'reclone',
    null,
  ],
]);
