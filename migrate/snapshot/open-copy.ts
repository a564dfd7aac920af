/** Starts a private mysqld on a fresh copy of a snapshot's data. It has no network, and runs no channel and no event. */
import type { Watched } from '../../backup/progress.ts';
import { type DataCopy, gtidExecutedOf, startScratchServer } from '../../backup/scratch-server.ts';
import { PhxError } from '../../base/errors.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { OfflineServer } from '../../mysqld/host/offline/offline-server.ts';
import { copyFiles } from './copy-files.ts';
import type { FoundData } from './find-data.ts';

export type Contents = Readonly<{
  executed: GtidSet;
  /** The number of events that came through replication. The data does not say which of them were disabled. */
  replicatedEvents: number;
}>;

const REPLICATED_EVENTS_SQL = "SELECT COUNT(*) AS n FROM information_schema.EVENTS WHERE STATUS LIKE '%SIDE_DISABLED'";

/** Creates `copy.datadir`, which the caller has to remove. The server logs its changes under a new server UUID. */
export async function openCopy(data: FoundData, copy: DataCopy, watched: Watched): Promise<OfflineServer> {
  await copyFiles(data, copy.datadir, watched);
  watched.signal?.throwIfAborted();
  watched.say?.(`Starting MySQL without network on the copy of ${data.datadir}.`);
  return await startScratchServer(copy, 'logged').catch((error: unknown) => {
    if (!(error instanceof PhxError) || error.code !== 'MYSQL_UNSUITABLE') throw error;
    throw new PhxError('MYSQL_UNSUITABLE', `MySQL cannot open the copy of ${data.datadir}: ${error.message}`, {
      cause: error,
      hint: 'A snapshot must hold all files as of one moment, which cp or rsync of a running node does not. If the original sets innodb_data_file_path, give the new cluster the same value.',
    });
  });
}

export async function contentsOf(server: OfflineServer): Promise<Contents> {
  const [events] = await server.query(REPLICATED_EVENTS_SQL);
  return { executed: GtidSet.parse(await gtidExecutedOf(server)), replicatedEvents: Number(events?.['n']) };
}
