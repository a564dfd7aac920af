import { readFileSync, statSync } from 'node:fs';
import { PhxError, reasonOf } from '../../base/errors.ts';
import type { Security } from '../../base/topology.ts';

/** Shorter could be guessed; `openssl rand -hex 32` makes 64. */
export const SECRET_LENGTH_MIN = 32;

/** The bytes of a file only its owner may read. CONFIG_INVALID if others may. */
export function readSecret(path: string): string {
  let mode: number;
  try {
    mode = statSync(path).mode & 0o777;
  } catch (error) {
    throw new PhxError('CONFIG_INVALID', `read secret ${path}: ${reasonOf(error)}`, { cause: error });
  }
  if ((mode & 0o077) !== 0) {
    throw new PhxError('CONFIG_INVALID', `read secret ${path}: mode 0${mode.toString(8)} lets others read it`, {
      hint: `chmod 600 ${path}`,
    });
  }
  return readText(path);
}

/** The first line is the secret; a second one is accepted, too, while it is being replaced (phxsql secret rotate). */
export function parseSecret(text: string, path: string): Pick<Security, 'clusterSecret' | 'otherSecrets'> {
  const [clusterSecret = '', ...otherSecrets] = text
    .split('\n')
    .map((line) => line.trim())
    .filter((line, i) => i === 0 || line !== '');
  for (const secret of [clusterSecret, ...otherSecrets]) {
    if (secret.length >= SECRET_LENGTH_MIN) continue;
    throw new PhxError(
      'CONFIG_INVALID',
      `read secret ${path}: ${secret.length} characters, at least ${SECRET_LENGTH_MIN} needed`,
      {
        hint: 'the same file goes to every node; openssl rand -hex 32 makes a good one',
      },
    );
  }
  return otherSecrets.length === 0 ? { clusterSecret } : { clusterSecret, otherSecrets };
}

export function readText(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch (error) {
    throw new PhxError('CONFIG_INVALID', `read ${path}: ${reasonOf(error)}`, { cause: error });
  }
}
