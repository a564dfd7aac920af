/** Runs `phxsql restore`: checks the destination, and gives it the first node of a new cluster. */

import { existsSync, mkdirSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { Replayed } from '../../../backup/archive/replay.ts';
import { parseSkipped, parseStopPoint, type StopFlags } from '../../../backup/archive/stop-point.ts';
import type { Manifest } from '../../../backup/manifest.ts';
import type { Watched } from '../../../backup/progress.ts';
import { requireMysqlFor } from '../../../backup/restore/needed-mysql.ts';
import { planRestore, type RestorePlan } from '../../../backup/restore/plan.ts';
import { requireEmptyNode, restoreNode } from '../../../backup/restore/restore.ts';
import { PhxError, reasonOf } from '../../../base/errors.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { parsePassword } from '../../../base/text/secret-text.ts';
import { countOf, shellWord } from '../../../base/text/wording.ts';
import { RESUME_COMMAND } from '../../../mysqld/objects/paused-events.ts';
import type { UserSettings } from '../../../mysqld/settings/my-cnf.ts';
import { readNodeConfig } from '../../../node/config/config.ts';
import { ignoredInput } from '../../../node/config/ignored-input.ts';
import { FIXED_NAMES, fixedSettingsOf } from '../../../node/config/mysqld/fixed-settings.ts';
import { requireNoFaults, validateWithMysqld } from '../../../node/config/mysqld/validate.ts';
import { readText } from '../../../node/config/secret-file.ts';
import { findMysqld } from '../../../node/install/mysql-provision.ts';
import { readMysqlInstall } from '../../../node/node-dir.ts';
import { readLivePids } from '../../../node/pids/pids-file.ts';
import { provideAuthority } from '../../../node/pki/certificates.ts';
import { caDirOf } from '../../../node/pki/paths.ts';
import { DirLock } from '../../../node/process/dir-lock.ts';
import { checkPorts, portsOf } from '../../../node/process/host-checks.ts';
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
import { report, say } from '../../output.ts';
import { whereFlag } from '../../status-source.ts';
import { withNeededSettings } from '../cluster/init-settings.ts';
import { openChosenTarget, type TargetFlags } from './chosen-target.ts';
import { watching } from './watched.ts';

export type RestoreFlags = TargetFlags &
  StopFlags &
  Readonly<{ skipGtid?: readonly string[]; backup?: string; portOffset?: number; settings?: string; json?: true }>;

/** A place that has been checked and is free. `next` says how to go on after `fill`. */
type Destination = Readonly<{
  fill: (plan: RestorePlan, watched: Watched) => Promise<Replayed>;
  next: readonly string[];
}>;

export async function restore(flags: RestoreFlags): Promise<void> {
  const { stop, note } = parseStopPoint(flags);
  const skip = parseSkipped(flags.skipGtid);
  using chosen = await openChosenTarget(flags, 'from');
  const destination = flags.config === undefined ? await inDirectory(flags) : await asConfigured(flags.config);
  say(note);
  const { backup, replayed } = await watching('The restore was interrupted, and left no data.', async (watched) => {
    const plan = await planRestore({ ...chosen, stop, skip, backupId: flags.backup }, watched);
    return { backup: plan.backup.manifest.id, replayed: await destination.fill(plan, watched) };
  });
  const { gtidSet, transactions, lastCommitMs, preparedXa, pausedEvents } = replayed;
  for (const xid of preparedXa) say(`warning: XA transaction ${xid} was still prepared, and has been rolled back.`);
  if (!skip.isEmpty) say(`warning: the changes of ${skip} have been left out.`);
  const lastCommitAt = lastCommitMs === null ? null : new Date(lastCommitMs).toISOString();
  const done = `Restored backup ${backup} and ${countOf(transactions, 'archived transaction')}, up to ${gtidSet}.`;
  const result = { backup, transactions, gtidSet, lastCommitAt, rolledBackXa: preparedXa, pausedEvents };
  const paused = [
    `These scheduled events are paused, so that they cannot repeat the accident: ${pausedEvents.join(', ')}.`,
    `When the cluster runs, \`${RESUME_COMMAND}${whereFlag({ dir: '', ...flags })}\` enables them.`,
  ];
  await report(
    flags.json,
    result,
    [done, ...(pausedEvents.length === 0 ? [] : paused), ...destination.next].join('\n'),
  );
}

/** A cluster on this machine. */
async function inDirectory(flags: RestoreFlags): Promise<Destination> {
  const wanted = absoluteDir(flags.dir ?? '');
  const requireFree = async (): Promise<void> => {
    // node-1 may be what a killed restore has left.
    if (readCluster(wanted, new Set([...BEGUN, 'node-1', 'lost+found'])) !== null) {
      throw new PhxError('DIR_FOREIGN', `Cannot restore into ${wanted}: there is a cluster in it.`, {
        hint: 'A restore never overwrites data. Name a new directory with --dir.',
      });
    }
    await requireEmptyNode(nodeDirOf(wanted, 1));
  };
  await requireFree();
  const given = flags.settings === undefined ? null : readGivenSettings(flags.settings);
  for (const warning of given?.warnings ?? []) say(`warning: ${warning}`);
  const cluster = planCluster(1, flags.portOffset ?? 0);
  await checkPorts(portsOf(cluster.nodes), say);
  const fill: Destination['fill'] = async (plan, watched) => {
    const { manifest } = plan.backup;
    const install = await findMysqld({ env: process.env, progress: say });
    requireMysqlFor(plan.replay, install);
    const needed = settingsNeeded(manifest, given?.mysqld ?? {});
    if (given !== null) requireNoFaults(await validateWithMysqld(install, given.mysqld), say);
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
      const replayed = await restoreNode(plan, { nodeDir, install, clusterSecret, rootPassword }, watched);
      await provideAuthority(caDirOf(dir), cluster.name, systemClock.wall());
      await provideClusterCertificates(dir, cluster, systemClock.wall());
      ensureNodes(dir, cluster);
      writeCluster(dir, cluster);
      return replayed;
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
async function asConfigured(file: string): Promise<Destination> {
  const config = readNodeConfig(file);
  for (const warning of ignoredInput(config)) say(`warning: ${warning}`);
  const { dataDir: nodeDir, rootPasswordFile } = config;
  await requireEmptyNode(nodeDir);
  if (config.join !== null || config.nodes.length > 1) {
    throw new PhxError('CONFIG_INVALID', `Cannot restore: ${config.file} lists other nodes.`, {
      hint: 'The restored node starts the cluster alone, and the others join it. Write its files with `phxsql init --hosts` and only its host, and add the other hosts in a second run.',
    });
  }
  const rootPassword = parsePassword(readText(rootPasswordFile), rootPasswordFile);
  const fill: Destination['fill'] = async (plan, watched) => {
    const { manifest } = plan.backup;
    const needed = Object.entries(settingsNeeded(manifest, config.mysqld));
    if (needed.length > 0) {
      throw new PhxError(
        'CONFIG_INVALID',
        `Backup ${manifest.id} needs other [mysqld] settings than ${config.file} has.`,
        {
          hint: `Set ${needed.map(([name, value]) => `${name} = "${value}"`).join(' and ')} for every node.`,
        },
      );
    }
    const install =
      config.mysqlInstallFile === null
        ? await findMysqld({ env: process.env, progress: say })
        : readMysqlInstall(config);
    requireMysqlFor(plan.replay, install);
    return removingAfterFailure(nodeDir, async () => {
      await using _lock = await DirLock.take(nodeDir, () => readLivePids(nodeDir).supervisor);
      const { clusterSecret } = config.security;
      return await restoreNode(plan, { nodeDir, install, clusterSecret, rootPassword }, watched);
    });
  };
  const next = [
    `Root's password is now the one in ${rootPasswordFile}.`,
    `Next, run \`phxsql node --config ${shellWord(config.file)}\`, and then \`phxsql member add --config FILE\` on each further host.`,
  ];
  const underCompose = ['Next, run `docker compose up --wait` for this project.'];
  return { fill, next: process.env['PHXSQL_COMPOSE'] === 'setup' ? underCompose : next };
}

/** Creates `dir` if necessary. If `work` fails, what it has added there is removed, unless the directory is another's. */
async function removingAfterFailure<T>(dir: string, work: () => Promise<T>): Promise<T> {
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
    const added = before === null ? ['.'] : readdirSync(dir).filter((name) => !before.includes(name));
    for (const name of added) rmSync(join(dir, name), { recursive: true, force: true });
    throw error;
  }
}

/** Returns those of the backup's fixed settings that differ from what `settings` gives a node. */
function settingsNeeded(manifest: Manifest, settings: UserSettings): Readonly<Record<string, string>> {
  const [needed, given] = [fixedSettingsOf(manifest.settings), fixedSettingsOf(settings)];
  return Object.fromEntries(
    FIXED_NAMES.flatMap((name) => (needed[name] === given[name] ? [] : [[name, needed[name]]])),
  );
}
