// Resolves the version comments of a statement, so that its equivalent runs only what the server would have run.

import { parseMysqlVersion } from '../../../base/mysql-install.ts';
import { type TextMode, Tokenizer } from '../../../mysql/sql/tokenizer.ts';

/**
 * Returns the text with blanks in the place of the comments for a later version, and of the marks around the others.
 * Returns null if the port cannot tell where such a comment ends.
 */
export function withoutVersionComments(sql: Buffer, mode: TextMode, serverVersion: string): Buffer | null {
  if (!sql.includes('/*!')) return sql;
  const version = parseMysqlVersion(serverVersion);
  if (version === null) return null;
  const [major, minor, patch] = version;
  const plain = Buffer.from(sql);
  for (const tokenizer = new Tokenizer(sql, mode); tokenizer.next();) {
    const { kind, from, to } = tokenizer;
    if (kind !== 'version start' && kind !== 'version end') continue;
    if (
      kind === 'version start' &&
      Number(sql.toString('latin1', from + 3, to)) > major * 10_000 + minor * 100 + patch
    ) {
      // MySQL skips such a comment without regard to quotes, and allows another comment inside it.
      const close = sql.indexOf('*/', to);
      if (close < 0 || sql.subarray(to, close + 1).includes('/*')) return null;
      tokenizer.to = close + 2;
    }
    plain.fill(' ', from, tokenizer.to);
  }
  return plain;
}
