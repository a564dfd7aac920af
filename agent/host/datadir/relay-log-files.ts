// The file operations behind agent/applier/relay-log-watch.ts.

import { exists, writeDurably } from '../../../base/system/durable-file.ts';
import { binlogPath } from '../../../mysqld/datadir/binlog-index.ts';
import { readBinlogIndex } from '../../../mysqld/host/files/binlog-files.ts';
import type { NodePaths } from '../../../mysqld/host/files/node-paths.ts';
import type { RelayLogFiles } from '../../../mysqld/mysqld-server.ts';
import { cachedUntilChanged } from '../file-cache.ts';
import { createIfMissing, stateOf } from './binlog-deletions.ts';

const GAP_TEXT = 'mysqld used the number of a deleted relay log again, so this data may lack transactions.\n';

export function relayLogFiles({ relayIndex, relayGap }: NodePaths): RelayLogFiles {
  return {
    inspect: relayLogInspector(relayIndex, () => writeDurably(relayGap, GAP_TEXT)),
    mayHaveGap: () => exists(relayGap),
  };
}

export function relayLogInspector(indexFile: string, onRenumbered?: () => Promise<void>): RelayLogFiles['inspect'] {
  const cachedIndex = cachedUntilChanged(indexFile, readBinlogIndex);
  return async () => {
    // One read can miss the index while mysqld replaces it.
    const index = await cachedIndex().then((first) => (first.lines.length > 0 ? first : readBinlogIndex(indexFile)));
    const [state, newest = null] = [await stateOf(index), index.lines.at(-1)];
    if (state === 'renumbered') await onRenumbered?.();
    else if (state === 'deleted' && newest !== null) await createIfMissing(binlogPath(index, newest));
    return state === 'present' ? newest : null;
  };
}
