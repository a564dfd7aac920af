import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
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
