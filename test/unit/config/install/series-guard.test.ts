import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { refusesDowngrade } from '../../../../agent/recovery/start-failure.ts';
import { olderThanDataWarning } from '../../../../config/install/series-guard.ts';
import { seriesOfFile } from '../../../../mysqld/host/files/file-header.ts';
import { downgradeComplaint } from '../../../../mysqld/host/offline/mysqld-complaint.ts';

const datadir = mkdtempSync(join(tmpdir(), 'phx-older-'));
const dictionary = join(datadir, 'mysql.ibd');
afterAll(() => rmSync(datadir, { recursive: true, force: true }));

function writeHeader(versionNumber: number): void {
  const page = Buffer.alloc(64);
  page.writeUInt32BE(versionNumber, 8);
  writeFileSync(dictionary, page);
}

test.each([
  ['8.4.2', 80410, /^MySQL 8.4.2 is older than 8.4.10, .* may refuse the downgrade/],
  ['9.6.0', 90704, /^MySQL 9.6.0 is older than 9.7.4, .* cannot open .* Install MySQL 9.7.4 or a later 9.7,/],
  ['9.7.4', 260700, /older than 26.7.0, .* cannot open/],
  ['26.7.0', 261000, /older than 26.10.0, .* cannot open/],
])('MySQL %s gets a warning on data of version %i', (version, versionNumber, warning) => {
  writeHeader(versionNumber);
  expect(olderThanDataWarning(datadir, version)).toMatch(warning);
});

test.each([
  ['9.7.4', 90704],
  ['9.7.10', 90704],
  ['26.7.0', 90704],
  ['27.1.0', 261000],
  ['8.0.33', 0],
])('MySQL %s gets no warning on data of version %i', (version, versionNumber) => {
  writeHeader(versionNumber);
  expect(olderThanDataWarning(datadir, version)).toBeNull();
});

test.each([
  ['8.0.33', 90704, true],
  ['9.7.4', 260700, true],
  ['9.7.2', 90704, false],
  ['26.7.0', 90704, false],
  ['8.0.33', 0, false],
])('whether a failed start of MySQL %s on data of version %i counts as a downgrade: %s', (version, number, counts) => {
  writeHeader(number);
  expect(refusesDowngrade(downgradeComplaint(datadir, version) ?? '')).toBe(counts);
});

test('a node without data gets no warning', () => {
  expect(olderThanDataWarning(join(datadir, 'absent'), '8.4.2')).toBeNull();
});

test('the header of a calendar version states its year and month as the series', () => {
  writeHeader(261001);
  expect(seriesOfFile(dictionary)).toBe('26.10');
});
