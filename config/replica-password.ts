/** The optional password of binlog clients at the dump port. */
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { parsePassword } from '../base/text/secret-text.ts';
import { readSecret } from './secret-file.ts';

/** The file is next to root's password file. */
export const replicaPasswordFileOf = (rootPasswordFile: string): string =>
  join(dirname(rootPasswordFile), 'replica.password');

/** Null if no password was set. @throws PhxError CONFIG_INVALID if others may read the file */
export function readReplicaPassword(file: string): string | null {
  return existsSync(file) ? parsePassword(readSecret(file), file) : null;
}
