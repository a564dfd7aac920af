/** Gives the first node of a new cluster the data of a snapshot, and cuts that data's ties to the original. */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { pauseEvents, restoreDisabledEvents, rollBackPreparedXa } from '../../backup/pending-work.ts';
import type { Watched } from '../../backup/progress.ts';
import { type NewNode, placeData, takeOver } from '../../backup/restore/first-node.ts';
import { type DataCopy, removeScratchLogs } from '../../backup/scratch-server.ts';
import { INTERNAL_ACCOUNTS, internalPassword } from '../../base/accounts.ts';
import { PhxError } from '../../base/errors.ts';
import { batchHoles } from '../../mysql/gtid/batch-gtids.ts';
import { hashMatches } from '../../mysqld/accounts/password-hash.ts';
import type { Adopted } from '../../mysqld/host/files/adopted-file.ts';
import type { Query } from '../../mysqld/mysqld-admin.ts';
import { findEncrypted } from '../../mysqld/objects/encrypted-tables.ts';
import { sqlText } from '../../mysqld/sql-text.ts';
import { doubtsAbout } from './data-doubts.ts';
import type { FoundData } from './find-data.ts';
import { newestData } from './newest-data.ts';
import { contentsOf, openCopy } from './open-copy.ts';

export type Snapshot = Readonly<{ nodes: readonly FoundData[]; settings: DataCopy['settings'] }>;

export type SnapshotNode = Readonly<{
  adopted: Adopted;
  /** The data directory that was copied. */
  from: string;
  pausedEvents: readonly string[];
  rolledBackXa: readonly string[];
  /** Sentences about what may be wrong with the data. */
  warnings: readonly string[];
}>;

const AGENT_HASH_SQL = `SELECT CAST(authentication_string AS CHAR) AS hash FROM mysql.user
  WHERE User = ${sqlText(INTERNAL_ACCOUNTS.agent)} AND Host = 'localhost'`;

const UNKNOWN_EVENTS =
  'The data does not say which of its replicated events the original had disabled, so those are listed as paused too. Leave them out with --except when you resume the others.';

export function snapshotNode({ nodes, settings }: Snapshot, node: NewNode, watched: Watched): Promise<SnapshotNode> {
  const build = async (datadir: string): Promise<SnapshotNode> => {
    const copy = { install: node.install, datadir, settings };
    const data = await newestData(nodes, copy, watched);
    await using server = await openCopy(data, copy, watched);
    const query: Query = (sql) => server.query(sql);
    await requireOtherCluster(query, data, node.clusterSecret);
    const { executed, replicatedEvents } = await contentsOf(server);
    // This also removes the address and the password of a standby's source.
    await query('RESET REPLICA ALL');
    const holes = batchHoles(executed);
    if (!holes.isEmpty) await query(`SET GLOBAL gtid_purged = ${sqlText(`+${holes}`)}`);
    const rolledBackXa = await rollBackPreparedXa(query);
    await restoreDisabledEvents(query, []);
    const pausedEvents = await pauseEvents(query);
    const encrypted = await findEncrypted(query);
    const adopted = await takeOver(server, node, 'Its grant tables may be damaged, so use another snapshot.');
    await server.stop();
    await removeScratchLogs(datadir);
    // It describes the CLONE from which the original node got its data.
    await rm(join(datadir, '#clone'), { recursive: true, force: true });
    const warnings = [
      ...doubtsAbout(data.datadir),
      ...(replicatedEvents > 0 && pausedEvents.length > 0 ? [UNKNOWN_EVENTS] : []),
      ...(encrypted.length > 0 ? [`These tables need the original node's keyring: ${encrypted.join(', ')}.`] : []),
    ];
    return { adopted, from: data.datadir, pausedEvents, rolledBackXa, warnings };
  };
  return placeData(node.nodeDir, 'copy', build, watched.signal);
}

/** The agent's password follows from the secret, so it shows a configuration that was copied from the original. */
async function requireOtherCluster(query: Query, { datadir }: FoundData, clusterSecret: string): Promise<void> {
  const [agent] = await query(AGENT_HASH_SQL);
  if (agent === undefined) {
    throw new PhxError('MYSQL_UNSUITABLE', `Cannot use ${datadir}: it is not the data of a PhxSQL node.`, {
      hint: '`phxsql init --adopt` makes a cluster of any other MySQL server.',
    });
  }
  if (!hashMatches(String(agent['hash']), internalPassword(clusterSecret, 'agent'))) return;
  throw new PhxError(
    'CONFIG_INVALID',
    `Cannot use ${datadir}: the new node's configuration has the original's secret.`,
    {
      hint: 'Write a configuration with a secret and certificates of its own: run `phxsql init --hosts` with only this host and a new directory for --out.',
    },
  );
}
