/** Creates or opens the directory of a one-machine cluster, and checks it before any process starts. */

import { existsSync, mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { PhxError } from '../../base/errors.ts';
import type { MysqlInstall } from '../../base/mysql-install.ts';
import { writeAtomically } from '../../base/system/durable-file.ts';
import { systemClock } from '../../base/system/system-clock.ts';
import { readNodeConfig } from '../../config/config.ts';
import { ignoredInput } from '../../config/ignored-input.ts';
import { type Settings, withLine } from '../../config/input/lenient-toml.ts';
import { checkMysqldSettings, withoutOldUnsafe } from '../../config/install/config-check.ts';
import { fixedSettingFaults } from '../../config/mysqld/fixed-settings.ts';
import { readSettingsRecord } from '../../config/mysqld/last-good.ts';
import { requireNoFaults, type Verdict, validateWithMysqld } from '../../config/mysqld/validate.ts';
import { provideAuthority } from '../../config/pki/certificates.ts';
import { caDirOf } from '../../config/pki/paths.ts';
import { requireUnhindered } from '../../mysqld/host/files/confinement.ts';
import { nodePaths } from '../../mysqld/host/files/node-paths.ts';
import { lockAndMakeRoom } from '../../node/disk/leftovers.ts';
import type { DirLock } from '../../node/process/dir-lock.ts';
import { checkDisk, checkPorts, portsOf } from '../../node/process/host-checks.ts';
import { endAllOf } from '../../observe/pids/end-all.ts';
import { readLivePids } from '../../observe/pids/pids-file.ts';
import { markOf } from '../../observe/pids/processes.ts';
import { provideClusterCertificates } from './cluster-certificates.ts';
import {
  absoluteDir,
  type Cluster,
  checkFlags,
  configFileOf,
  ensureNodes,
  foundCluster,
  nodeDirOf,
  planCluster,
  readCluster,
  writeMysqlInstall,
} from './cluster-dir.ts';
import { managerOf } from './manager.ts';
import { readGivenSettings, type SharedSettings, withOtherSettings, writeSettings } from './shared-settings.ts';

export type StartFlags = Readonly<{ nodes?: number; portOffset?: number; settings?: string }>;

export const DEFAULT_NODES = 3;

/** A cluster that has been checked and is not running yet. The caller must release the lock. */
export type PreparedCluster = Readonly<{ dir: string; cluster: Cluster; founded: boolean; lock: DirLock }>;

/**
 * Refuses a foreign directory, one that is in use, flags that contradict it, ports in use, too little disk, an
 * unsuitable MySQL (`provision`) and bad settings. It does so before anything starts, and keeps nothing of a new
 * cluster that it refuses.
 */
export async function prepareCluster(
  where: string,
  flags: StartFlags,
  progress: (line: string) => void,
  provision: (progress: (line: string) => void, nodeDirs: readonly string[]) => Promise<MysqlInstall>,
): Promise<PreparedCluster> {
  const isNew = !existsSync(where);
  const found = readCluster(absoluteDir(where));
  if (found !== null) checkFlags(found, absoluteDir(where), flags);
  const settings = flags.settings === undefined ? null : readGivenSettings(flags.settings);
  const cluster = found ?? planCluster(flags.nodes ?? DEFAULT_NODES, flags.portOffset ?? 0);
  mkdirSync(where, { recursive: true, mode: 0o700 });
  const dir = absoluteDir(where);
  const nodeDirs = cluster.nodes.map(({ id }) => nodeDirOf(dir, id));
  const lock = await lockAndMakeRoom(dir, () => managerOf(dir)?.pid ?? null, nodeDirs);
  try {
    refuseOwnNodes(dir, cluster);
    // We hold the lock, so any process left here has lost its manager.
    await endAllOf(dir, 'cluster', systemClock);
    const used = cluster.nodes.filter(({ id }) => existsSync(join(dir, `node-${id}`, 'run'))).length;
    await checkDisk(dir, cluster.nodes.length - used, used);
    await checkPorts(portsOf(cluster.nodes), progress);
    const install = await provision(progress, nodeDirs);
    await requireUnhindered(install, { folder: dir });
    if (settings !== null) {
      requireNoFaults(await checkSettings(settings, install, nodeDirs), progress);
      if (found !== null) replaceSettings(dir, cluster, settings.settings);
    }
    const password = process.env.PHXSQL_ROOT_PASSWORD;
    if (found === null) {
      if (settings !== null) writeSettings(dir, settings.settings);
      await provideAuthority(caDirOf(dir), cluster.name, systemClock.wall());
      foundCluster(dir, cluster, install, password === '' ? undefined : password);
    } else writeMysqlInstall(dir, install);
    await provideClusterCertificates(dir, cluster, systemClock.wall());
    ensureNodes(dir, cluster);
    // The files may have been edited.
    const configs = cluster.nodes.map(({ id }) => readNodeConfig(configFileOf(dir, id)));
    const warnings = configs.flatMap((config) => [...config.warnings, ...ignoredInput(config)]);
    for (const warning of new Set(warnings)) progress(`warning: ${warning}`);
    if (settings === null) requireNoFaults(await checkMysqldSettings(configs, async () => install), progress);
    return { dir, cluster, founded: found === null, lock };
  } catch (error) {
    await lock.release();
    if (found === null && !existsSync(join(dir, 'cluster.json'))) removeBegun(dir, isNew);
    throw error;
  }
}

/** A node that was started on its own must not be killed as a leftover. */
function refuseOwnNodes(dir: string, cluster: Cluster): void {
  for (const { id } of cluster.nodes) {
    const pid = readLivePids(nodeDirOf(dir, id)).supervisor;
    if (pid === null || markOf(pid) !== null) continue;
    throw new PhxError(
      'DIR_IN_USE',
      `Cannot start the cluster in ${dir}: node ${id} is already running on its own, as process ${pid}`,
      {
        hint: '`phxsql cluster stop` stops that process too.',
      },
    );
  }
}

/** Checks what `--settings` gives before anything is written. */
async function checkSettings(
  given: SharedSettings,
  install: MysqlInstall,
  nodeDirs: readonly string[],
): Promise<Verdict> {
  const { path, text } = given;
  const { mysqld, ignored } = withoutOldUnsafe(given.mysqld, nodeDirs[0] as string);
  const { faults, warnings } = await validateWithMysqld(install, mysqld, given.server.components);
  const fixed = nodeDirs.flatMap((nodeDir) =>
    fixedSettingFaults(mysqld, nodePaths(nodeDir).datadir, readSettingsRecord(nodeDir).good?.settings ?? null),
  );
  return {
    faults: [...new Set([...faults, ...fixed])].map((fault) => `${path}: ${withLine(fault, text)}`),
    warnings: [...given.warnings, ...[...ignored, ...warnings].map((warning) => `${path}: ${warning}`)],
  };
}

/** Gives a stopped cluster other shared settings. No file is written unless all of them can be. */
function replaceSettings(dir: string, cluster: Cluster, settings: Settings): void {
  const files = cluster.nodes.map(({ id }) => configFileOf(dir, id)).filter((file) => existsSync(file));
  const texts = files.map((file) => [file, withOtherSettings(dir, file, settings)] as const);
  for (const [file, text] of texts) writeAtomically(file, text, 'durable');
  writeSettings(dir, settings);
}

/** Removes what a refused creation has left. */
function removeBegun(dir: string, isNew: boolean): void {
  if (isNew) rmSync(dir, { recursive: true, force: true });
  else rmSync(join(dir, 'lock'), { recursive: true, force: true });
}

export function checkNodeCount(count: number): number {
  if (count === 3 || count === 5) return count;
  throw new PhxError('CONFIG_INVALID', `--nodes ${count} is not 3 or 5`, {
    hint: 'An even number of nodes survives no more failures than the odd number below it.',
  });
}
