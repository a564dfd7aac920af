/** `phxsql init --adopt`: makes an existing MySQL server the first node of a cluster. `--follow` does so with a copy. */

import { existsSync, mkdirSync, readdirSync, rmSync } from 'node:fs';
import { rmdir } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { INTERNAL_ACCOUNTS, internalPassword } from '../../../base/accounts.ts';
import { PhxError } from '../../../base/errors.ts';
import type { MysqlInstall } from '../../../base/mysql-install.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { shellWord } from '../../../base/text/wording.ts';
import { readNodeConfig } from '../../../config/config.ts';
import { ignoredInput } from '../../../config/ignored-input.ts';
import type { Settings } from '../../../config/input/lenient-toml.ts';
import { findMysqld } from '../../../config/install/mysql-provision.ts';
import { readMysqlInstall } from '../../../config/node-dir.ts';
import { provideAuthority } from '../../../config/pki/certificates.ts';
import { caDirOf } from '../../../config/pki/paths.ts';
import { keptCopyOf } from '../../../migrate/proof/kept-copy.ts';
import { type Adopted, adoptedFileOf } from '../../../mysqld/host/files/adopted-file.ts';
import { type AdoptOptions, adoptDatadir } from '../../../mysqld/host/offline/adopt-datadir.ts';
import { copyDirOf } from '../../../mysqld/host/offline/copy-source.ts';
import type { UserSettings } from '../../../mysqld/settings/my-cnf.ts';
import { FoundingRecord } from '../../../node/main/founding-record.ts';
import { DirLock } from '../../../node/process/dir-lock.ts';
import { checkPorts, portsOf } from '../../../node/process/host-checks.ts';
import { readLivePids } from '../../../observe/pids/pids-file.ts';
import { goOnToTheEnd, interruptibly } from '../../interruption.ts';
import { provideClusterCertificates } from '../../local/cluster-certificates.ts';
import {
  absoluteDir,
  BEGUN,
  configFileOf,
  ensureNodes,
  nodeDirOf,
  passwordFileOf,
  planCluster,
  readCluster,
  writeCluster,
  writeMysqlInstall,
  writeSecrets,
} from '../../local/cluster-dir.ts';
import { managerOf } from '../../local/manager.ts';
import { readGivenSettings, SETTINGS_FILE, writeSettings } from '../../local/shared-settings.ts';
import { report, say } from '../../output.ts';
import { usableSettings, withNeededSettings } from './init-settings.ts';

/** These flags say where the first node is, and how it is configured. */
export type NodeFlags = Readonly<{ dir: string; config?: string; portOffset?: number; settings?: string; json?: true }>;
export type InitOptions = NodeFlags & Readonly<{ datadir: string; binlogIndex?: string }>;

export type FirstNode = Omit<AdoptOptions, 'datadir' | 'binlogIndex'> & Readonly<{ clusterSecret: string }>;

/** Where the first node's data comes from. */
export type FirstData = Readonly<{
  /** It completes the words "Cannot …" in messages. */
  action: string;
  /** What a one-machine cluster must be configured with for this data. */
  settings?: Settings;
  /** Puts the data into the node's directory. */
  provide: (node: FirstNode) => Promise<Adopted>;
  summary: (adopted: Adopted) => string;
}>;

/** The server keeps its data directory, so no dump is needed. Ctrl-C must not leave that as a crash would. */
export function init(flags: InitOptions): Promise<void> {
  const binlogIndex = flags.binlogIndex === undefined ? null : resolve(flags.binlogIndex);
  const datadir = absoluteDir(flags.datadir);
  return interruptibly(Infinity, (signal) =>
    initFirstNode(flags, {
      action: `adopt ${flags.datadir}`,
      provide: (node) => {
        signal.throwIfAborted();
        return adoptDatadir({ ...node, datadir, binlogIndex, beforeFirstChange: goOnToTheEnd });
      },
      summary: ({ gtidSet, serverUuid, version }) =>
        `adopted MySQL ${version}, server ${serverUuid}; the cluster begins with ${gtidSet}`,
    }),
  );
}

export async function initFirstNode(flags: NodeFlags, data: FirstData): Promise<void> {
  if (flags.config === undefined) await adoptHere(flags, data);
  else await adoptRemote(flags, data, flags.config);
}

