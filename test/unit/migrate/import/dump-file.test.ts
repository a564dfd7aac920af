import { execFileSync } from 'node:child_process';
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { DumpFile } from '../../../../migrate/import/dump-file.ts';
import { hasProgram } from '../../../support/tier.ts';

const SQL = Array.from({ length: 500 }, (_, i) => `DO ${i};\n`).join('');

async function read(bytes: Buffer): Promise<string> {
  using dir = mkdtempDisposableSync(join(tmpdir(), 'phx-dump-'));
  writeFileSync(join(dir.path, 'dump'), bytes);
  return Buffer.concat(await Array.fromAsync(new DumpFile(join(dir.path, 'dump')).read())).toString();
}

describe('reading a dump file', () => {
  describe.each(['gzip', 'zstd', 'xz', 'bzip2'])('compressed with %s', (program) => {
    const missing = program !== 'gzip' && !hasProgram(program);
    const packed = (): Buffer => (program === 'gzip' ? gzipSync(SQL) : execFileSync(program, ['-c'], { input: SQL }));

    it.skipIf(missing)('reads all parts of it', async () => {
      expect(await read(Buffer.concat([packed(), packed()]))).toBe(SQL + SQL);
    });

    it.skipIf(missing)('refuses it if it is truncated', async () => {
      await expect(read(packed().subarray(0, -5))).rejects.toThrow(/dump cannot be read/);
    });
  });

  it('skips a byte order mark, and keeps the line ends of Windows', async () => {
    expect(await read(Buffer.from('\ufeff--\r\nDO 1;\r\n'))).toBe('--\r\nDO 1;\r\n');
  });

  it.each([
    ['UTF-16 text', Buffer.from(`\ufeff${SQL}`, 'utf16le')],
    ['UTF-16 text', gzipSync(Buffer.from(SQL, 'utf16le'))],
    ['text whose lines end with CR alone', Buffer.from('-- MySQL dump 10.13\r--\rDO 1;\r')],
    ['a zip archive', Buffer.from('PK\x03\x04')],
    ['a tar archive', gzipSync(`${'x'.repeat(257)}ustar`)],
  ])('names %s as the reason why it cannot read a file', async (what, bytes) => {
    await expect(read(bytes)).rejects.toThrow(`dump is ${what}.`);
  });
});
