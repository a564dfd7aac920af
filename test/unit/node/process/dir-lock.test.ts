// Tests node/process/dir-lock.ts.

import { mkdtempDisposable, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { DirLock } from '../../../../node/process/dir-lock.ts';

test.each(['', 'MANIFEST-000999\n'])('a lock whose file CURRENT holds %j can be taken, and only once', async (text) => {
  await using dir = await mkdtempDisposable(join(tmpdir(), 'phxsql-lock-'));
  const take = () => DirLock.take(dir.path, () => null);
  await (await take()).release();
  await writeFile(join(dir.path, 'lock', 'CURRENT'), text);
  await using _ = await take();
  await expect(take()).rejects.toMatchObject({ code: 'DIR_IN_USE' });
});