/** Adopts the server into the directory of a one-machine cluster. */
async function adoptHere(flags: NodeFlags, data: FirstData): Promise<void> {
  const isNew = !existsSync(flags.dir);
  const nodeDir = nodeDirOf(absoluteDir(flags.dir), 1);
  const [adoptedBefore, keptCopy] = [adoptedFileOf(nodeDir), keptCopyOf(nodeDir)];
  const isEmpty = existsSync(nodeDir) && readdirSync(nodeDir).length === 0;
  const wasInterrupted = isEmpty || [adoptedBefore, keptCopy, copyDirOf(nodeDir)].some(existsSync);
  const begun = wasInterrupted ? new Set([...BEGUN, 'node-1']) : BEGUN;
  if (readCluster(absoluteDir(flags.dir), begun) !== null) {
    throw new PhxError(
      'DIR_FOREIGN',
      `Cannot ${data.action}: there is a cluster in ${absoluteDir(flags.dir)} already.`,
      {
        hint: 'The server becomes node 1 of a new cluster, so name another directory with --dir.',
      },
    );
  }
  mkdirSync(flags.dir, { recursive: true, mode: 0o700 });
  const dir = absoluteDir(flags.dir);
  await using _lock = await DirLock.take(dir, () => managerOf(dir)?.pid ?? null);
  const cluster = planCluster(1, flags.portOffset ?? 0);
  try {
    await checkPorts(portsOf(cluster.nodes), say);
    const install = await findMysqld({ env: process.env, progress: say });
    const given = process.env.PHXSQL_ROOT_PASSWORD;
    const secret = writeSecrets(dir, given === undefined || given === '' ? undefined : given, 'keep');
    writeMysqlInstall(dir, install);
    const shared = withNeededSettings(await usableSettings(flags.settings, install), data.settings ?? {});
    const hasSettings = Object.keys(shared).length > 0;
    if (hasSettings) writeSettings(dir, shared);
    const settings = hasSettings ? readGivenSettings(join(dir, SETTINGS_FILE)) : null;
    const adopted = await data.provide(
      firstNode(nodeDirOf(dir, 1), install, secret, settings?.mysqld ?? {}, settings?.server.partialRevokes),
    );
    await provideAuthority(caDirOf(dir), cluster.name, systemClock.wall());
    await provideClusterCertificates(dir, cluster, systemClock.wall());
    ensureNodes(dir, cluster);
    readNodeConfig(configFileOf(dir, 1));
    writeCluster(dir, cluster);
    await tell(flags, data, adopted, [
      `If it has no account root@'%', the cluster creates one with the password in ${passwordFileOf(dir)}`,
      `Next, run \`phxsql cluster start --detach --dir ${shellWord(dir)}\`, and then \`phxsql member add --dir ${shellWord(dir)}\` twice.`,
    ]);
  } catch (error) {
    // A refused adoption leaves nothing behind. An interrupted one continues at the next attempt.
    if (isNew && ![adoptedBefore, keptCopy].some(existsSync)) rmSync(dir, { recursive: true, force: true });
    // An empty node directory would keep `cluster start` from using DIR.
    else await rmdir(nodeDirOf(dir, 1)).catch(() => {});
    throw error;
  }
}

/** Adopts the server into the data_dir of a node's configuration. */
async function adoptRemote(flags: NodeFlags, data: FirstData, file: string): Promise<void> {
  const config = readNodeConfig(file);
  for (const warning of ignoredInput(config)) say(`warning: ${warning}`);
  if (config.join !== null || config.nodes.length > 1) {
    throw new PhxError('CONFIG_INVALID', `Cannot ${data.action}: ${config.file} lists other nodes.`, {
      hint: 'List only this node in [[nodes]], and remove [join]. An adopted server starts the cluster alone, and the others join it.',
    });
  }
  mkdirSync(config.dataDir, { recursive: true, mode: 0o700 });
  await using _lock = await DirLock.take(config.dataDir, () => readLivePids(config.dataDir).supervisor);
  const install =
    config.mysqlInstallFile === null ? await findMysqld({ env: process.env, progress: say }) : readMysqlInstall(config);
  const adopted = await data.provide(
    firstNode(config.dataDir, install, config.security.clusterSecret, config.mysqld, config.server.partialRevokes),
  );
  new FoundingRecord(config).forget();
  await tell(flags, data, adopted, [
    `If it has no account root@'%', the cluster creates one with the password in ${config.rootPasswordFile}`,
    `Next, run \`phxsql node --config ${shellWord(config.file)}\`, and then \`phxsql member add --config FILE\` on each further host.`,
  ]);
}

export function firstNode(
  nodeDir: string,
  install: MysqlInstall,
  clusterSecret: string,
  settings: UserSettings,
  partialRevokes = false,
): FirstNode {
  const account = (name: 'agent' | 'sync'): FirstNode['agentAccount'] => ({
    user: INTERNAL_ACCOUNTS[name],
    password: internalPassword(clusterSecret, name),
  });
  const accounts = { agentAccount: account('agent'), syncAccount: account('sync') };
  return { install, nodeDir, clusterSecret, ...accounts, settings, partialRevokes, clock: systemClock, say };
}

async function tell({ json }: NodeFlags, data: FirstData, adopted: Adopted, lines: readonly string[]): Promise<void> {
  const { gtidSet, serverUuid, version } = adopted;
  await report(json, { version, serverUuid, gtidSet }, [data.summary(adopted), ...lines].join('\n'));
}
