/**
 * Shows whether somebody else has started a mysqld on the data directory. Such a server runs without GTIDs, or without
 * a binlog, so nothing else would show what it has written.
 *
 * At each start, InnoDB deletes all files named *.ibt from `#innodb_temp` (docs/SCHEDULES.md 9.23). So the agent puts an
 * empty one there after its own mysqld has started, and looks for it before the next start.
 */

import { stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { exists, readIfThere, removeDurably, writeDurably } from '../../../base/system/durable-file.ts';
import type { NodePaths } from '../../../mysqld/host/files/node-paths.ts';

const sealOf = ({ datadir }: NodePaths): string => join(datadir, '#innodb_temp', 'phxsql.ibt');

/** Every release writes my.cnf before it starts mysqld, so its own start makes the note invalid. */
const startOf = ({ myCnf }: NodePaths): Promise<string | null> =>
  stat(myCnf).then(
    ({ mtimeMs }) => `${mtimeMs}\n`,
    () => null,
  );

export async function seal(paths: NodePaths): Promise<void> {
  const start = await startOf(paths);
  // The user may have chosen another folder with innodb_temp_tablespaces_dir.
  if (start === null || !(await exists(dirname(sealOf(paths))))) return;
  await writeDurably(sealOf(paths), '');
  await writeDurably(paths.sealed, start);
}

/** Runs before my.cnf is written for a start, and calls `onBroken` if another mysqld has run since `seal`. */
export async function unseal(paths: NodePaths, onBroken: () => Promise<void>): Promise<void> {
  const noted = await readIfThere(paths.sealed);
  if (noted === null) return;
  if (noted === (await startOf(paths)) && !(await exists(sealOf(paths)))) await onBroken();
  await removeDurably(paths.sealed);
}
