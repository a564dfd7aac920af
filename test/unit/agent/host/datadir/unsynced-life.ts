// Child of unsynced-binlog.test.ts. It does to DIR/mysql what recovery does with the binlog of an unsynced master.

import { deleteDiscarded, discardBinlog } from '../../../../../agent/host/datadir/unsynced-binlog.ts';
import { exists } from '../../../../../base/system/durable-file.ts';
import { nodePaths } from '../../../../../mysqld/host/files/node-paths.ts';

const [dir = '', serverUuid = ''] = process.argv.slice(2);
const paths = nodePaths(dir);
if (await exists(paths.unsynced)) await discardBinlog(paths, serverUuid);
await deleteDiscarded(paths);
