// Chooses the paths of a node's Unix sockets.

import { createHash } from 'node:crypto';
import { lstat, mkdir } from 'node:fs/promises';
import { tmpdir, userInfo } from 'node:os';
import { join } from 'node:path';
import { PhxError } from '../../../base/errors.ts';

/** sun_path has 108 bytes, one of them for the final NUL. */
export const SOCKET_PATH_BYTES_MAX = 107;

/**
 * Where a socket goes, by default mysqld's: in the node's run directory, or, if that path is too long for the kernel, under a short
 * name in a private folder of the temporary directory. The same run directory always gives the same path.
 */
export function socketPathFor(runDir: string, options: { name?: string; tmp?: string; uid?: number } = {}): string {
  const wanted = join(runDir, `${options.name ?? 'mysqld'}.sock`);
  if (Buffer.byteLength(wanted) <= SOCKET_PATH_BYTES_MAX) return wanted;
  const hash = createHash('sha256').update(options.name === undefined ? runDir : wanted);
  const short = join(privateTmp(options), `${hash.digest('hex').slice(0, 16)}.sock`);
  if (Buffer.byteLength(short) <= SOCKET_PATH_BYTES_MAX) return short;
  throw new PhxError(
    'CONFIG_INVALID',
    `choose socket path: ${wanted} and ${short} are longer than ${SOCKET_PATH_BYTES_MAX} bytes`,
    { hint: 'use a shorter data directory, or set TMPDIR to a short path' },
  );
}

function privateTmp(options: { tmp?: string; uid?: number }): string {
  return join(options.tmp ?? tmpdir(), `phxsql-${options.uid ?? userInfo().uid}`);
}

/**
 * Like `socketPathFor`, and creates the folder. In the shared temporary directory it must be private, or this throws
 * CONFIG_INVALID.
 */
export async function prepareSocketPath(runDir: string, name?: string): Promise<string> {
  const path = socketPathFor(runDir, name === undefined ? {} : { name });
  if (path.startsWith(`${runDir}/`)) {
    await mkdir(runDir, { recursive: true, mode: 0o700 });
    return path;
  }
  const folder = privateTmp({});
  await mkdir(folder, { recursive: true, mode: 0o700 });
  const stats = await lstat(folder); // lstat does not follow a link that another user planted.
  if (stats.isDirectory() && stats.uid === userInfo().uid && (stats.mode & 0o077) === 0) return path;
  throw new PhxError(
    'CONFIG_INVALID',
    `use ${folder} for the MySQL socket: it is not a private directory of this user`,
    {
      hint: 'remove it, or use a shorter data directory',
    },
  );
}
