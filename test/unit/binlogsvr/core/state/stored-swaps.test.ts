// The fixtures hold the log of a swap, and the state after it. Release 0.5.0 wrote those of version 4. Never regenerate them.

import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { internalPassword } from '../../../../../base/accounts.ts';
import { instanceId } from '../../../../../base/brands.ts';
import type { Security } from '../../../../../base/topology.ts';
import { apply, initialState, stateFromJson, stateToJson } from '../../../../../binlogsvr/core/state/state-machine.ts';
import { decodeValue, encodeValue } from '../../../../../binlogsvr/core/state/value-codec.ts';
import { readerLogin } from '../../../../../migrate/source/site-reader.ts';
import { unsealPassword } from '../../../../../mysqld/host/connections/sealed-password.ts';
import { encodeSource, lastComparedAt, sourceIn } from '../../../../../mysqld/standby-source.ts';

const UUID = '3e11fa47-71ca-11e1-9e33-c80aa9429562';
const SECURITY = { clusterSecret: 'own secret' } as Security;

const fixture = (version: number, name: string): string =>
  readFileSync(new URL(`../../../../fixtures/log-version-${version}/${name}`, import.meta.url), 'utf8');
const logOf = (version: number): readonly Buffer[] =>
  fixture(version, 'swap-values.txt')
    .trim()
    .split('\n')
    .map((hex) => Buffer.from(hex, 'hex'));

test.each([4, 5])('a log of version %i keeps its stored form, and gives the state that was saved', (version) => {
  const [log, saved] = [logOf(version), fixture(version, 'swap-state.txt')];
  for (const bytes of log) expect(Buffer.from(encodeValue(decodeValue(bytes)))).toEqual(bytes);
  const end = log.reduce(
    (state, bytes, i) => apply(state, instanceId(i + 1), decodeValue(bytes)).state,
    initialState(),
  );
  expect(stateToJson(end)).toBe(saved);
  expect(stateToJson(stateFromJson(saved))).toBe(saved);
  expect(end).toMatchObject({ logVersion: version, sites: { demotions: 1 } });
  expect(encodeSource(sourceIn(end)!)).toBe(end.source);
});

test('a cluster that release 0.5.0 has demoted with a prepared XA transaction stays a standby', () => {
  const state = stateFromJson(fixture(4, 'swap-state.txt'));
  const source = sourceIn(state)!;
  expect(state.xa.prepared).toHaveLength(1);
  expect([source.reader, lastComparedAt(source), state.sites.lastDefinition]).toEqual([undefined, 0, undefined]);
  expect(unsealPassword(source.sealedPassword, SECURITY).password).toBe('replica password');
});

test('the values of version 5 keep their meaning', () => {
  expect(logOf(5).map(decodeValue)).toMatchObject([
    { kind: 'baseline' },
    { kind: 'elect' },
    { kind: 'beginVersion5' },
    { items: [{ gtid: `${UUID}:1`, defines: true }] },
    { items: [{ xa: { kind: 'prepare' } }] },
    { items: [{ xa: { kind: 'commit' }, isOwnXa: true }] },
    { kind: 'setOperation' },
    { kind: 'demote', epoch: 1, lastDefinition: `${UUID}:1` },
    { kind: 'transfer' },
    { kind: 'changeSource', epoch: 2 },
  ]);
});

test('a state of version 5 keeps its last definition, and what it knows of its source', () => {
  const state = stateFromJson(fixture(5, 'swap-state.txt'));
  const source = sourceIn(state)!;
  expect(state.sites.lastDefinition).toBe(`${UUID}:1`);
  expect(source).toMatchObject({
    sharedSkips: `${UUID}:90`,
    doubt: 'its source has skipped 1 transaction',
    comparedAt: 1_799_000_000_000,
    reader: { addresses: [{ host: 'far1', port: 54321 }] },
  });
  for (const account of ['verify', 'proxy'] as const)
    expect(readerLogin(source, source.reader!, SECURITY, account).password).toBe(
      internalPassword('far secret', account),
    );
});
