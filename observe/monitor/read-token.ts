// Where the read token of the HTTP port comes from: the cluster's secret, or a file that `init --hosts` sets up.
import { createHmac, randomBytes } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { writeAtomically } from '../../base/system/durable-file.ts';

const READ_TOKEN_FILE = 'http-read.token';

type Settings = Readonly<Record<string, unknown>>;

/** The token of a node without `[http] read_token_file`. It is the same on all nodes, and opens nothing else. */
export const derivedReadToken = (clusterSecret: string): string =>
  createHmac('sha256', clusterSecret).update('http read').digest('hex');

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
