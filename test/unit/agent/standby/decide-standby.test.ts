import { expect, onTestFinished, test } from 'vitest';
import { decide } from '../../../../agent/decide.ts';
import { SOURCE_CHANNEL } from '../../../../agent/mysqld/source-channel.ts';
import { objectionToTakeOver } from '../../../../agent/take-over.ts';
import { switchOff } from '../../../../base/rules.ts';
import type { Channel } from '../../../../mysqld/mysqld-admin.ts';
import { encodeSource } from '../../../../mysqld/standby-source.ts';
import { asMaster, membership, observe, probe, running, table, view } from '../decide-cases.ts';
import { SOURCE } from './source-case.ts';

const source = encodeSource(SOURCE);
const candidate = observe({ view: view({ open: false, source }), mysqld: running() });
const asked = observe({ view: view({ ...membership({ takesOver: 5 }), source }), mysqld: running() });
const master = asMaster();
const withChannel = (foreign: string, standby: boolean): typeof master => {
  const channel: Channel = { receiver: 'OFF', applier: false, error: '', foreign };
  return { ...master, mysqld: master.mysqld.state === 'none' ? master.mysqld : { ...master.mysqld, channel, standby } };
};

table('a standby cluster', [
  ['a candidate restarts first', candidate, 'recover', /log_replica_updates=ON before it campaigns/],
  ['so does a successor', asked, 'recover', /before it takes over/],
  [
    'it stands after that',
    { ...candidate, mysqld: running({ probe: probe({ logsReplicated: true }) }) },
    'campaign',
    null,
  ],
  [
    'no restart is needed during the promotion',
    { ...candidate, view: view({ open: false, source: encodeSource({ ...SOURCE, promoting: true }) }) },
    'campaign',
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
  expect(decide(candidate).do).toBe('campaign');
});
