import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { nodeId } from '../../../../base/brands.ts';
import { judgeFoundingRecord } from '../../../../cli/commands/doctor/local.ts';
import { FoundingRecord, type RecordConfig } from '../../../../node/main/founding-record.ts';

const NOW = Date.parse('2027-01-10T12:00:00Z');
const FIXTURE = join(import.meta.dirname, '../../../fixtures/founded-format-1');
let home: string;
const at = (path: string): string => join(home, path);

function recordOf(changes: Partial<RecordConfig> = {}): FoundingRecord {
  return new FoundingRecord({
    file: at('etc/node.toml'),
    node: nodeId(1),
    dataDir: at('data'),
    rootPasswordFile: at('etc/root.password'),
    security: { clusterSecret: 'first', tls: null },
    foundUntil: '2027-01-12',
    ...changes,
  });
}

beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), 'phx-founded-'));
  for (const folder of ['etc', 'data', 'passwords']) mkdirSync(at(folder));
});
afterEach(() => rmSync(home, { recursive: true }));

test('the record outlasts data_dir, and forbids a bootstrap until a command has given the node new data', () => {
  expect(recordOf().forbidsBootstrap(true, NOW)).toBe(false);
  expect(recordOf().write()).toBe('');
  rmSync(at('data'), { recursive: true });
  expect([true, false].map((isAlone) => recordOf().forbidsBootstrap(isAlone, NOW))).toEqual([true, true]);
  recordOf().forget();
  expect(recordOf().forbidsBootstrap(true, NOW)).toBe(false);
});

test('a stored record of format 1 is found and read', () => {
  cpSync(FIXTURE, at('etc'), { recursive: true });
  expect(recordOf().forbidsBootstrap(true, NOW)).toBe(true);
  expect(recordOf({ foundUntil: '2027-01-13' }).forbidsBootstrap(true, NOW)).toBe(false);
});

test('it holds while the secret is rotated, but not for another node or the files of a new cluster', () => {
  recordOf().write();
  const rotated = recordOf({ security: { clusterSecret: 'second', tls: null } });
  const rotating = recordOf({ security: { clusterSecret: 'second', otherSecrets: ['first'], tls: null } });
  expect([rotating, rotated, recordOf({ node: nodeId(2) })].map(({ exists }) => exists)).toEqual([true, false, false]);
  rotating.write();
  expect(rotated.exists).toBe(true);
});

test.each([
  ['a new day in the future', '2027-01-20', true, false],
  ['a new day in the past', '2027-01-09', true, true],
  ['no day', null, true, true],
  ['a new day, but other nodes too', '2027-01-20', false, true],
])('found_until with %s', (_, foundUntil, isAlone, isForbidden) => {
  recordOf().write();
  const record = recordOf({ foundUntil });
  expect(record.forbidsBootstrap(isAlone, NOW)).toBe(isForbidden);
  record.write();
  expect(record.forbidsBootstrap(isAlone, NOW)).toBe(true);
});

test('a damaged record still forbids a bootstrap', () => {
  recordOf().write();
  for (const name of readdirSync(at('etc/founded'))) writeFileSync(at(`etc/founded/${name}`), '{');
  expect(recordOf({ foundUntil: '2027-01-20' }).forbidsBootstrap(true, NOW)).toBe(true);
});

test("it goes beside root's password if the configuration is in data_dir, or its folder cannot be written", () => {
  const rootPasswordFile = at('passwords/root.password');
  expect(recordOf({ file: at('data/node.toml'), rootPasswordFile }).folders).toEqual([at('passwords/founded')]);

  writeFileSync(at('etc/founded'), '');
  expect(recordOf().write()).toMatch(/etc\/founded/);
  expect(judgeFoundingRecord(1, recordOf())).toMatchObject({ level: 'warning' });
  writeFileSync(rootPasswordFile, 'secret');
  symlinkSync(rootPasswordFile, at('etc/root.password'));
  expect(recordOf().write()).toBe('');
  expect(readdirSync(at('passwords/founded'))).toHaveLength(1);
  expect(judgeFoundingRecord(1, recordOf())).toMatchObject({ level: 'ok' });
});
