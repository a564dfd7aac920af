import { expect, onTestFinished, test } from 'vitest';
import { decide } from '../../../../agent/decide.ts';
import type { Channel } from '../../../../agent/mysqld/mysqld-admin.ts';
import { objectionToTakeOver } from '../../../../agent/roles/take-over.ts';
import { encodeSource } from '../../../../agent/standby/source.ts';
import { SOURCE_CHANNEL } from '../../../../agent/standby/source-channel.ts';
import { switchOff } from '../../../../base/rules.ts';
import { asMaster, observe, probe, running, seat, table, view } from '../decide-cases.ts';
import { SOURCE } from './source-case.ts';

const source = encodeSource(SOURCE);
const candidate = observe({ view: view({ open: false, source }), mysqld: running() });
const asked = observe({ view: view({ ...seat({ takesOver: 5 }), source }), mysqld: running() });
const master = asMaster();
const withChannel = (foreign: string, standby: boolean): typeof master => {
  const channel: Channel = { receiver: 'OFF', applier: false, error: '', foreign };
  return { ...master, mysqld: master.mysqld.state === 'none' ? master.mysqld : { ...master.mysqld, channel, standby } };
};

table('a standby cluster', [
  ['a candidate restarts first', candidate, 'recover', /log_replica_updates=ON before it stands/],
  ['so does a successor', asked, 'recover', /before it takes over/],
  [
    'it stands after that',
    { ...candidate, mysqld: running({ probe: probe({ logsReplicated: true }) }) },
    'stand',
    null,
  ],
  [
    'no restart is needed during the promotion',
    { ...candidate, view: view({ open: false, source: encodeSource({ ...SOURCE, promoting: true }) }) },
    'stand',
    null,
  ],
  [
    'the master looks after its source',
    { ...withChannel(SOURCE_CHANNEL, true), followerIsDue: true },
    'followSource',
    null,
  ],
  ['another channel is foreign', withChannel('other', true), 'recover', /not ours/],
  ["so is the source's channel on an ordinary master", withChannel(SOURCE_CHANNEL, false), 'recover', /not ours/],
]);

test("a mysqld that would not log the source's transactions does not become master", () => {
  expect(objectionToTakeOver(asked)).toMatch(/must log what its source sends/);
  onTestFinished(switchOff('standby-logs-its-source'));
  expect(decide(candidate).do).toBe('stand');
});
