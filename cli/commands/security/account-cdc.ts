/**
 * The `phxsql account cdc` commands. A CDC account is an ordinary MySQL account with the role CDC_ROLE, which the dump
 * ports ask for. It never gets REPLICATION SLAVE, so no mysqld serves it a binlog, and its acks can never count.
 */

import { CDC_ROLE, holdOfCdcAccount } from '../../../base/accounts.ts';
import { PhxError } from '../../../base/errors.ts';
import { oneLine } from '../../../base/text/one-line.ts';
import { addressText, nodeList } from '../../../base/text/wording.ts';
import { quotedName } from '../../../mysql/sql/quoted-name.ts';
import { GRANT_MODE_SQL, grantModeIn } from '../../../mysqld/accounts/partial-revokes.ts';
import type { Query } from '../../../mysqld/mysqld-admin.ts';
import { AGENT_SQL_MODE, sqlText } from '../../../mysqld/sql-text.ts';
import type { ClusterClient } from '../../cluster-client.ts';
import { print, printJson, report } from '../../output.ts';
import type { Where } from '../../status-source.ts';
import { columns } from '../../status-text.ts';
import { readGivenPassword } from './account.ts';
import { LogReaders } from './log-readers.ts';
import { openMasterSession } from './master-session.ts';

export type CdcOptions = Where & Readonly<{ json?: true }>;
export type CdcAddOptions = CdcOptions &
  Readonly<{ passwordFile: string; databases?: readonly string[]; holdLog?: true }>;

const ROLE = `${sqlText(CDC_ROLE)}@'%'`;
const NAME = /^[\w.-]{1,32}$/;
const RESERVED_NAME = /^(root$|phxsql_|mysql\.)/i;
const DATABASE_CHARS_MAX = 64;

/** An account that `add` created has the role as its default role. Root can also grant the role to any other. */
const ACCOUNTS_SQL = `SELECT u.User AS name, u.Host AS host, u.Select_priv = 'Y' AS readsAll,
    EXISTS (SELECT 1 FROM mysql.default_roles d
      WHERE d.USER = u.User AND d.HOST = u.Host AND d.DEFAULT_ROLE_USER = e.FROM_USER) AS created
  FROM mysql.role_edges e JOIN mysql.user u ON u.User = e.TO_USER AND u.Host = e.TO_HOST
  WHERE e.FROM_USER = ${sqlText(CDC_ROLE)} AND e.FROM_HOST = '%' ORDER BY 1, 2`;

type CdcAccount = Readonly<{ name: string; host: string; readsAll: boolean; created: boolean }>;

async function cdcAccounts(query: Query): Promise<readonly CdcAccount[]> {
  return (await query(ACCOUNTS_SQL)).map((row) => ({
    name: String(row['name']),
    host: String(row['host']),
    readsAll: Number(row['readsAll']) === 1,
    created: Number(row['created']) === 1,
  }));
}

const accountSql = ({ name, host }: Pick<CdcAccount, 'name' | 'host'>): string => `${sqlText(name)}@${sqlText(host)}`;

/** With partial_revokes OFF, `_` and `%` in a GRANT are wildcards unless they are escaped. With it ON, nothing is. */
const grantedName = (database: string, partialRevokes: boolean): string =>
  partialRevokes ? database : database.replaceAll(/[\\_%]/g, '\\$&');

function checkName(name: string): void {
  if (!NAME.test(name)) {
    throw new PhxError('CONFIG_INVALID', 'An account name has 1 to 32 letters, digits and the characters _ . -');
  }
  if (RESERVED_NAME.test(name)) {
    throw new PhxError('CONFIG_INVALID', `The name ${name} is reserved for the cluster or for MySQL.`);
  }
}

function databasesIn(words: readonly string[]): readonly string[] {
  const databases = [...new Set(words.flatMap((word) => word.split(',')).map((name) => name.trim()))];
  const bad = databases.find((name) => name === '' || name === '*' || [...name].length > DATABASE_CHARS_MAX);
  if (bad === undefined) return databases;
  throw new PhxError('CONFIG_INVALID', `--databases: "${oneLine(bad)}" is not the name of a database.`, {
    hint: 'leave --databases out to allow all databases',
  });
}

