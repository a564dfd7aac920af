/** Checks the place for a new cluster that begins with the data of another one, and creates its files there. */

import { existsSync, mkdirSync, readdirSync, rmdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { type Action, type NewNode, requireEmptyNode } from '../../../backup/restore/first-node.ts';
import { PhxError, reasonOf } from '../../../base/errors.ts';
import type { MysqlInstall } from '../../../base/mysql-install.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { readText } from '../../../base/system/text-file.ts';
import { parsePassword } from '../../../base/text/secret-text.ts';
import { shellWord } from '../../../base/text/wording.ts';
import { readNodeConfig } from '../../../config/config.ts';
import { ignoredInput } from '../../../config/ignored-input.ts';
import { findMysqld } from '../../../config/install/mysql-provision.ts';
import { FIXED_NAMES, type FixedSettings, fixedSettingsOf } from '../../../config/mysqld/fixed-settings.ts';
import { requireNoFaults, validateWithMysqld } from '../../../config/mysqld/validate.ts';
import { readMysqlInstall } from '../../../config/node-dir.ts';
import { provideAuthority } from '../../../config/pki/certificates.ts';
import { caDirOf } from '../../../config/pki/paths.ts';
import { requireChosenSettings, unusualSettings } from '../../../migrate/copy/source-settings.ts';
import { normaliseSettingName } from '../../../mysql/restrictions/mysql-settings.ts';
import type { UserSettings } from '../../../mysqld/settings/my-cnf.ts';
import { FoundingRecord } from '../../../node/main/founding-record.ts';
import { DirLock } from '../../../node/process/dir-lock.ts';
import { checkPorts, portsOf } from '../../../node/process/host-checks.ts';
import { readLivePids } from '../../../observe/pids/pids-file.ts';
import { provideClusterCertificates } from '../../local/cluster-certificates.ts';
import {
  absoluteDir,
  BEGUN,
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
import { say } from '../../output.ts';
import { withNeededSettings } from '../cluster/init-settings.ts';

export type DestinationFlags = Readonly<{ dir?: string; config?: string; portOffset?: number; settings?: string }>;

export type GivenData<T> = Readonly<{
  /** It begins a sentence in messages. */
  name: string;
  /** The settings that MySQL fixed when it created the data. For one that is missing, the new node's value is tried. */
  fixedSettings: UserSettings;
  /** Further settings that the data was written with. If the user has chosen other values, they get a warning. */
  inheritedSettings?: Readonly<Record<string, string>>;
  /** Throws if this mysqld cannot open the data. */
  requireMysql: (install: MysqlInstall) => unknown;
  /** Puts the data into the node's directory. `settings` are those that the node will run with. */
  provide: (node: NewNode, settings: FixedSettings) => Promise<T>;
}>;

/** A place that has been checked and is free. `next` says how to go on after `fill`. */
type Destination = Readonly<{
  fill: <T>(data: GivenData<T>) => Promise<T>;
  next: readonly string[];
}>;

export function destinationOf(flags: DestinationFlags, action: Action): Promise<Destination> {
  return flags.config === undefined ? inDirectory(flags, action) : asConfigured(flags.config, action);
}

/** A cluster on this machine. */
async function inDirectory(flags: DestinationFlags, action: Action): Promise<Destination> {
  const wanted = absoluteDir(flags.dir ?? '');
  const requireFree = async (): Promise<void> => {
    // node-1 may be what a killed run has left.
    if (readCluster(wanted, new Set([...BEGUN, 'node-1', 'lost+found'])) !== null) {
      throw new PhxError('DIR_FOREIGN', `Cannot ${action} into ${wanted}: there is a cluster in it.`, {
        hint: `A ${action} never overwrites data. Name a new directory with --dir.`,
      });
    }
    await requireEmptyNode(nodeDirOf(wanted, 1), action);
  };
  await requireFree();
  const given = flags.settings === undefined ? null : readGivenSettings(flags.settings);
  for (const warning of given?.warnings ?? []) say(`warning: ${warning}`);
  const cluster = planCluster(1, flags.portOffset ?? 0);
  await checkPorts(portsOf(cluster.nodes), say);
  const fill: Destination['fill'] = async (data) => {
    const install = await findMysqld({ env: process.env, progress: say });
    await data.requireMysql(install);
    const chosen = Object.keys(given?.mysqld ?? {}).map(normaliseSettingName);
    const inherited = unusualSettings(data.inheritedSettings ?? {}).filter(([name]) => !chosen.includes(name));
    const needed = { ...Object.fromEntries(inherited), ...settingsNeeded(data.fixedSettings, given?.mysqld ?? {}) };
    requireChosenSettings(data.name, data.inheritedSettings ?? {}, { ...given?.mysqld, ...needed }, say);
    if (given !== null) requireNoFaults(await validateWithMysqld(install, given.mysqld, given.server.components), say);
    return removingAfterFailure(wanted, async () => {
      const dir = absoluteDir(wanted);
      await using _lock = await DirLock.take(dir, () => managerOf(dir)?.pid ?? null);
      await requireFree();
      const clusterSecret = writeSecrets(dir, process.env.PHXSQL_ROOT_PASSWORD);
      const rootPassword = parsePassword(readText(passwordFileOf(dir)), passwordFileOf(dir));
      writeMysqlInstall(dir, install);
      if (given === null && Object.keys(needed).length === 0) rmSync(join(dir, SETTINGS_FILE), { force: true });
      else writeSettings(dir, withNeededSettings(given?.settings ?? {}, { mysqld: needed }));
      const nodeDir = nodeDirOf(dir, 1);
      mkdirSync(nodeDir, { recursive: true, mode: 0o700 });
      const settings = fixedSettingsOf({ ...given?.mysqld, ...data.fixedSettings });
      const provided = await data.provide({ nodeDir, install, clusterSecret, rootPassword }, settings);
      await provideAuthority(caDirOf(dir), cluster.name, systemClock.wall());
      await provideClusterCertificates(dir, cluster, systemClock.wall());
      ensureNodes(dir, cluster);
      writeCluster(dir, cluster);
      return provided;
    });
  };
  const where = `--dir ${shellWord(wanted)}`;
  const next = [
    `Root's password is now the one in ${passwordFileOf(wanted)}.`,
    `Next, run \`phxsql cluster start --detach ${where}\`, and then \`phxsql member add ${where}\` twice.`,
  ];
  return { fill, next };
}

/** The first node of a cluster on several hosts. */
async function asConfigured(file: string, action: Action): Promise<Destination> {
  const config = readNodeConfig(file);
  for (const warning of ignoredInput(config)) say(`warning: ${warning}`);
  const { dataDir: nodeDir, rootPasswordFile } = config;
  await requireEmptyNode(nodeDir, action);
  if (config.join !== null || config.nodes.length > 1) {
    throw new PhxError('CONFIG_INVALID', `Cannot ${action}: ${config.file} lists other nodes.`, {
      hint: 'The first node starts the cluster alone, and the others join it. Write its files with `phxsql init --hosts` and only its host, and add the other hosts in a second run.',
    });
  }
  const rootPassword = parsePassword(readText(rootPasswordFile), rootPasswordFile);
  const fill: Destination['fill'] = async (data) => {
    const needed = Object.entries(settingsNeeded(data.fixedSettings, config.mysqld));
    if (needed.length > 0) {
      throw new PhxError('CONFIG_INVALID', `${data.name} needs other [mysqld] settings than ${config.file} has.`, {
        hint: `Set ${needed.map(([name, value]) => `${name} = "${value}"`).join(' and ')} for every node.`,
      });
    }
    requireChosenSettings(data.name, data.inheritedSettings ?? {}, config.mysqld, say);
    const install =
      config.mysqlInstallFile === null
        ? await findMysqld({ env: process.env, progress: say })
        : readMysqlInstall(config);
    await data.requireMysql(install);
    return removingAfterFailure(nodeDir, async () => {
      await using _lock = await DirLock.take(nodeDir, () => readLivePids(nodeDir).supervisor);
      const { clusterSecret } = config.security;
      const node = { nodeDir, install, clusterSecret, rootPassword };
      const provided = await data.provide(node, fixedSettingsOf(config.mysqld));
      new FoundingRecord(config).forget();
      return provided;
    });
  };
  const next = [
    `Root's password is now the one in ${rootPasswordFile}.`,
    `Next, run \`phxsql node --config ${shellWord(config.file)}\`, and then \`phxsql member add --config FILE\` on each further host.`,
  ];
  const underCompose = ['Next, run `docker compose up --wait` for this project.'];
  return { fill, next: process.env['PHXSQL_COMPOSE'] === 'setup' ? underCompose : next };
}

/** What a run adds to the directory of a cluster or a node. It may take hours, in which others put files there too. */
const OWN_NAMES: ReadonlySet<string> = new Set([...BEGUN, 'cluster.json', 'node-1', 'mysql', 'adopted.json', 'tmp']);

/** Creates `dir` if necessary. If `work` fails, what it has added there is removed, unless the directory is another's. */
export async function removingAfterFailure<T>(dir: string, work: () => Promise<T>): Promise<T> {
  const before = existsSync(dir) ? readdirSync(dir) : null;
  try {
    mkdirSync(dir, { recursive: true, mode: 0o700 });
  } catch (cause) {
    throw new PhxError('STORE_IO', `Cannot create ${dir}: ${reasonOf(cause)}`, { cause });
  }
  try {
    return await work();
  } catch (error) {
    if (error instanceof PhxError && ['DIR_IN_USE', 'DIR_FOREIGN'].includes(error.code)) throw error;
    const added = readdirSync(dir).filter(
      (name) => !before?.includes(name) && OWN_NAMES.has(name.replace(/\.tmp$/, '')),
    );
    for (const name of added) rmSync(join(dir, name), { recursive: true, force: true });
    if (before === null && readdirSync(dir).length === 0) rmdirSync(dir);
    throw error;
  }
}

/** Returns those of the data's fixed settings that differ from what `settings` gives a node. */
function settingsNeeded(fixed: UserSettings, settings: UserSettings): Readonly<Record<string, string>> {
  const [needed, given] = [fixedSettingsOf({ ...settings, ...fixed }), fixedSettingsOf(settings)];
  return Object.fromEntries(
    FIXED_NAMES.flatMap((name) => (needed[name] === given[name] ? [] : [[name, needed[name]]])),
  );
}
