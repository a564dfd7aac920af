/** Takes a backup of a running cluster, on one of its nodes. */
import { chown, mkdir, rm, stat } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { PhxError, reasonOf } from '../../base/errors.ts';
import { FileLock } from '../../base/system/file-lock.ts';
import { systemClock } from '../../base/system/system-clock.ts';
import { rpcAddress } from '../../base/topology.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { NodeConfig } from '../../node/config/config.ts';
import { readMysqlInstall } from '../../node/node-dir.ts';
import { type Collected, StatusCollector } from '../../node/status/status-collector.ts';
import { createBinlogsvrClient } from '../../proto/binlogsvr-client.ts';
import type { View } from '../../proto/binlogsvr-types.ts';
import { archiveLog, logOf } from '../archive/archive-log.ts';
import { claimTarget } from '../archive/head.ts';
import { lastCommits, requireHistoryOfArchive, requireHistoryOfBackup } from '../archive/history.ts';
import { listBackups } from '../catalog.ts';
import { type Manifest, newBackupId } from '../manifest.ts';
import type { Watched } from '../progress.ts';
import type { BackupKey } from '../target/encryption.ts';
import type { Target } from '../target/target.ts';
import { Throttle } from '../target/throttle.ts';
import { uploadBackup } from '../upload.ts';
import { cloneData } from './clone.ts';
import { chooseBackupDonor, looksOf } from './donor.ts';
import { settleCopy } from './settle.ts';

const ASK_MS = 10_000;
const HOLES_MS_MAX = 600_000;

export type CreateOptions = Watched &
  Readonly<{
    /** A running node on this machine. */
    config: NodeConfig;
    target: Target;
    key: BackupKey | null;
    /** The directory for the temporary copy. The node's mysqld must be able to write there. Default: its data_dir. */
    scratchDir?: string | undefined;
    /** Limits both the copying and the writing to the target. Without it, or with 0, there is no limit. */
    maxMiBPerS?: number | undefined;
  }>;

/**
 * The steps are:
 *   1. The node's mysqld clones a replica's data into a scratch directory.
 *   2. A private mysqld opens the copy, and says which transactions it holds.
 *   3. The copy is packed into the target, with the manifest last, and removed.
 */
export async function createBackup(options: CreateOptions): Promise<Manifest> {
  const { config, target, key, maxMiBPerS = 0, signal, say } = options;
  const startedMs = systemClock.wall();
  const donor = chooseBackupDonor(looksOf(await askNodes(config)), config.node);
  const install = readMysqlInstall(config);
  await using client = createBinlogsvrClient(
    rpcAddress({ ...config.self, host: config.local }),
    config.security,
    config.node,
  );
  const look = async (): Promise<View> => (await client.status(ASK_MS)).view;
  await using _lock = await lockBackups(config);
  const dumpPort = { host: config.local, port: config.self.dump, security: config.security };
  const newest = (await listBackups(target, signal)).complete.at(-1);
  const isCurrent = await client.barrier(ASK_MS).then(Boolean, () => false);
  const before = await look();
  const log = logOf({ ...dumpPort, view: before }, signal);
  const head = await claimTarget({ target, key }, before);
  await requireHistoryOfArchive({ target, key }, head, log, signal);
  await requireHistoryOfBackup({ target, key }, head, newest?.history?.commits ?? {}, log, isCurrent);
  const datadir = join(await makeScratchFolder(config, options.scratchDir), 'data');
  try {
    say?.(`Copying the data of node ${donor.node}${donor.master ? ', the master, because no replica can serve' : ''}.`);
    const { settings, ...replaySettings } = await cloneData({ ...options, donor, datadir });
    const { disabledEvents = [], gtidSet: disabledEventsAt } = await look();
    say?.('Reading the log position from the copy.');
    const held = await settleCopy(
      { install, datadir, settings },
      {
        // Without a majority there is no barrier, and what this node has applied will do.
        committed: async () => GtidSet.parse((await client.barrier(ASK_MS).catch(look)).gtidSet),
        holes: async (executed) => GtidSet.parse(await client.prefixHoles(executed.toString(), HOLES_MS_MAX)),
      },
    );
    signal?.throwIfAborted();
    const view = await look();
    if (mayHavePreparedXa(held, view)) {
      say?.('Archiving the log, because the copy lacks XA transactions that were prepared and not yet committed.');
    }
    // An archive that ended before the backup could still be continued by another history.
    if (head.lastFile !== '' || mayHavePreparedXa(held, view))
      await archiveLog({ target, key }, { ...dumpPort, view }, { signal });
    const facts = {
      id: newBackupId(startedMs),
      cluster: config.cluster,
      node: donor.node,
      mysqlVersion: install.version,
      startedAt: new Date(startedMs).toISOString(),
      gtidSet: held.toString(),
      history: { version: 1 as const, commits: await lastCommits(logOf({ ...dumpPort, view }, signal), held) },
      skipped: before.skipped ?? '',
      disabledEvents,
      disabledEventsAt,
      settings,
      ...replaySettings,
    };
    const throttle = maxMiBPerS > 0 ? new Throttle(systemClock, maxMiBPerS) : undefined;
    return await uploadBackup({ ...options, datadir, facts, throttle });
  } finally {
    await rm(options.scratchDir === undefined ? datadir : dirname(datadir), { recursive: true, force: true });
  }
}

/** False only if the copy holds the log's newest XA step, and no transaction is prepared. */
function mayHavePreparedXa(held: GtidSet, { xa }: View): boolean {
  return xa != null && (xa.prepared.length > 0 || (xa.last !== '' && !held.contains(xa.last)));
}

async function askNodes({ cluster, nodes, security, node }: NodeConfig): Promise<Collected> {
  const collector = new StatusCollector({ cluster, nodes, security, nodeDirs: new Map(), self: node }, systemClock);
  try {
    return await collector.ask(ASK_MS);
  } finally {
    await collector.close();
  }
}

/** A folder is locked and not a file, so that root leaves nothing behind that the node's user cannot open. */
async function lockBackups(config: NodeConfig): Promise<FileLock> {
  const lock = await FileLock.tryAcquire(await makeScratchFolder(config, undefined));
  if (lock !== null) return lock;
  throw new PhxError('DIR_IN_USE', `Another backup is running on node ${config.node}.`, {
    hint: 'Wait until it is done.',
  });
}

/** The folder belongs to the node's user, because the node's mysqld writes the copy. */
async function makeScratchFolder({ dataDir, cluster, self }: NodeConfig, within: string | undefined): Promise<string> {
  const folder =
    within === undefined ? join(dataDir, 'backup-copy') : resolve(within, `phxsql-backup-${cluster}-${self.rpc}`);
  try {
    const first = (await mkdir(folder, { recursive: true, mode: 0o700 })) ?? folder;
    const { uid, gid } = await stat(dataDir);
    if (process.getuid?.() === 0) {
      for (let made = folder; made.length >= first.length; made = dirname(made)) await chown(made, uid, gid);
    }
    return folder;
  } catch (cause) {
    throw new PhxError('STORE_IO', `Cannot create the scratch directory ${folder}: ${reasonOf(cause)}`, { cause });
  }
}