/** `phxsql account cdc add` */
export async function addCdc(cluster: ClusterClient, name: string, flags: CdcAddOptions): Promise<number> {
  checkName(name);
  const databases = flags.databases === undefined ? null : databasesIn(flags.databases);
  const password = await cluster.unlessInterrupted(() => readGivenPassword(flags.passwordFile));
  const action = `add the account ${name}`;
  using master = await openMasterSession(cluster, action);
  const { query } = master;
  await query(`SET SESSION sql_mode = '${AGENT_SQL_MODE}'`);
  if ((await query(`SELECT 1 FROM mysql.user WHERE User = ${sqlText(name)}`)).length > 0) {
    const isCdc = (await cdcAccounts(query)).some((account) => account.name === name);
    throw new PhxError('CONFIG_INVALID', `${action}: an account of that name exists`, {
      hint: isCdc
        ? `change it with ALTER USER, GRANT and phxsql account cdc hold ${name}, or run phxsql account cdc remove ${name} first`
        : `choose another name, or let it read the log with GRANT ${CDC_ROLE} TO ${name}`,
    });
  }
  const { enabled } = grantModeIn(await query(GRANT_MODE_SQL));
  const account = accountSql({ name, host: '%' });
  const scopes = databases?.map((each) => `${quotedName(grantedName(each, enabled))}.*`) ?? ['*.*'];
  cluster.signal.throwIfAborted();
  await query(`CREATE ROLE IF NOT EXISTS ${ROLE}`);
  await query(`CREATE USER ${account} IDENTIFIED BY ${sqlText(password)} DEFAULT ROLE ${ROLE} PASSWORD EXPIRE NEVER`);
  try {
    await query(`GRANT REPLICATION CLIENT, SHOW DATABASES ON *.* TO ${account}`);
    for (const scope of scopes) await query(`GRANT SELECT, SHOW VIEW ON ${scope} TO ${account}`);
  } catch (error) {
    await query(`DROP USER ${account}`).catch(() => {}); // If this fails too, `remove` drops the account.
    throw error;
  }
  // A repeated command would be refused, so this one finishes its work even if it is interrupted.
  await using finishing = cluster.uninterrupted();
  const readers = new LogReaders(finishing);
  if (flags.holdLog) await readers.hold(holdOfCdcAccount(name));
  const { nodes } = await readers.whenExecuted(await executedOn(query));
  const dump = nodes.filter(({ kind }) => kind !== 'witness').map((node) => addressText(node.dump));
  const lines = [
    `The account ${name} can read the log at ${dump.join(', ')}.`,
    databases === null
      ? 'It can read the tables of all databases.'
      : `It can read the tables of ${databases.join(', ')}, but the log shows it the changes of all databases.`,
    ...(flags.holdLog ? [holdsText(name)] : []),
  ];
  const added = { name, databases, holdsLog: flags.holdLog === true, dump };
  await report(flags.json, added, lines);
  return 0;
}

const holdsText = (name: string): string =>
  `Every node keeps the log that ${name} has not read, up to [log] cap_gib. The consumer must save its position even while it has nothing to report: Debezium needs heartbeat.interval.ms for that.`;

const executedOn = async (query: Query): Promise<string> =>
  String((await query('SELECT @@GLOBAL.gtid_executed AS gtids'))[0]?.['gtids']);

/** `phxsql account cdc list` */
export async function listCdc(cluster: ClusterClient, flags: CdcOptions): Promise<number> {
  using master = await openMasterSession(cluster, 'list the CDC accounts');
  const readers = new LogReaders(cluster);
  const { consumers, holds } = await readers.status();
  const { enabled } = grantModeIn(await master.query(GRANT_MODE_SQL));
  const grants = await master.query("SELECT User, Host, Db FROM mysql.db WHERE Select_priv = 'Y' ORDER BY Db");
  const databasesOf = ({ name, host }: CdcAccount): readonly string[] =>
    grants
      .filter((row) => row['User'] === name && row['Host'] === host)
      .map((row) => (enabled ? String(row['Db']) : String(row['Db']).replaceAll(/\\(.)/g, '$1')));
  const accounts = (await cdcAccounts(master.query)).map((account) => ({
    name: account.name,
    host: account.host,
    databases: account.readsAll ? null : databasesOf(account),
    holdsLog: holds.some(({ name }) => name === holdOfCdcAccount(account.name)),
    connections: consumers.filter(({ user }) => user === account.name).length,
  }));
  const rows = accounts.map(({ name, host, databases, holdsLog, connections }) => [
    host === '%' ? name : `${name}@${host}`,
    databases === null ? 'all' : databases.join(', ') || 'none',
    holdsLog ? 'yes' : 'no',
    String(connections),
  ]);
  const lines =
    rows.length === 0
      ? ['There are no CDC accounts.']
      : columns([['account', 'databases', 'holds the log', 'connections'], ...rows]);
  if (flags.json) await printJson({ accounts });
  else await print(lines);
  return 0;
}

