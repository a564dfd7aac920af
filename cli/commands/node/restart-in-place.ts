// A container ends with its supervisor, and takes `phxsql node restart` with it. So there the supervisor stays, and
// restarts all other processes. A container cannot get another program or environment anyway.

import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { environmentOf } from '../../../node/pids/processes.ts';

const fileOf = (dataDir: string): string => join(dataDir, 'run', 'restart-wanted');

/** deploy/container/entrypoint.sh sets this variable. */
export const keepsContainerAlive = (pid: number): boolean => environmentOf(pid)?.['PHXSQL_MAIN_PID'] === String(pid);

/** Makes the supervisor restart everything when it is next asked to apply the configuration. */
export function requestFullRestart(dataDir: string): void {
  writeFileSync(fileOf(dataDir), '');
}

/** Returns true once for each request. */
export function takeRestartRequest(dataDir: string): boolean {
  if (!existsSync(fileOf(dataDir))) return false;
  rmSync(fileOf(dataDir));
  return true;
}
