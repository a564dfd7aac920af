import { readFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { epochOf, instanceId, nodeId } from '../../../../../base/brands.ts';
import { switchOff } from '../../../../../base/rules.ts';
import { afterStandbyCommit, NO_SITES } from '../../../../../binlogsvr/core/state/sites-rule.ts';
import { apply, initialState, stateFromJson, stateToJson } from '../../../../../binlogsvr/core/state/state-machine.ts';
import type { ReplicatedState } from '../../../../../binlogsvr/core/state/state-types.ts';
import { decodeValue, encodeValue } from '../../../../../binlogsvr/core/state/value-codec.ts';
import type { LogValue } from '../../../../../binlogsvr/core/state/values.ts';
import { EVENT_TYPE, parseQuery } from '../../../../../mysql/binlog/binlog-event.ts';
import { eventsOf } from '../../../../../mysql/binlog/event-splitter.ts';
import { ownSiteOf, sourceHistoryIn } from '../../../../../mysqld/site-facts.ts';
import { wayBackIn } from '../../../../../mysqld/standby-source.ts';
import { BINLOGS, fixture } from '../../../mysql/fixtures.ts';

const members = [1, 2].map((node) => ({ node: nodeId(node), storeId: `${node}` }));
const turn = (version: number, id: string, what = 'swap'): LogValue => ({
  kind: 'setOperation',
  version,
  id,
  what,
  by: '',
  since: 0,
});
const demote = (to: string, demotions = 0): LogValue => ({ kind: 'demote', operation: 'c', demotions, to });
const elect = (epoch: number): LogValue => ({
  kind: 'elect',
  node: nodeId(1),
  basedOnEpoch: epochOf(epoch),
  executedUpTo: instanceId(1),
});
const TRANSFER: LogValue = { kind: 'transfer', epoch: epochOf(1), to: nodeId(2), executedUpTo: instanceId(1) };
const FAILOVER: readonly LogValue[] = [
  { kind: 'fence', epoch: epochOf(1), basedOnRenewal: 0, by: nodeId(2), release: false },
  elect(1),
];
const START: readonly LogValue[] = [
  { kind: 'baseline', node: nodeId(1), gtidSet: '', members },
  elect(0),
  turn(0, 'c'),
];
const after = (...values: readonly LogValue[]): ReplicatedState =>
  [...START, ...values].reduce((state, value, i) => apply(state, instanceId(i + 1), value).state, initialState());

test('a demotion takes effect with the next master, and not before', () => {
  expect(after(demote('b'), turn(1, 'c'), FAILOVER[0] as LogValue).source).toBe('');
  for (const change of [[TRANSFER], FAILOVER]) {
    expect(after(demote('b'), turn(1, 'c'), ...change)).toMatchObject({
      source: 'b',
      sites: { demotions: 1, nextSource: '' },
    });
  }
});

test('a demotion needs the turn, and ends with it or when it is withdrawn', () => {
  const ended = [
    [demote('b'), turn(1, 'c', '')],
    [demote('b'), turn(1, 'other')],
  ];
  const others = [
    [demote('b'), demote('')],
    [turn(1, 'other'), demote('b')],
    [turn(1, 'c', ''), demote('b')],
  ];
  for (const values of [...ended, ...others]) expect(after(...values, ...FAILOVER).source).toBe('');
  onTestFinished(switchOff('demotion-ends-with-its-command'));
  for (const values of ended) expect(after(...values, ...FAILOVER).source).toBe('b');
});

test('a late duplicate does not demote a cluster that has been promoted since', () => {
  const promoted: LogValue = { kind: 'changeSource', from: 'b', to: '' };
  expect(after(demote('b'), TRANSFER, promoted, demote('b')).sites.nextSource).toBe('');
});

test('a record is replaced only if it is unchanged and known', () => {
  const set = (name: string, from: string, to: string): LogValue => ({ kind: 'setSiteRecord', name, from, to });
  const values = [
    set('wayBack', '', 'a'),
    set('wayBack', '', 'b'),
    set('upkeep', '', 'c'),
    set('wayBack', 'a', 'x'.repeat(9000)),
  ];
  expect(after(...values).sites).toEqual({ ...NO_SITES, wayBack: 'a' });
});

test('no recorded change of rows or of a table counts as upkeep', () => {
  const gtid = '3e11fa47-71ca-11e1-9e33-c80aa9429562:1';
  const events = BINLOGS.flatMap((name) => eventsOf(Buffer.from(fixture(name).subarray(4))));
  const starts = events.flatMap((event, i) => (event[4] === EVENT_TYPE.GTID ? [i] : []));
  const listed = starts.flatMap((start, i) => {
    const transaction = events.slice(start, starts[i + 1]);
    const isListed = afterStandbyCommit(NO_SITES, gtid, Buffer.concat(transaction)).upkeep === gtid;
    return isListed ? transaction.slice(1).map((event) => parseQuery(event).sql) : [];
  });
  expect(starts.length).toBeGreaterThan(10);
  expect(listed.filter((sql) => !/^(BEGIN|COMMIT|GRANT|FLUSH|ALTER USER)/.test(sql))).toEqual([]);
});

test.each<[string, LogValue]>([
  ['fa010f0a016311000000000000f03f1a0162', demote('b', 1)],
  ['82020f0a077761794261636b1201611a0162', { kind: 'setSiteRecord', name: 'wayBack', from: 'a', to: 'b' }],
])('the stored form %s never changes', (hex, value) => {
  expect(decodeValue(Buffer.from(hex, 'hex'))).toEqual(value);
  expect(decodeValue(encodeValue(value))).toEqual(value);
});

test('a saved state with a demotion, a way back and the history of a source stays readable', () => {
  const text = readFileSync(new URL('../../../../fixtures/log-version-4/sites-state.txt', import.meta.url), 'utf8');
  const state = stateFromJson(text);
  const view = { source: state.source, gtidSet: '', skipped: '', sites: { id: '', ...state.sites } };
  expect(stateToJson(state)).toBe(text);
  expect(ownSiteOf(view).source).toMatchObject({ demotion: { heir: 'b', heirDemotions: 1, isSwap: true } });
  expect([wayBackIn(view)?.user, sourceHistoryIn(view)?.history.index]).toEqual(['mover', 7]);
  expect(stateToJson(initialState())).not.toContain('sites');
});
