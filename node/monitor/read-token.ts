// The read token of the HTTP port, as `phxsql init --hosts` sets it up for a new node.
import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { writeAtomically } from '../../base/system/durable-file.ts';

const READ_TOKEN_FILE = 'http-read.token';

type Settings = Readonly<Record<string, unknown>>;

/**
 * Puts the cluster's read token into the node's directory, and returns `settings` with `[http] read_token_file` added.
 * The original stays in `caDir`, so that nodes added later get the same token. A file that the user has named is kept.
 */
export function provideReadToken(caDir: string, nodeDir: string, settings: Settings): Settings {
  const http = (settings['http'] ?? {}) as Settings;
  if (http['read_token_file'] !== undefined) return settings;
  const original = join(caDir, READ_TOKEN_FILE);
  if (!existsSync(original)) writeAtomically(original, `${randomBytes(32).toString('hex')}\n`, 'durable');
  writeAtomically(join(nodeDir, READ_TOKEN_FILE), readFileSync(original, 'utf8'), 'durable');
  return { ...settings, http: { ...http, read_token_file: READ_TOKEN_FILE } };
}
