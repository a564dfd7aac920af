// The texts in this file are stored formats, which every later release has to read.

import { mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, expect, test, vi } from 'vitest';
import { seal, unseal } from '../../../../../agent/host/datadir/start-seal.ts';
import { unloggedNotes } from '../../../../../agent/host/datadir/unlogged-file.ts';
import { isAllowedGrant, readKeptGrants } from '../../../../../mysqld/accounts/bypass-privileges.ts';
import { type NodePaths, nodePaths } from '../../../../../mysqld/host/files/node-paths.ts';

let paths: NodePaths;
beforeEach(() => {
  const dir = mkdtempSync(join(tmpdir(), 'phx-notes-'));
  paths = nodePaths(dir);
  for (const each of [`${paths.datadir}/#innodb_temp`, paths.runDir]) mkdirSync(each, { recursive: true });
  writeFileSync(paths.myCnf, '');
  utimesSync(paths.myCnf, 5, 5);
  return () => rmSync(dir, { recursive: true });
});

test('the mark of an earlier release counts', async () => {
  const why = 'a privileged account changed data while sql_log_bin was off';
  const advice =
    'such changes exist on this node only; phxsql verify compares its tables with those of the other nodes';
  writeFileSync(`${paths.datadir}/phxsql_unlogged`, `${why}: ${advice}\n`);
  expect(await unloggedNotes(paths).read()).toMatchObject({ why });
});

test('only folders with errant transactions raise an alarm', async () => {
  const [folder, gtids] = [`${paths.datadir}.set-aside-1`, '3e11fa47-71ca-11e1-9e33-c80aa9429562:7-9'];
  for (const each of [folder, `${paths.datadir}.set-aside-2`]) mkdirSync(each);
  writeFileSync(`${folder}/phxsql_errant_gtids`, `${gtids}\n`);
  expect(await unloggedNotes(paths).errantSetAside()).toEqual([{ folder, gtids }]);
});

test('a missing seal counts once, and not after an earlier release has started mysqld', async () => {
  const onBroken = vi.fn();
  await seal(paths);
  await unseal(paths, onBroken);
  rmSync(`${paths.datadir}/#innodb_temp/phxsql.ibt`);
  writeFileSync(`${paths.datadir}/phxsql_sealed`, '4000\n');
  await unseal(paths, onBroken);
  expect(onBroken).not.toHaveBeenCalled();
  writeFileSync(`${paths.datadir}/phxsql_sealed`, '5000\n');
  await unseal(paths, onBroken);
  await unseal(paths, onBroken);
  expect(onBroken).toHaveBeenCalledOnce();
});

test.each([
  ['%', 'SUPER', [], true],
  ['%', 'RELOAD', [], false],
  ['10.%', 'SUPER', ['dba@%'], false],
  ['10.%', 'SUPER', ['dba'], true],
  ['10.%', 'SUPER', ["'dba'@'10.%'"], true],
])('dba@%s with %s and the exceptions %j is allowed: %s', async (host, privilege, names, isAllowed) => {
  const kept = await readKeptGrants(async () => [{ kept: '[{"user":"dba","host":"%","privilege":"SUPER"}]' }]);
  expect(isAllowedGrant({ user: 'dba', host, privilege }, kept!, names)).toBe(isAllowed);
});