/** `phxsql account cdc remove`. It also releases the hold of an account that somebody has dropped with SQL. */
export async function removeCdc(cluster: ClusterClient, name: string, flags: CdcOptions): Promise<number> {
  using master = await openMasterSession(cluster, `remove the account ${name}`);
  const { query } = master;
  const accounts = (await cdcAccounts(query)).filter((account) => account.name === name);
  const isHeld = (await new LogReaders(cluster).status()).holds.some((hold) => hold.name === holdOfCdcAccount(name));
  if (accounts.length === 0 && !isHeld) throw noSuchAccount(name);
  // A repeated command would find no account and disconnect nobody, so this one finishes even if it is interrupted.
  await using finishing = cluster.uninterrupted();
  const readers = new LogReaders(finishing);
  await query(`SET SESSION sql_mode = '${AGENT_SQL_MODE}'`);
  for (const account of accounts)
    await query(account.created ? `DROP USER ${accountSql(account)}` : `REVOKE ${ROLE} FROM ${accountSql(account)}`);
  if (isHeld) await readers.release(holdOfCdcAccount(name));
  // A consumer reconnects at once, so the nodes must know of the change before they disconnect it.
  await readers.whenExecuted(await executedOn(query));
  const { disconnected, unreachable } = await readers.disconnect(name);
  const dropped = accounts.every(({ created }) => created);
  const lines = [
    dropped
      ? `The account ${name} was removed.`
      : `The account ${name} can no longer read the log. It still exists, because this command did not create it.`,
    ...(unreachable.length === 0 ? [] : [`Its connections to ${nodeList(unreachable)}, if any, could not be closed.`]),
  ];
  await report(flags.json, { name, dropped, disconnected, unreachable }, lines);
  return 0;
}

/** `phxsql account cdc hold`. A hold that exists stays where it is, unless it was cut off. */
export async function holdCdc(cluster: ClusterClient, name: string, flags: CdcOptions): Promise<number> {
  using master = await openMasterSession(cluster, `hold the log for ${name}`);
  if (!(await cdcAccounts(master.query)).some((account) => account.name === name)) throw noSuchAccount(name);
  const readers = new LogReaders(cluster);
  const { holds, nodes } = await readers.status();
  const hold = holds.find((each) => each.name === holdOfCdcAccount(name));
  const reachable = nodes.filter((node) => node.reachable);
  if (hold === undefined || reachable.every(({ id }) => hold.cutOffOn.includes(id)))
    await readers.hold(holdOfCdcAccount(name));
  await report(flags.json, { name, holdsLog: true }, holdsText(name));
  return 0;
}

/** `phxsql account cdc release` */
export async function releaseCdc(cluster: ClusterClient, name: string, flags: CdcOptions): Promise<number> {
  const readers = new LogReaders(cluster);
  const { holds, master } = await readers.status();
  if (master !== null && !holds.some((hold) => hold.name === holdOfCdcAccount(name))) {
    throw new PhxError('CONFIG_INVALID', `The log is not held for ${oneLine(name)}.`, {
      hint: 'Run `phxsql status` to see the holds.',
    });
  }
  await readers.release(holdOfCdcAccount(name));
  await report(flags.json, { name, holdsLog: false }, `The log is no longer held for ${name}.`);
  return 0;
}

const noSuchAccount = (name: string): PhxError =>
  new PhxError('CONFIG_INVALID', `There is no CDC account named ${oneLine(name)}.`, {
    hint: 'Run `phxsql account cdc list` to see the CDC accounts.',
  });
