// Keeps the tasks of a container from deleting or overwriting data of which they know no copy.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { nodePaths } from '../../mysqld/host/files/node-paths.ts';
import { refusal } from './volumes.ts';

/** Call it before files of these names are moved into `folder`. @throws PhxError DIR_FOREIGN */
export function refuseOverwriting(names: readonly string[], from: string, folder: string): void {
  const taken = names.find((name) => existsSync(join(folder, name)));
  if (taken === undefined) return;
  throw refusal(
    `Both ${from} and ${folder} hold ${taken}, and neither was overwritten.`,
    'They may belong to two servers. Move the files of the one that you do not want out of the volume.',
  );
}

/** The data that `setup` prepares has no binlog until a node runs on it. @throws PhxError DIR_FOREIGN */
export function refuseUsedData(dataDir: string): void {
  const { datadir, binlogIndex, relayIndex } = nodePaths(dataDir);
  if (![binlogIndex, relayIndex].some((path) => existsSync(path))) return;
  throw refusal(
    `The last set-up did not finish, but a node has run on the data in ${datadir}, which was left untouched.`,
    'Give a new cluster an empty volume, and use this one with the Compose project that it belongs to.',
  );
}
