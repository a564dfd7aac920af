// Keeps the commands that run in a node's container from taking the processor away from its mysqld.

import { lowerPriorityTo } from '../../base/system/nice.ts';
import { readLivePids } from '../../observe/pids/pids-file.ts';
import { CONFIG_FILE, DATA_DIR } from './places.ts';

/** `docker exec` starts a backup or an import at the normal priority, whereas mysqld may run at a lower one. */
export function takePriorityOfMysqld(): void {
  if (process.env['PHXSQL_CONFIG'] !== CONFIG_FILE) return;
  const { mysqld } = readLivePids(DATA_DIR);
  if (mysqld !== null) lowerPriorityTo(mysqld);
}
