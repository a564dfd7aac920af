// test/package/confined.ts has the real profile. Here a script answers as a confined mysqld does.

import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import type { PhxError } from '../../../../base/errors.ts';
import { requireUnhindered } from '../../../../mysqld/host/files/confinement.ts';

const home = realpathSync(mkdtempSync(join(tmpdir(), 'phx-confined-')));
afterAll(() => rmSync(home, { recursive: true }));

function written(name: string, text = ''): string {
  writeFileSync(join(home, name), text);
  return join(home, name);
}

const [on, off] = [written('on', 'Y\n'), written('off', 'N\n')];
const script = 'case $1 in *denied*) echo "mysqld: [ERROR] Failed to open required defaults file" >&2;; esac; exit 1';
const mysqld = { command: ['sh', written('mysqld', script)] };

test('the remedy has a rule for the real path of each place that mysqld may not open', async () => {
  const folder = join(home, "Ann's [data]");
  mkdirSync(folder);
  symlinkSync(folder, join(home, 'denied'));
  const needs = { folder: join(home, 'denied'), files: [written('denied.pem'), written('allowed.pem')] };
  const error = (await requireUnhindered(mysqld, needs, on).catch((thrown: unknown) => thrown)) as PhxError;
  expect(error.message).toBe(`AppArmor keeps ${home}/mysqld from ${folder} and ${home}/denied.pem.`);
  const [printing = ''] = /printf [^|]*/.exec(error.hint ?? '') ?? [];
  expect(execFileSync('sh', ['-c', printing], { encoding: 'utf8' })).toBe(
    `"${home}/Ann's \\[data\\]/{,**}" rwk,\n"${home}/denied.pem" r,\n`,
  );
  expect(readdirSync(folder)).toEqual([]);
});

test('the rule for a temporary folder also holds for the next one', async () => {
  const folder = join(home, 'scratch-denied', 'phxsql-verify-a1B2c3', 'mysql');
  mkdirSync(folder, { recursive: true });
  await expect(requireUnhindered(mysqld, { folder }, on)).rejects.toMatchObject({
    hint: expect.stringContaining(`"${home}/scratch-denied/{,**}" rwk,`),
  });
});

test('AppArmor is not blamed where it is off, or for a place that does not exist', async () => {
  const needs = { folder: home, files: [written('denied.pem')] };
  await expect(requireUnhindered(mysqld, needs, off)).resolves.toBeUndefined();
  await expect(requireUnhindered(mysqld, needs, join(home, 'none'))).resolves.toBeUndefined();
  const missing = { folder: join(home, 'denied-missing'), files: [join(home, 'denied-missing.pem')] };
  await expect(requireUnhindered(mysqld, missing, on)).resolves.toBeUndefined();
});
