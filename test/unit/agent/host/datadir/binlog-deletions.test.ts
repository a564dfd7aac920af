import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import { LocalBinlogDeletions } from '../../../../../agent/host/datadir/binlog-deletions.ts';
import { writeServerUuid } from '../../../../../agent/host/datadir/server-uuid.ts';
import { BinlogGuard } from '../../../../../mysqld/host/files/binlog-guard.ts';
import { type NodePaths, nodePaths } from '../../../../../mysqld/host/files/node-paths.ts';

let paths: NodePaths;
let deletions: LocalBinlogDeletions;

beforeEach(async () => {
  const dir = mkdtempSync(join(tmpdir(), 'phx-deletions-'));
  paths = nodePaths(dir);
  for (const each of [paths.datadir, paths.runDir]) mkdirSync(each);
  await writeServerUuid(paths.autoCnf, '3e11fa47-71ca-11e1-9e33-c80aa9429562', 1);
  await new BinlogGuard(paths).reset();
  deletions = new LocalBinlogDeletions(paths);
  return () => rmSync(dir, { recursive: true });
});

function writeBinlog(listed: readonly number[], present = listed): void {
  writeFileSync(paths.binlogIndex, listed.map((n) => `./binlog.00000${n}\n`).join(''));
  for (const n of present) writeFileSync(join(paths.datadir, `binlog.00000${n}`), 'events');
}

test.each([
  { listed: [1, 2], present: [2], isLost: false },
  { listed: [1, 2], present: [1], isLost: true },
  { listed: [2, 1], present: [1], isLost: true },
  { listed: [], present: [1], isLost: true },
  { listed: [], present: [], isLost: false },
])('with $listed in the index and $present on disk, the end is lost: $isLost', async ({ listed, present, isLost }) => {
  writeBinlog(listed, present);
  expect(await deletions.isEndLost()).toBe(isLost);
});

test('a crashed mysqld must have a binlog, unless its data has been replaced', async () => {
  writeFileSync(paths.pidFile, '1');
  expect(await deletions.isEndLost()).toBe(true);
  rmSync(paths.autoCnf);
  expect(await deletions.isEndLost()).toBe(false);
});

test('without a readable redo log, only a mysqld that stopped cleanly may start', async () => {
  expect(await deletions.objectionToStart()).toBeNull();
  writeFileSync(paths.pidFile, '1');
  expect(await deletions.objectionToStart()).toContain(`remove ${paths.pidFile}`);
});

test('deleted files leave the index', async () => {
  writeBinlog([1, 2, 3, 4], [2, 4]);
  expect(await deletions.pruneIndex()).toBe(2);
  expect(readFileSync(paths.binlogIndex, 'utf8')).toBe('./binlog.000002\n./binlog.000004\n');
});

test('a new index may begin with a lower number only after a restart of mysqld', async () => {
  writeBinlog([5]);
  expect(await deletions.guardCurrentFile(100)).toBe('present');
  writeBinlog([1]);
  expect(await deletions.guardCurrentFile(100)).toBe('renumbered');
  expect(await deletions.guardCurrentFile(101)).toBe('present');
});

test('the number of a deleted file stays taken, even if the index is gone too', async () => {
  const file = join(paths.datadir, 'binlog.000005');
  writeBinlog([5]);
  await deletions.guardCurrentFile(100);
  for (const each of [file, paths.binlogIndex]) rmSync(each);
  expect(await deletions.guardCurrentFile(100)).toBe('deleted');
  expect(readFileSync(file, 'utf8')).toBe('');
});
