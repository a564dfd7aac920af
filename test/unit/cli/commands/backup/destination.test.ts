import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { placeData } from '../../../../../backup/restore/first-node.ts';
import { removingAfterFailure } from '../../../../../cli/commands/backup/destination.ts';

test.each([[[]], [['notes.sql']]])(
  'a failed restore removes what it has made, and leaves %j',
  async (others: string[]) => {
    const home = mkdtempSync(join(tmpdir(), 'phxsql-destination-'));
    onTestFinished(() => rmSync(home, { recursive: true }));
    const dir = join(home, 'restored');
    const failing = removingAfterFailure(dir, async () => {
      mkdirSync(join(dir, 'node-1', 'mysql'), { recursive: true });
      for (const name of ['cluster.secret', 'mysql.json.tmp', ...others]) writeFileSync(join(dir, name), 'text');
      throw new Error('the archive is damaged');
    });
    await expect(failing).rejects.toThrow('the archive is damaged');
    expect(existsSync(dir) ? readdirSync(dir) : null).toEqual(others.length === 0 ? null : others);
  },
);

test.each([
  ['.', 'fails'],
  ['.', 'succeeds'],
  ['node-1', 'fails'],
  ['node-1', 'succeeds'],
])('data that is moved into %s during a restore that then %s is kept', async (folder, end) => {
  const dir = mkdtempSync(join(tmpdir(), 'phxsql-destination-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const nodeDir = join(dir, folder);
  const restore = removingAfterFailure(dir, () =>
    placeData(nodeDir, 'restore', async (datadir) => {
      for (const each of [datadir, join(nodeDir, 'mysql')]) mkdirSync(each, { recursive: true });
      writeFileSync(join(nodeDir, 'mysql', 'ibdata1'), 'rows');
      if (end === 'fails') throw new Error('the archive is damaged');
      return { adopted: { gtidSet: '', serverUuid: '', version: '9.7.4' } };
    }),
  );
  await expect(restore).rejects.toThrow(/Cannot restore into .*mysql exists/);
  expect(readdirSync(nodeDir, { recursive: true })).toEqual(['mysql', 'mysql/ibdata1']);
});
