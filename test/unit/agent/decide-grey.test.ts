import type { Observation } from '../../../agent/decide.ts';
import type { MysqldFacts } from '../../../agent/mysqld/mysqld-watch.ts';
import { monoMs } from '../../../base/brands.ts';
import {
  asMaster,
  channel,
  closed,
  observe,
  probe,
  type Running,
  running,
  table,
  view,
  writable,
} from './decide-cases.ts';

table('a master that something is brought in to', [
  [
    'a second replication channel',
    asMaster({ mysqld: writable({ channel: channel({ receiver: 'OFF', applier: false, foreign: 'other' }) }) }),
    'recover',
    /channel 'other'/,
  ],
  [
    'it replicates',
    asMaster({ mysqld: writable({ channel: channel() }) }),
    'recover',
    /channel is running on the master/,
  ],
  [
    'what is left of its channel as a replica',
    asMaster({ mysqld: writable({ channel: channel({ receiver: 'OFF', applier: false }) }) }),
    'wait',
    null,
  ],
]);

const lagging = (change: Partial<Extract<MysqldFacts, { state: 'running' }>>): Observation =>
  observe({ view: closed(), mysqld: running({ relation: 'behind', ...change }) });
const locked = (change: { stalledMs: number }): Observation =>
  lagging({ channel: channel({ blocked: 'Waiting for table metadata lock' }), ...change });
table('no master, and this replica lacks something of the log', [
  ['it executes a large transaction', lagging({ stalledMs: 9_900 }), 'wait', /applying the rest of the log/],
  ['it waits for a lock, not for long', locked({ stalledMs: 1_900 }), 'wait', /applying the rest of the log/],
  ['it waits for a lock', locked({ stalledMs: 2_100 }), 'closeReaders', /2.1 s \(Waiting for table metadata lock\)/],
  ['nothing moves, and no lock shows', lagging({ stalledMs: 10_100 }), 'closeReaders', /executed nothing for 10.1 s$/],
  [
    'nothing moves, but there is a master',
    observe({ mysqld: running({ relation: 'behind', stalledMs: 60_000 }) }),
    'wait',
    /follows node 2/,
  ],
]);

const crowded = (change: Partial<Observation> = {}, facts: Partial<Running> = {}): Observation =>
  observe({
    view: closed(),
    masterlessMs: 100,
    mysqld: running({ relation: 'behind', probe: probe({ answeredAt: monoMs(900) }), ...facts }),
    ...change,
  });
const OFFLINE = { probe: probe({ offlineMode: true }) };
table('a replica whose readers leave its mysqld little processor time', [
  ['there is no master', crowded(), 'shedReaders', /answers slowly/],
  ['it answers only pings', crowded({}, { probe: probe(), probeAgeMs: 5_000 }), 'shedReaders', null],
  ['it has become quick again', crowded({}, { probe: probe() }), 'wait', /applying/],
  ['it hangs', crowded({}, { silentMs: 4_000, probeAgeMs: 4_000 }), 'wait', /has not answered/],
  ['there is a master', crowded({ view: view(), masterlessMs: 0 }), 'wait', /follows/],
  ['there is no majority', crowded({ view: closed({ quorum: false }) }), 'wait', /majority/],
  ['failover is paused', crowded({ paused: true }), 'wait', /paused/],
  ['the lease has just ended', crowded({ view: view({ takeoverDue: true }), masterlessMs: 0 }), 'shedReaders', null],
  ['it has just shed them', crowded({ shedMs: 50 }, OFFLINE), 'wait', /applying/],
  ['another node has won', crowded({ view: view(), masterlessMs: 0, shedMs: 50 }, OFFLINE), 'openForReads', null],
  ['shedding has not helped', crowded({ masterlessMs: 12_000, shedMs: 11_000 }, OFFLINE), 'openForReads', null],
  ['they have returned after that', crowded({ masterlessMs: 14_000, shedMs: 13_000 }), 'wait', /applying/],
  ['it has shed them in an earlier election', crowded({ shedMs: 60_000 }), 'shedReaders', null],
]);

table('a master whose renewals are not accepted', [
  [
    'says so, and waits for what the log says',
    asMaster({ unanswered: { reason: 'renew: not within 3000 ms', sinceMs: 4_200 } }),
    'wait',
    /no renewal accepted for 4\.2 s: renew: not within/,
  ],
]);

table('recovering', [
  [
    'mysqld was killed and does not end',
    observe({ role: 'recovering', mysqld: running({ condemned: true }) }),
    'recover',
    /killed/,
  ],
]);
