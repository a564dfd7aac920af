/** The commands for root's account and for the account with which binlog clients read the log. */

import { lstatSync, readlinkSync, rmSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { buffer } from 'node:stream/consumers';
import type { Connection } from 'mysql2/promise';
import { INTERNAL_ACCOUNTS, internalPassword } from '../../../base/accounts.ts';
import { PhxError, reasonOf } from '../../../base/errors.ts';
import { writeAtomically } from '../../../base/system/durable-file.ts';
import { connectToMysql } from '../../../base/system/mysql-connection.ts';
import { decodeText, parsePassword } from '../../../base/text/secret-text.ts';
import { readNodeConfig } from '../../../config/config.ts';
import { readReplicaPassword, replicaPasswordFileOf } from '../../../config/replica-password.ts';
import { newPassword, readPasswords, readSecret } from '../../../config/secret-file.ts';
import { restoreRoot } from '../../../mysqld/accounts/accounts.ts';
import { mysqlTls } from '../../../mysqld/host/connections/mysql-tls.ts';
import type { ClusterClient } from '../../cluster-client.ts';
import { absoluteDir, passwordFileOf } from '../../local/cluster-dir.ts';
import { print, printJson, report } from '../../output.ts';
import { sourceOf, type Where } from '../../status-source.ts';
import { openMasterSession } from './master-session.ts';

export type AdminSetOptions = Where & Readonly<{ passwordFile?: string; json?: true }>;

export type AdminRestoreOptions = Where & Readonly<{ json?: true }>;

export type ReplicaSetOptions = AdminSetOptions;

export type ReplicaShowOptions = Where & Readonly<{ json?: true }>;

const PASSWORD_LENGTH_MIN = 8;
const CONNECT_MS_MAX = 15_000;
const LOOK_MS = 3_000;

/**
 * `phxsql account admin set` changes root's password through a read-write port, so the change is in the log. The new
 * password is first written to a second file. After a crash, one of the two files has the valid one.
 */
export async function setAdmin(cluster: ClusterClient, flags: AdminSetOptions): Promise<number> {
  const { source } = cluster;
  const file = behindLink(rootPasswordFileOf(flags));
  const passwords = readPasswords(file);
  const next = await cluster.unlessInterrupted(() => chosenPassword(flags));
  const { tls } = source.security;
  const { nodes } = await cluster.ask(LOOK_MS);
  const faults: string[] = [];
  for (const { host, rw, old } of nodes.flatMap((node) => passwords.map((each) => ({ ...node, old: each })))) {
    let connection: Connection;
    try {
      const login = { host, port: rw, user: 'root', password: old, ...(tls === null ? {} : mysqlTls(tls, host, rw)) };
      connection = await cluster.unlessInterrupted(() => connectToMysql({ ...login, connectTimeout: CONNECT_MS_MAX }));
    } catch (error) {
      cluster.signal.throwIfAborted();
      faults.push(`${host}:${rw}: ${reasonOf(error)}`);
      continue;
    }
    try {
      writeAtomically(`${file}.next`, `${next}\n`, 'durable');
      await connection.query("ALTER USER 'root'@'%' IDENTIFIED BY ?", [next]);
    } catch (error) {
      // The error itself is left out, because it may hold the statement with the password.
      throw new PhxError('UNAVAILABLE', `set the password of root: ${reasonOf(error).slice(0, 100)}`, {
        hint: `try both passwords to see which is valid; the new one is in ${file}.next`,
      });
    } finally {
      connection.destroy();
    }
    writeAtomically(file, `${next}\n`, 'durable');
    rmSync(`${file}.next`, { force: true });
    await report(flags.json, { file }, `root's new password is in ${file}`);
    return 0;
  }
  throw new PhxError('UNAVAILABLE', `set the password of root: ${faults.join('; ')}`, {
    hint: `The current password must be in ${file}. To reset root to the password in that file, run phxsql account admin restore.`,
  });
}

/** `phxsql account admin restore` brings root back after it was locked, dropped or overwritten by a dump. */
export async function restoreAdmin(cluster: ClusterClient, flags: AdminRestoreOptions): Promise<number> {
  const { source } = cluster;
  const file = rootPasswordFileOf(flags);
  const password = parsePassword(readSecret(file), file);
  using master = await openMasterSession(cluster, 'restore root');
  await restoreRoot(master.query, password, source.security);
  await report(flags.json, { file }, `root@'%' can log in with the password in ${file}`);
  return 0;
}

/** Nodes may share a password file through links, as under Compose. The file need not exist yet. */
const behindLink = (path: string): string =>
  lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() ? resolve(dirname(path), readlinkSync(path)) : path;

const rootPasswordFileOf = (flags: Readonly<{ dir: string; config?: string }>): string =>
  flags.config === undefined ? passwordFileOf(absoluteDir(flags.dir)) : readNodeConfig(flags.config).rootPasswordFile;

const chosenPassword = async ({ passwordFile }: AdminSetOptions): Promise<string> =>
  passwordFile === undefined ? newPassword() : await readGivenPassword(passwordFile);

/**
 * Reads a password from a file, or from stdin for '-'. Arguments are visible to every user of the machine.
 * @throws PhxError CONFIG_INVALID
 */
export async function readGivenPassword(file: string): Promise<string> {
  const text = parsePassword(file === '-' ? decodeText(await buffer(process.stdin)) : readSecret(file), file);
  if (text.length < PASSWORD_LENGTH_MIN) {
    throw new PhxError(
      'CONFIG_INVALID',
      `read password ${file}: the password must be one line of at least ${PASSWORD_LENGTH_MIN} characters`,
    );
  }
  return text;
}

/** `phxsql account replica set` needs no restart, because the nodes read the file at each login. */
export async function setReplica(flags: ReplicaSetOptions): Promise<void> {
  sourceOf(flags); // This throws if there is no such cluster.
  const file = behindLink(replicaPasswordFileOf(rootPasswordFileOf(flags)));
  const next = await chosenPassword(flags);
  writeAtomically(file, `${next}\n`, 'durable');
  await report(flags.json, { file }, `the new password for binlog clients is in ${file}`);
}

/** `phxsql account replica show` */
export async function showReplica(cluster: ClusterClient, flags: ReplicaShowOptions): Promise<number> {
  const { source } = cluster;
  const { nodes } = await cluster.ask(LOOK_MS);
  const account = {
    user: INTERNAL_ACCOUNTS.replica,
    password:
      readReplicaPassword(replicaPasswordFileOf(rootPasswordFileOf(flags))) ??
      internalPassword(source.security.clusterSecret, 'replica'),
    dump: nodes.map(({ host, dump }) => `${host}:${dump}`),
  };
  if (flags.json) await printJson(account);
  else await print(`user      ${account.user}\npassword  ${account.password}\ndump      ${account.dump.join(', ')}`);
  return 0;
}
