import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { parsePassword } from '../../base/secret-text.ts';
import { readSecret } from './secret-file.ts';

/** Beside root's: where a password of their own for followers is kept, if they were given one. */
export const replicaPasswordFileOf = (rootPasswordFile: string): string =>
  join(dirname(rootPasswordFile), 'replica.password');

/** Null: none was given. @throws PhxError CONFIG_INVALID if others may read it */
export function readReplicaPassword(file: string): string | null {
  return existsSync(file) ? parsePassword(readSecret(file), file) : null;
}
