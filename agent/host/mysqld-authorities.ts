// Writes the file that mysqld gets as ssl_ca.

import { readFile } from 'node:fs/promises';
import { writeDurably } from '../../base/system/durable-file.ts';
import { certificatesIn } from '../../proto/tls-files.ts';

/**
 * At a reload, mysqld checks its certificate against ssl_ca alone, and so refuses one that comes with an intermediate.
 * The file therefore gets those too. That trusts nobody new, because every chain must still end at one of `caFile`.
 */
export async function writeAuthorities(path: string, caFile: string, certificateFile: string): Promise<void> {
  const [, ...chain] = certificatesIn(await readFile(certificateFile, 'utf8'));
  const intermediates = chain.filter(({ subject, issuer }) => subject !== issuer);
  await writeDurably(path, [await readFile(caFile, 'utf8'), ...intermediates].join('\n'));
}
