// The file operations behind agent/recovery/unlisted-commits.ts.

import type { LastCommitNote } from '../../mysqld/mysqld-server.ts';
import type { NodePaths } from '../node-paths.ts';
import { readIfThere, removeDurably, writeDurably } from './durable-file.ts';
import { lastSavedCommit } from './redo-log.ts';
import { readServerUuid } from './server-uuid.ts';

export function lastCommitNote({ datadir, autoCnf, lastCommit, lostGtids }: NodePaths): LastCommitNote {
  const read = async (path: string): Promise<string> => ((await readIfThere(path)) ?? '').trim();
  return {
    note: async () => {
      const uuid = await readServerUuid(autoCnf);
      // A repeated recovery may have a new server_uuid. It finds nothing, and the first note stays.
      const number = uuid === undefined ? 0 : await lastSavedCommit(datadir, uuid);
      if (number !== 0) await writeDurably(lastCommit, `${uuid}:${number}\n`);
    },
    noted: () => read(lastCommit),
    forget: () => removeDurably(lastCommit),
    warn: (text) => writeDurably(lostGtids, `${text}, and then remove ${lostGtids}.\n`),
    warning: () => read(lostGtids),
  };
}
