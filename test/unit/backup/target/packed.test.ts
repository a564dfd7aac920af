/** Packed files in a directory target: what is written is read back, and any damage is found. */
import { randomBytes } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { zstdDecompressSync } from 'node:zlib';
import { afterAll, describe, expect, it } from 'vitest';
import { DirectoryTarget } from '../../../../backup/target/directory-target.ts';
import { type BackupKey, keyFrom, readKeyFile } from '../../../../backup/target/encryption.ts';
import { checkPacked, getPacked, putPacked } from '../../../../backup/target/packed.ts';
import { isMissingObject, type Target } from '../../../../backup/target/target.ts';

const dir = mkdtempSync(join(tmpdir(), 'phxsql-packed-'));
const target = new DirectoryTarget(dir);
const KEY = keyFrom(Buffer.from('a'.repeat(64)));
afterAll(() => rmSync(dir, { recursive: true, force: true }));

const read = async (name: string, key: BackupKey | null, from: Target = target): Promise<Buffer> =>
  Buffer.concat(await Array.fromAsync(getPacked(from, name, { key })));

/** A target that serves `bytes` under every name, `size` bytes at a time. */
const serving = (bytes: Buffer, size: number): Target =>
  Object.assign(new DirectoryTarget(dir), {
    async *get() {
      for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
    },
  });

describe.each([
  ['a plain file', null],
  ['an encrypted file', KEY],
])('%s', (_, key) => {
  it.each([0, 1, 2 * 1024 * 1024 + 5])('of %i bytes is read back', async (size) => {
    const content = randomBytes(size);
    const packed = await putPacked(target, 'a/b/file', content, { key });
    expect((await read('a/b/file', key)).equals(content)).toBe(true);
    const { size: bytes, mode } = statSync(join(dir, 'a/b/file'));
    expect(packed).toMatchObject({ rawBytes: size, bytes });
    expect(mode & 0o077).toBe(0);
    await checkPacked(target, 'a/b/file', { sha256: packed.sha256 });
    await expect(checkPacked(target, 'a/b/file', { sha256: '00' })).rejects.toThrow(/not the file that the manifest/);
  });

  it('is called damaged after any changed, lost or added byte', async () => {
    await putPacked(target, 'small', Buffer.from('some content'), { key });
    const whole = readFileSync(join(dir, 'small'));
    expect((await read('small', key, serving(whole, 7))).toString()).toBe('some content');
    const variants = [...whole.keys()].flatMap((at) => [
      Buffer.from(whole.with(at, (whole[at] as number) ^ 1)),
      whole.subarray(0, at),
    ]);
    for (const [i, bytes] of [...variants, Buffer.concat([whole, whole])].entries()) {
      await expect(read('small', key, serving(bytes, i % 3 === 0 ? 7 : 1000))).rejects.toThrow(/small is damaged/);
    }
  });
});

it('writes a plain file as zstd, and hides the content of an encrypted one', async () => {
  const content = randomBytes(100);
  await putPacked(target, 'plain', content, { key: null });
  await putPacked(target, 'hidden', content, { key: KEY });
  expect(zstdDecompressSync(readFileSync(join(dir, 'plain')))).toEqual(content);
  expect(readFileSync(join(dir, 'hidden')).includes(content.subarray(0, 16))).toBe(false);
});

it('tells a missing key, a wrong key and a renamed file apart', async () => {
  await putPacked(target, 'secret', Buffer.from('x'), { key: KEY });
  await expect(read('secret', null)).rejects.toThrow(/is encrypted, and no key was given/);
  await expect(read('secret', keyFrom(randomBytes(32)))).rejects.toThrow(`is encrypted with the key ${KEY.id}`);
  renameSync(join(dir, 'secret'), join(dir, 'renamed'));
  await expect(read('renamed', KEY)).rejects.toThrow(/is damaged/);
  await expect(read('secret', KEY)).rejects.toSatisfy(isMissingObject);
});

it('leaves nothing behind when the source fails', async () => {
  async function* failing(): AsyncGenerator<Buffer> {
    yield randomBytes(1000);
    throw new Error('the source broke');
  }
  await expect(putPacked(target, 'broken/file', failing(), { key: null })).rejects.toThrow('the source broke');
  expect(readdirSync(join(dir, 'broken'))).toEqual([]);
});

it('ignores a newline in a key file, and refuses a short or endless one', async () => {
  const file = join(dir, 'key');
  writeFileSync(file, `${'a'.repeat(64)}\n`);
  expect(await readKeyFile(file)).toEqual(KEY);
  writeFileSync(file, 'password');
  await expect(readKeyFile(file)).rejects.toThrow(/must hold 32 to 4096 random bytes/);
  await expect(readKeyFile('/dev/zero')).rejects.toThrow(/must hold/);
});

it('opens a file with its key, however an editor has saved the key then and now', async () => {
  const text = `${'a'.repeat(64)}\n${'b'.repeat(24)}`;
  const windows = `${text}\n`.replaceAll('\n', '\r\n');
  const keys = [
    Buffer.from(text),
    Buffer.from(windows),
    Buffer.from(`\ufeff${text}\n`),
    Buffer.from(`\ufeff${windows}`, 'utf16le'),
    Buffer.from(`\ufeff${text}`, 'utf16le').swap16(),
  ].map(keyFrom);
  // Each form still writes with its own key, which nodes of an earlier release must be able to read.
  expect(new Set(keys.map(({ id }) => id)).size).toBe(keys.length);
  for (const key of keys) {
    await putPacked(target, 'saved', Buffer.from('x'), { key });
    for (const other of [...keys, keyFrom(Buffer.from(`# the shop's key\n${text}`))]) {
      expect(String(await read('saved', other))).toBe('x');
    }
    await expect(read('saved', KEY)).rejects.toThrow(`is encrypted with the key ${key.id}`);
  }
});
