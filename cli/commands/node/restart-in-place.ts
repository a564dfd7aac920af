// A container ends with its supervisor, and takes `phxsql node restart` with it. So there the supervisor stays, and
// restarts all other processes. A container cannot get another program or environment anyway.

import { environmentOf } from '../../../observe/pids/processes.ts';

/** deploy/container/entrypoint.sh sets this variable. */
export const keepsContainerAlive = (pid: number): boolean => environmentOf(pid)?.['PHXSQL_MAIN_PID'] === String(pid);
