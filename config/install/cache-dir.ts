import { homedir } from 'node:os';
import { join } from 'node:path';

/** The user's folder for files that can be recreated: unpacked servers, data directory templates and compiled code. */
export function defaultCacheDir(env: NodeJS.ProcessEnv): string {
  const chosen = env['PHXSQL_CACHE'];
  if (chosen !== undefined && chosen !== '') return chosen;
  const xdg = env['XDG_CACHE_HOME'];
  if (xdg?.startsWith('/') === true) return join(xdg, 'phxsql');
  return join(env['HOME'] ?? homedir(), '.cache', 'phxsql');
}
