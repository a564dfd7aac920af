// Gives the agent access to the real mysqld of this node: its socket, processes and files.

import { createHash, randomUUID } from 'node:crypto';
import { readdir, readFile, rm, rmdir, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { agentLogin, INTERNAL_ACCOUNTS, internalPassword } from '../../base/accounts.ts';
import { MYSQLD_START_BYTES } from '../../base/disk-budget.ts';
import { PhxError, reasonOf } from '../../base/errors.ts';
import type { MysqlInstall } from '../../base/mysql-install.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { mysqldServerId } from '../../base/server-ids.ts';
import { diskSpace, requireFreeDisk } from '../../base/system/disk-space.ts';
import {
  exists,
  isMissing,
  makePrivateDirectory,
  readIfThere,
  removeDurably,
  writeDurably,
} from '../../base/system/durable-file.ts';
import { dyingWithUs, runCommand } from '../../base/system/run-command.ts';
import { decodeText, parsePassword } from '../../base/text/secret-text.ts';
import type { NodeAddress, Security } from '../../base/topology.ts';
import { isUuid } from '../../mysql/gtid/gtid.ts';
import { freeAdminAddress } from '../../mysqld/host/connections/admin-port.ts';
import { readBinlogFile, readBinlogIndex } from '../../mysqld/host/files/binlog-files.ts';
import { BinlogGuard } from '../../mysqld/host/files/binlog-guard.ts';
import { deleteMysqldFilesIfFull } from '../../mysqld/host/files/dispensable-files.ts';
import { HistoryFile } from '../../mysqld/host/files/history-file.ts';
import { writeMessagesFolder } from '../../mysqld/host/files/messages-folder.ts';
import { type NodePaths, nodePaths } from '../../mysqld/host/files/node-paths.ts';
import { prepareSocketPath } from '../../mysqld/host/files/socket-path.ts';
import { findMysqlds, kill, lockHolders, runsWith } from '../../mysqld/host/mysqld-process.ts';
import { initialiseDatadir } from '../../mysqld/host/offline/datadir.ts';
import {
  correctPageSizeComplaint,
  downgradeComplaint,
  mysqldComplaint,
} from '../../mysqld/host/offline/mysqld-complaint.ts';
import { mysqldCommand, mysqldEnv } from '../../mysqld/mysqld-command.ts';
import type { MysqldHost, MysqldProcess } from '../../mysqld/mysqld-host.ts';
import type {
  Disk,
  LastCommitNote,
  LocalBinlog,
  MysqldProcesses,
  MysqldServer,
  StandbyHost,
  StartOptions,
} from '../../mysqld/mysqld-server.ts';
import { NO_SERVER_SETTINGS, type ServerSettings } from '../../mysqld/objects/server-objects.ts';
import { renderMyCnf, type UserSettings } from '../../mysqld/settings/my-cnf.ts';
import { placeholderFor } from '../mysqld/binlog-numbers.ts';
import { ignoredSettings } from '../mysqld/persisted-settings.ts';
import { LocalBinlogDeletions } from './datadir/binlog-deletions.ts';
import { finishTruncation, readRemoved, truncate } from './datadir/binlog-truncator.ts';
import { DamageFile } from './datadir/damage-file.ts';
import { lastSavedCommit, requireKnownRedoFormat } from './datadir/redo-log.ts';
import { relayLogFiles } from './datadir/relay-log-files.ts';
import { claimServerUuid, readServerUuid, writeServerUuid } from './datadir/server-uuid.ts';
import { SkippedFile } from './datadir/skipped-file.ts';
import { seal, unseal } from './datadir/start-seal.ts';
import { unloggedNotes } from './datadir/unlogged-file.ts';
import { deleteDiscarded, discardBinlog, markUnsynced, syncNewestBinlog } from './datadir/unsynced-binlog.ts';
import { sectorsWritten, writeNewBlock } from './disk-writes.ts';
import { cachedUntilChanged } from './file-cache.ts';
import { writeAuthorities } from './mysqld-authorities.ts';
import { LocalStartup } from './mysqld-startup.ts';
import { readOpenedMark, removeOpenedMark, writeOpenedMark } from './opened-mark.ts';
import { SqlMysqldAdmin } from './sql-admin.ts';
import { localStandby } from './standby/local-standby.ts';

/** An empty data directory opens in a second or two, but a large buffer pool takes longer. */
const TRIAL_MS_MAX = 120_000;

export type LocalMysqldOptions = Readonly<{
  self: NodeAddress;
  /** The address mysqld listens on. */
  listen: string;
  /** This node's directory: mysql/, run/, log/ and cut/ in it are ours. */
  dataDir: string;
  /** Copies of a fresh datadir, shared by the nodes of one machine; null = none. */
  templateDir: string | null;
  mysqlInstall: MysqlInstall;
  host: MysqldHost;
  security: Security;
  /** Holds the password root@'%' gets on the first master of a cluster. */
  rootPasswordFile: string;
  userMysqldSettings: UserSettings;
  /** Returns those settings with the changes since the start of mysqld. */
  runningSettings?: () => UserSettings;
  serverSettings?: ServerSettings;
  clock: Clock;
  log: Logger;
}>;

/** The mysqld of this machine: its socket, processes and files. */
export class LocalMysqld implements MysqldServer {
  readonly admin: SqlMysqldAdmin;
  readonly processes: MysqldProcesses;
  readonly unlogged: MysqldServer['unlogged'];
  readonly checkedVersion: MysqldServer['checkedVersion'];
  readonly binlog: LocalBinlog;
  readonly relayLog: MysqldServer['relayLog'];
  readonly lastCommit: LastCommitNote;
  readonly skipped: SkippedFile;
  readonly history: HistoryFile;
  readonly damage: DamageFile;
  readonly startup: LocalStartup;
  readonly standby: StandbyHost;
  readonly #options: LocalMysqldOptions;
  readonly #paths: NodePaths;
  /** These return the digests of mysqld's certificate files. */
  readonly #certificates: readonly (() => Promise<string>)[];
  #lastStart: StartOptions = { logsReplicated: false };

  constructor(options: LocalMysqldOptions) {
    const { host, security, clock, log } = options;
    const paths = nodePaths(options.dataDir);
    this.#options = options;
    this.#paths = paths;
    const certificates = security.tls?.mysql ? [security.tls.mysqlCa, security.tls.mysql] : [];
    this.#certificates = certificates.map((file) => cachedUntilChanged(file, digestOf));
    this.admin = new SqlMysqldAdmin({ socket: paths.socket, ...agentLogin(security) }, clock, log);
    const { serverSettings: settings = NO_SERVER_SETTINGS, mysqlInstall } = options;
    const { version } = mysqlInstall;
    this.startup = new LocalStartup({
      ...options,
      runningSettings: options.runningSettings ?? (() => options.userMysqldSettings),
      admin: this.admin,
      settings,
      version,
      runDir: paths.runDir,
      seal: () => seal(paths),
    });
    this.processes = {
      current: () => host.current(),
      onExit: (listener) => host.onExit(listener),
      signal: (pid, signal) => host.signal(pid, signal),
      isOurs: (pid) => runsWith(pid, paths.myCnf),
      find: () => findMysqlds(paths.myCnf),
      kill,
      lockHolders: () => lockHolders(paths.ibdata),
    };
    this.standby = localStandby(paths, security);
    this.relayLog = relayLogFiles(paths);
    this.lastCommit = lastCommitNote(paths);
    this.skipped = new SkippedFile(paths.skipped);
    this.history = new HistoryFile(paths.history);
    this.damage = new DamageFile(paths, log);
    this.unlogged = unloggedNotes(paths);
    this.checkedVersion = checkedVersion(paths, options.mysqlInstall.version);
    const { truncationPlan, autoCnf, truncatedDir, truncatedGtids } = paths;
    const truncation = { paths: { plan: truncationPlan, autoCnf, truncatedDir, removed: truncatedGtids }, log };
    this.binlog = {
      truncatedDir: paths.truncatedDir,
      deletions: new LocalBinlogDeletions(paths),
      index: () => readBinlogIndex(paths.binlogIndex),
      read: readBinlogFile,
      freshUuid: () => randomUUID(),
      truncate: (plan) => truncate(plan, truncation),
      finishTruncation: () => finishTruncation(truncation),
      removed: () => readRemoved(truncatedGtids),
      forgetRemoved: () => removeDurably(truncatedGtids),
      isUnsynced: () => exists(paths.unsynced),
      markUnsynced: async () => {
        await requireKnownRedoFormat(paths.datadir);
        await markUnsynced(paths);
      },
      markSynced: () => removeDurably(paths.unsynced),
      syncNewest: () => syncNewestBinlog(paths),
      discard: async (serverUuid) => {
        await discardBinlog(paths, serverUuid);
        // A PID file without a binlog would look like a deletion to the next recovery.
        await rm(paths.pidFile, { force: true });
      },
    };
  }

  get socket(): string {
    return this.#paths.socket;
  }

  get errorLog(): string {
    return this.#paths.errorLog;
  }

  async complaint(): Promise<string> {
    const { datadir, errorLog } = this.#paths;
    const downgrade = downgradeComplaint(datadir, this.#options.mysqlInstall.version);
    return downgrade ?? correctPageSizeComplaint(await mysqldComplaint(errorLog), datadir);
  }

  async ensureDatadir(creating: () => void): Promise<void> {
    const { datadir, runDir, logDir } = this.#paths;
    await deleteMysqldFilesIfFull(this.#paths);
    await makePrivateDirectory(runDir);
    await makePrivateDirectory(logDir);
    await unseal(this.#paths, () => this.unlogged.write('somebody started another mysqld on its data directory'));
    if (await holdsSomething(datadir)) return;
    creating();
    await this.damage.forget();
    await this.#initialise(datadir);
  }

  #initialise(datadir: string): Promise<void> {
    const { security, mysqlInstall, templateDir, userMysqldSettings, log } = this.#options;
    const account = (name: 'agent' | 'sync'): { user: string; password: string } => ({
      user: INTERNAL_ACCOUNTS[name],
      password: internalPassword(security.clusterSecret, name),
    });
    return initialiseDatadir({
      install: mysqlInstall,
      datadir,
      templateDir,
      agentAccount: account('agent'),
      syncAccount: account('sync'),
      settings: userMysqldSettings,
      log,
    });
  }

  async disks(): Promise<readonly Disk[]> {
    const paths = [this.#paths.datadir, join(this.#options.dataDir, 'store')];
    return Promise.all(
      paths.map(async (path) => ({ path, ...(await diskSpace(path).catch(() => diskSpace(dirname(path)))) })),
    );
  }

  async configure(wanted: StartOptions = { logsReplicated: false }): Promise<void> {
    // A candidate that lost its logging in the repeated start would restart for it again, and so on for ever.
    const repeats = this.startup.repeatsStart && this.#lastStart.logsReplicated;
    this.#lastStart = repeats ? this.#lastStart : wanted;
    const { logsReplicated, serverUuid } = this.#lastStart;
    const { self, listen, security, mysqlInstall, userMysqldSettings, log } = this.#options;
    const paths = this.#paths;
    // mysqld does not wait for this. If the disk is too full for it until then, recovery tries again.
    deleteDiscarded(paths).catch((error: unknown) => {
      log.warn('cannot delete the discarded binlog files', { reason: reasonOf(error) });
    });
    await requireFreeDisk(paths.datadir, MYSQLD_START_BYTES, 'mysqld to start');
    const bindAddress = listen === 'localhost' ? '127.0.0.1' : listen;
    const admin = await freeAdminAddress({ host: self.host, port: self.mysql }, bindAddress).catch((error: unknown) => {
      log.warn('mysqld starts without its administrative port, so clients can keep clones and verify out', {
        reason: reasonOf(error),
      });
      return null;
    });
    const myCnf = renderMyCnf({
      version: mysqlInstall.version,
      datadir: paths.datadir,
      socket: await prepareSocketPath(paths.runDir),
      pidFile: paths.pidFile,
      errorLog: paths.errorLog,
      tmpDir: paths.tmpDir,
      port: self.mysql,
      bindAddress,
      admin,
      serverId: mysqldServerId(self.id),
      tls: security.tls?.mysql ? { ca: paths.authorities, certificate: security.tls.mysql } : null,
      reportHost: self.host,
      runAsRoot: process.getuid?.() === 0,
      logReplicaUpdates: logsReplicated,
      initFile: await this.startup.initFile(),
      settings: userMysqldSettings,
    });
    await this.writeAuthorities();
    await writeDurably(paths.myCnf, myCnf);
    if (serverUuid === undefined) await claimServerUuid(paths.autoCnf, self.id, randomUUID);
    else await writeServerUuid(paths.autoCnf, serverUuid, self.id);
  }

  async start(): Promise<MysqldProcess> {
    const { mysqlInstall, host } = this.#options;
    const { myCnf, datadir, outputLog, socket, tmpDir } = this.#paths;
    await rm(tmpDir, { recursive: true, force: true });
    await makePrivateDirectory(tmpDir);
    // mysqld refuses a socket whose lock file names a live process. A killed mysqld leaves that file behind, and after
    // a reboot any process may have its pid. The data directory's lock has already shown that no mysqld runs.
    await rm(`${socket}.lock`, { force: true });
    const placeholder = placeholderFor((await this.binlog.index()).lines.at(-1) ?? '');
    if (placeholder !== null) await writeFile(join(datadir, placeholder), '');
    // The cause of the last crash is saved now, in case the node stops before this mysqld answers.
    await this.damage.update();
    const guard = new BinlogGuard(this.#paths);
    await guard.reset();
    const { file, args } = mysqldCommand(mysqlInstall, myCnf, [guard.option, ...(await this.#messageOptions())]);
    return host.start({ file, args, cwd: datadir, logFile: outputLog });
  }

  async #messageOptions(): Promise<readonly string[]> {
    const { mysqlInstall, log } = this.#options;
    const folder = join(this.#paths.runDir, 'messages');
    if (mysqlInstall.messagesDir === undefined) return [];
    try {
      await writeMessagesFolder(mysqlInstall.messagesDir, folder);
      return [`--lc-messages-dir=${folder}`];
    } catch (error) {
      log.warn("MySQL's error messages will not name the cluster's remedies", { reason: reasonOf(error) });
      return [];
    }
  }

  unwanted(): Promise<boolean> {
    return exists(this.#paths.unwanted);
  }

  async tryEmpty(): Promise<void> {
    const { datadir, logDir, myCnf } = this.#paths;
    const trial = `${datadir}.trial`;
    const errorLog = join(logDir, 'mysqld.trial.log');
    await rm(trial, { recursive: true, force: true });
    try {
      await this.#initialise(trial);
      const initFile = join(trial, 'shutdown.sql');
      await writeFile(initFile, 'SHUTDOWN;\n');
      // These paths are relative to the trial directory, so that nobody takes this server for the node's.
      const own = [`--datadir=${trial}`, '--socket=trial.sock', '--pid-file=trial.pid', `--log-error=${errorLog}`];
      const { file, args } = mysqldCommand(this.#options.mysqlInstall, myCnf, [...own, `--init-file=${initFile}`]);
      const { code, signal } = await runCommand(dyingWithUs([file, ...args]), {
        env: mysqldEnv(process.env),
        cwd: trial,
        timeoutMs: TRIAL_MS_MAX,
      });
      if (code === 0) return;
      const how = signal === null ? `status ${code}` : `signal ${signal}`;
      const complaint = await mysqldComplaint(errorLog);
      const why = complaint === '' ? how : `${how}: ${complaint}`;
      throw new PhxError(
        'MYSQL_DOWN',
        `it does not start with an empty data directory either (${why}); see ${errorLog}`,
      );
    } finally {
      await rm(trial, { recursive: true, force: true });
    }
  }

  openedFor(pid: number): Promise<number> {
    return readOpenedMark(this.#paths.openedMark, pid);
  }

  markOpened(pid: number, epoch: number): Promise<void> {
    return writeOpenedMark(this.#paths.openedMark, pid, epoch);
  }

  forgetOpened(): Promise<void> {
    return removeOpenedMark(this.#paths.openedMark);
  }

  note(gtids: string): Promise<void> {
    return writeDurably(this.#paths.noted, `${gtids}\n`);
  }

  async noted(): Promise<string> {
    return (await readFile(this.#paths.noted, 'utf8').catch(() => '')).trim();
  }

  probeDisk(): Promise<void> {
    return writeNewBlock(this.#paths.diskProbe);
  }

  diskWrites(): Promise<number | null> {
    return sectorsWritten(this.#paths.datadir);
  }

  async certificateStamp(): Promise<string> {
    return (await Promise.all(this.#certificates.map((digest) => digest()))).join();
  }

  async writeAuthorities(): Promise<void> {
    const { tls } = this.#options.security;
    if (tls?.mysql) await writeAuthorities(this.#paths.authorities, tls.mysqlCa, tls.mysql);
  }

  async ignoredSettings(): Promise<string> {
    const text = await readFile(join(this.#paths.datadir, 'mysqld-auto.cnf'), 'utf8').catch(() => '');
    return ignoredSettings(text);
  }

  rootPassword(): Promise<string> {
    return readPassword(this.#options.rootPasswordFile);
  }
}

async function digestOf(file: string): Promise<string> {
  return createHash('sha256')
    .update(await readFile(file))
    .digest('hex');
}

async function readPassword(file: string): Promise<string> {
  const bytes = await readFile(file).catch((cause: unknown) => {
    throw new PhxError('CONFIG_INVALID', `Cannot read root's password from ${file}: ${reasonOf(cause)}`, { cause });
  });
  return parsePassword(decodeText(bytes), file);
}

/** An empty folder counts as missing and is removed. */
async function holdsSomething(path: string): Promise<boolean> {
  try {
    if ((await readdir(path)).length > 0) return true;
    await rmdir(path);
    return false;
  } catch (error) {
    if (isMissing(error)) return false;
    throw error;
  }
}

/** The file that names the version of MySQL which has last opened all objects of a node's data. */
function checkedVersion(paths: NodePaths, version: string): MysqldServer['checkedVersion'] {
  const text = `${version}\n`;
  return {
    isCurrent: async () => {
      const noted = await readIfThere(paths.checkedVersion);
      if (noted !== null) return noted === text;
      // From 8.4 on, MySQL lists the versions that have opened the data. Data that was never upgraded needs no check.
      const history = await readIfThere(join(paths.datadir, 'mysql_upgrade_history'));
      return history === null || /"initialize"\s*:\s*true[^{]*$/.test(history);
    },
    save: async () => {
      if ((await readIfThere(paths.checkedVersion)) !== text) await writeDurably(paths.checkedVersion, text);
    },
  };
}

/** The file operations behind agent/recovery/unlisted-commits.ts. */
function lastCommitNote({ datadir, autoCnf, lastCommit, lostGtids }: NodePaths): LastCommitNote {
  const read = async (path: string): Promise<string> => ((await readIfThere(path)) ?? '').trim();
  return {
    note: async (otherUuids = []) => {
      const uuid = await readServerUuid(autoCnf);
      // A repeated recovery may have a new server_uuid. It finds nothing, and the first note stays.
      const gtid = await lastSavedCommit(datadir, [uuid ?? '', ...otherUuids].filter(isUuid));
      if (gtid !== '') await writeDurably(lastCommit, `${gtid}\n`);
    },
    noted: () => read(lastCommit),
    forget: () => removeDurably(lastCommit),
    warn: (text) => writeDurably(lostGtids, `${text}, and then remove ${lostGtids}.\n`),
    warning: () => read(lostGtids),
  };
}
