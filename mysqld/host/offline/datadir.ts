/** Creates a node's empty MySQL data directory, from a template where one exists. */
import { createHash } from 'node:crypto';
import { constants } from 'node:fs';
import { copyFile, mkdir, mkdtemp, open, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { PhxError } from '../../../base/errors.ts';
import { atLeast, type MysqlInstall, parseMysqlVersion } from '../../../base/mysql-install.ts';
import type { Logger } from '../../../base/ports.ts';
import { requireFreeDisk } from '../../../base/system/disk-space.ts';
import { exists, syncDirectory } from '../../../base/system/durable-file.ts';
import { FileLock } from '../../../base/system/file-lock.ts';
import { dyingWithUs, runCommand } from '../../../base/system/run-command.ts';
import { normaliseSettingName } from '../../../mysql/restrictions/mysql-settings.ts';
import { hashUnder } from '../../accounts/service-accounts.ts';
import { mysqldEnv } from '../../mysqld-command.ts';
import { checkUserSettings, type UserSettings } from '../../settings/my-cnf.ts';
import { sqlText } from '../../sql-text.ts';
import { requireUnhindered } from '../files/confinement.ts';
import { complaintsIn, KILLED_HINT } from './mysqld-complaint.ts';

/** A fresh data directory is about 100 MB, the redo log and the first binlog files come on top. */
export const DATADIR_BYTES_MIN = 512 * 1024 * 1024;
/** It takes 3 s on two idle cores. */
const INITIALISE_MS_MAX = 180_000;
/** This is part of a template's name. Raise it when the content of a new data directory changes. */
const TEMPLATE_FORMAT = 1;
/** auto.cnf holds the server's UUID, so each copy has to make its own. */
const NOT_COPIED: ReadonlySet<string> = new Set(['auto.cnf', 'mysqld-auto.cnf']);
/** The [mysqld] settings that cannot change once the data directory exists. */
const DECIDED_AT_INITIALISE = [
  'lower_case_table_names',
  'innodb_page_size',
  'innodb_data_file_path',
  'default_table_encryption',
];

export type DatadirAccount = Readonly<{ user: string; password: string }>;

export type InitialiseOptions = Readonly<{
  install: MysqlInstall;
  /** It must not exist yet. It appears complete or not at all. */
  datadir: string;
  /**
   * The directory in which a copy is kept for further nodes, or null. It holds password hashes, so its mode is 0700.
   */
  templateDir: string | null;
  /** This account has all privileges, through the local socket only. */
  agentAccount: DatadirAccount;
  /** This account reads the binlog, through the local socket only. offline_mode and max_connections do not stop it. */
  syncAccount: DatadirAccount;
  settings?: UserSettings;
  log: Logger;
  signal?: AbortSignal;
}>;

/**
 * Creates a data directory that has no binlog, an empty gtid_executed, and no usable account but our two. It is copied
 * from the template or made by mysqld --initialize, synced, and then renamed into place.
 * @throws PhxError DISK_TOO_SMALL, CONFIG_INVALID, CANCELLED, or MYSQL_UNSUITABLE with the end of mysqld's log
 */
export async function initialiseDatadir(options: InitialiseOptions): Promise<void> {
  const { datadir, templateDir, log } = options;
  if (await exists(datadir)) throw new PhxError('DIR_FOREIGN', `create data directory ${datadir}: it exists`);
  await mkdir(dirname(datadir), { recursive: true, mode: 0o700 });
  await cleanLeftovers(datadir, log);
  await requireFreeDisk(datadir, DATADIR_BYTES_MIN, 'a MySQL data directory');
  const fresh = `${datadir}.init-${process.pid}`;
  try {
    if (templateDir === null) await createFresh(options, fresh);
    else await copyTree(await ensureTemplate(options, templateDir), fresh);
    await syncTree(fresh);
    await rename(fresh, datadir);
    await syncDirectory(dirname(datadir));
  } catch (error) {
    await rm(fresh, { recursive: true, force: true });
    throw error;
  }
}

/** Returns the template's directory, and creates it if needed. Nodes that start together wait for the first one. */
async function ensureTemplate(options: InitialiseOptions, templateDir: string): Promise<string> {
  const template = join(templateDir, templateName(options));
  if (await exists(template)) return template;
  await mkdir(templateDir, { recursive: true, mode: 0o700 });
  const lock = await FileLock.tryAcquire(`${template}.lock`, INITIALISE_MS_MAX);
  if (lock === null) throw new PhxError('TIMEOUT', `wait for ${template}: another process is still making it`);
  await using _held = lock;
  if (await exists(template)) return template;
  await requireFreeDisk(templateDir, DATADIR_BYTES_MIN, 'a template of MySQL data directories');
  const fresh = `${template}.new`;
  // We hold the lock, so these are leftovers that no process uses.
  for (const name of await readdir(templateDir)) {
    if (!name.startsWith(basename(fresh)) && !name.startsWith(`.${basename(fresh)}-`)) continue;
    await rm(join(templateDir, name), { recursive: true, force: true });
  }
  try {
    await createFresh(options, fresh);
    await syncTree(fresh);
    await rename(fresh, template);
    await syncDirectory(templateDir);
  } catch (error) {
    await rm(fresh, { recursive: true, force: true });
    throw error;
  }
  return template;
}

function templateName(options: InitialiseOptions): string {
  const digest = createHash('sha256');
  const { install, agentAccount, syncAccount } = options;
  digest.update(
    JSON.stringify([
      TEMPLATE_FORMAT,
      install.version,
      process.arch,
      agentAccount,
      syncAccount,
      initialiseArgs(options.settings),
    ]),
  );
  return `mysql-${install.version}-${digest.digest('hex').slice(0, 16)}`;
}

async function createFresh(options: InitialiseOptions, target: string): Promise<void> {
  const { install, log, signal } = options;
  const startedAt = performance.now();
  await requireUnhindered(install, { folder: dirname(target) });
  await mkdir(target, { mode: 0o700 });
  // It lies outside the data directory, which must be empty. It holds passwords while mysqld runs.
  const work = await mkdtemp(join(dirname(target), `.${basename(target)}-`));
  try {
    const proof = join(work, 'accounts');
    const initFile = join(work, 'init.sql');
    await writeFile(initFile, [...accountStatements(options), proofStatement(proof)].join('\n'), { mode: 0o600 });
    const version = parseMysqlVersion(install.version);
    const redo =
      version !== null && atLeast(version, [8, 0, 30]) ? 'innodb-redo-log-capacity=32M' : 'innodb-log-file-size=16M';
    const common = [
      '--no-defaults',
      ...install.baseArgs,
      ...(process.getuid?.() === 0 ? ['--user=root'] : []),
      `--datadir=${target}`,
      `--${redo}`,
      '--log-error-verbosity=2',
      ...initialiseArgs(options.settings),
    ];
    await run(
      install,
      [...common, '--initialize-insecure', `--init-file=${initFile}`, '--secure-file-priv=NULL'],
      signal,
    );
    if (!(await provenBy(proof, options))) {
      // Some versions skip account statements during --initialize. They get a second start, without network and binlog.
      log.info('creating accounts in a second start', { version: install.version });
      await writeFile(initFile, [...accountStatements(options), proofStatement(proof), 'SHUTDOWN;'].join('\n'));
      const deaf = ['--skip-networking', '--loose-mysqlx=OFF', '--skip-log-bin', `--socket=${join(work, 's')}`];
      const files = [`--pid-file=${join(work, 'pid')}`, `--secure-file-priv=${work}`];
      await run(install, [...common, ...deaf, ...files, `--init-file=${initFile}`], signal);
      if (!(await provenBy(proof, options))) {
        throw new PhxError('MYSQL_UNSUITABLE', `create accounts: mysqld ${install.version} did not run the init file`);
      }
    }
    await rm(join(target, 'auto.cnf'), { force: true });
    log.info('created data directory', {
      datadir: target,
      version: install.version,
      tookMs: Math.round(performance.now() - startedAt),
    });
  } finally {
    await rm(work, { recursive: true, force: true });
  }
}

/** The second start runs them again, so they must not fail on what exists already. */
function accountStatements(options: InitialiseOptions): readonly string[] {
  // mysqld reads an init file one statement per line.
  return [...internalAccountStatements(options), `DROP USER IF EXISTS 'root'@'localhost'`].map((each) => `${each};`);
}

/** The password is given as a hash, because the password policy of an adopted server may refuse it. */
export const identifiedAs = ({ user, password }: DatadirAccount): string =>
  `IDENTIFIED WITH caching_sha2_password AS ${sqlText(hashUnder(password, user, password))}`;

/** Creates the accounts of the agent and of sync, unless they exist. */
export function internalAccountStatements({
  agentAccount,
  syncAccount,
}: Pick<InitialiseOptions, 'agentAccount' | 'syncAccount'>): readonly string[] {
  const account = ({ user }: DatadirAccount): string => `${sqlText(user)}@'localhost'`;
  const create = (who: DatadirAccount): string =>
    `CREATE USER IF NOT EXISTS ${account(who)} ${identifiedAs(who)} PASSWORD EXPIRE NEVER`;
  return [
    create(agentAccount),
    `GRANT ALL PRIVILEGES ON *.* TO ${account(agentAccount)} WITH GRANT OPTION`,
    create(syncAccount),
    // SYSTEM_USER allows nothing here. It keeps administrators who lack it from altering or dropping the account.
    `GRANT REPLICATION SLAVE, CONNECTION_ADMIN, SYSTEM_USER ON *.* TO ${account(syncAccount)}`,
  ];
}

/** The server writes its unlocked accounts to `file`, which proves that it has run the statements before this one. */
function proofStatement(file: string): string {
  return `SELECT user FROM mysql.user WHERE account_locked = 'N' ORDER BY user INTO OUTFILE ${sqlText(file)};`;
}

async function provenBy(file: string, { agentAccount, syncAccount }: InitialiseOptions): Promise<boolean> {
  const found = await readFile(file, 'utf8').catch(() => '');
  const wanted = [agentAccount.user, syncAccount.user].sort();
  return found.trim() === wanted.join('\n');
}

/** The [mysqld] settings that are needed to open the data directory at all, as command-line arguments. */
export function initialiseArgs(settings: UserSettings = {}): readonly string[] {
  checkUserSettings(settings);
  return Object.entries(settings)
    .map(([name, value]) => [normaliseSettingName(name), value] as const)
    .filter(([name]) => DECIDED_AT_INITIALISE.includes(name))
    .map(([name, value]) => `--${name}=${String(value)}`)
    .sort();
}

async function run(install: MysqlInstall, args: readonly string[], signal: AbortSignal | undefined): Promise<void> {
  const argv = dyingWithUs([...install.command, ...args]);
  const result = await runCommand(argv, {
    env: mysqldEnv(process.env),
    timeoutMs: INITIALISE_MS_MAX,
    ...(signal === undefined ? {} : { signal }),
  });
  if (result.code === 0) return;
  const ended = result.signal === null ? `status ${result.code}` : `signal ${result.signal}`;
  const said = complaintsIn(result.stderr);
  throw new PhxError('MYSQL_UNSUITABLE', `create data directory: mysqld ended with ${ended}: ${said}`, {
    hint:
      result.signal === 'SIGKILL'
        ? KILLED_HINT
        : /permission|Errcode: 13/i.test(result.stderr)
          ? 'A security profile (AppArmor, SELinux) may confine an installed MySQL to its own directories. Set PHXSQL_MYSQLD to use another mysqld.'
          : 'Check that the disk is writable, and that the [mysqld] section is valid for this MySQL version.',
  });
}

/** Removes the `<datadir>.init-<pid>` directories of dead processes, and the directories of their init files. */
async function cleanLeftovers(datadir: string, log: Logger): Promise<void> {
  const parent = dirname(datadir);
  const prefix = `${basename(datadir)}.init-`;
  for (const name of await readdir(parent)) {
    const bare = name.startsWith('.') ? name.slice(1) : name;
    if (!bare.startsWith(prefix)) continue;
    const pid = Number.parseInt(bare.slice(prefix.length), 10);
    if (pid !== process.pid && isAlive(pid)) continue;
    log.warn('removing an unfinished data directory', { path: join(parent, name) });
    await rm(join(parent, name), { recursive: true, force: true });
  }
}

function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
}

/** Copies files and directories, as reflinks where the file system has them. */
async function copyTree(from: string, to: string): Promise<void> {
  await mkdir(to, { mode: 0o700 });
  for (const entry of await readdir(from, { withFileTypes: true })) {
    if (NOT_COPIED.has(entry.name)) continue;
    if (entry.isDirectory()) await copyTree(join(from, entry.name), join(to, entry.name));
    else await copyFile(join(from, entry.name), join(to, entry.name), constants.COPYFILE_FICLONE);
  }
}

/** Without this, a power cut could leave a renamed directory with empty files. */
export async function syncTree(path: string): Promise<void> {
  for (const entry of await readdir(path, { withFileTypes: true })) {
    const child = join(path, entry.name);
    if (entry.isDirectory()) {
      await syncTree(child);
      continue;
    }
    const file = await open(child, 'r');
    try {
      await file.sync();
    } finally {
      await file.close();
    }
  }
  await syncDirectory(path);
}
