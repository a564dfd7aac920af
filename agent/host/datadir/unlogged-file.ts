// The files that say that a data directory holds, or may hold, writes that are not in the log.

import { stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { readIfThere, removeDurably, writeDurably } from '../../../base/system/durable-file.ts';
import { DataFolder } from '../../../mysqld/host/files/data-folder.ts';
import type { NodePaths } from '../../../mysqld/host/files/node-paths.ts';
import type { UnloggedNotes } from '../../../mysqld/mysqld-server.ts';

export function unloggedNotes({ unlogged: file, errant, datadir }: NodePaths): UnloggedNotes {
  let writing: Promise<unknown> = Promise.resolve();
  return {
    read: async () => {
      const text = await readIfThere(file);
      if (text === null) return null;
      // Earlier releases have written advice after a colon.
      return { why: text.replace(/:.*/s, '').trim(), at: Math.ceil((await stat(file)).mtimeMs) || 1, file };
    },
    write: (why) => {
      // A switchover and the regular poll may find the same writes at once.
      const written = writing.then(() => writeDurably(file, `${why}\n`));
      writing = written.catch(() => {});
      return written;
    },
    remove: () => removeDurably(file),
    noteErrant: (gtids) => writeDurably(errant, `${gtids}\n`),
    errantSetAside: async () => {
      const folders = await new DataFolder(datadir).asidePaths();
      const notes = folders.map(async (folder) => {
        const gtids = await readIfThere(join(folder, basename(errant)));
        return gtids === null ? [] : [{ folder, gtids: gtids.trim() }];
      });
      return (await Promise.all(notes)).flat();
    },
  };
}
