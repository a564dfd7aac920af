// Requests to the HTTP port of a node whose cluster runs on loopback, with the default read token.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { derivedReadToken } from '../../observe/monitor/read-token.ts';
import type { HostPort } from './cluster.ts';

export function fetchWithToken({ dir }: Readonly<{ dir: string }>, at: HostPort, path: string): Promise<Response> {
  const token = derivedReadToken(readFileSync(join(dir, 'cluster.secret'), 'utf8').trim());
  return fetch(`http://${at.host}:${at.port}${path}`, { headers: { authorization: `Bearer ${token}` } });
}
