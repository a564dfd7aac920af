/** The file that names the version of MySQL which has last opened all objects of a node's data. */
import { join } from 'node:path';
import type { MysqldServer } from '../../mysqld/mysqld-server.ts';
import type { NodePaths } from '../node-paths.ts';
import { readIfThere, writeDurably } from './durable-file.ts';

export function checkedVersion(paths: NodePaths, version: string): NonNullable<MysqldServer['checkedVersion']> {
  const text = `${version}\n`;
  return {
    isCurrent: async () => {
      const noted = await readIfThere(paths.checkedVersion);
      if (noted !== null) return noted === text;
      // From 8.4 on, MySQL lists the versions that have opened the data. Data that was never upgraded needs no check.
      const history = await readIfThere(join(paths.datadir, 'mysql_upgrade_history'));
      return history === null || /"initialize"\s*:\s*true[^{]*$/.test(history);
    },
    save: async () => {
      if ((await readIfThere(paths.checkedVersion)) !== text) await writeDurably(paths.checkedVersion, text);
    },
  };
}
