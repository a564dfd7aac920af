import { mkdtemp, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { cachedUntilChanged } from '../../../../agent/host/file-cache.ts';

test('a file is read again only while it is new, and when it was replaced or removed', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'phx-cache-'));
  const began = Date.now();
  const now = vi.spyOn(Date, 'now').mockReturnValue(began);
  onTestFinished(() => {
    now.mockRestore();
    return rm(dir, { recursive: true });
  });
  const file = join(dir, 'file');
  const read = vi.fn((path: string) => readFile(path, 'utf8'));
  const cached = cachedUntilChanged(file, read);
  await writeFile(file, 'one');
  expect([await cached(), await cached(), read.mock.calls.length]).toEqual(['one', 'one', 2]);
  now.mockReturnValue(began + 3_600_000);
  expect([await cached(), await cached(), read.mock.calls.length]).toEqual(['one', 'one', 3]);
  await writeFile(`${file}.new`, 'two');
  await rename(`${file}.new`, file);
  expect(await cached()).toBe('two');
  await rm(file);
  await expect(cached()).rejects.toThrow('ENOENT');
});
