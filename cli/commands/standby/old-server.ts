// Turns the MySQL server from which a cluster has taken over into a replica of that cluster, and back.

import { INTERNAL_ACCOUNTS } from '../../../base/accounts.ts';
import { PhxError, reasonOf } from '../../../base/errors.ts';
import { isMysqldServerId } from '../../../base/server-ids.ts';
import type { Security } from '../../../base/topology.ts';
import { logIn } from '../../../compare/node-reader.ts';
import { grantee, privilegeFaults, when } from '../../../migrate/source/source-faults.ts';
import type { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import type { Fault } from '../../../mysqld/datadir/adoption.ts';
import { openSite } from '../../../mysqld/host/connections/site-session.ts';
import type { SourceSession } from '../../../mysqld/host/connections/source-session.ts';
import { faultsText } from '../../../mysqld/host/offline/copy-source.ts';
import type { Row } from '../../../mysqld/mysqld-admin.ts';
import { EVENTS_SQL, RESET_SESSION, setEventState, statesToRestore } from '../../../mysqld/objects/event-states.ts';
import { oldServerFaults, setupOf } from '../../../mysqld/old-server-faults.ts';
import { sqlText } from '../../../mysqld/sql-text.ts';
import type { Source } from '../../../mysqld/standby-source.ts';
import type { StandbyClient } from './standby-client.ts';

type Address = Source['addresses'][number];
/** The account of a hosted server may be unable to read something, which its owner must then check. */
type Warn = (warning: string) => void;

const QUERY_MS_MAX = 10_000;
const CHANNEL = 'phxsql_way_back';
const FOR_CHANNEL = `FOR CHANNEL '${CHANNEL}'`;
const PRIVILEGES = ['SELECT', 'RELOAD', 'EVENT', 'REPLICATION_SLAVE_ADMIN', 'SYSTEM_VARIABLES_ADMIN'];
const LOCK_WAIT = 'SET SESSION lock_wait_timeout = 3';

const SOURCES_SQL = `SELECT HOST AS host, PORT AS port FROM performance_schema.replication_asynchronous_connection_failover
  WHERE CHANNEL_NAME = '${CHANNEL}'`;

/** `ca` is a file on the old server. If it is '', the server accepts any certificate. */
export type DumpPorts = Readonly<{ nodes: readonly Address[]; ca: string; checksNames: boolean }>;

/** With the list of sources, MySQL itself moves on from a node that is down or cut off. */
export function followStatements(upkeep: GtidSet, ports: DumpPorts, password: string): readonly string[] {
  const { nodes, ca, checksNames } = ports;
  const [{ host, port }] = nodes as [Address];
  const options = [
    `SOURCE_HOST = ${sqlText(host)}, SOURCE_PORT = ${port}`,
    `SOURCE_USER = '${INTERNAL_ACCOUNTS.replica}', SOURCE_PASSWORD = ${sqlText(password)}`,
    'SOURCE_AUTO_POSITION = 1, SOURCE_SSL = 1, SOURCE_HEARTBEAT_PERIOD = 1',
    `SOURCE_SSL_CA = ${sqlText(ca)}, SOURCE_SSL_VERIFY_SERVER_CERT = ${ca !== '' && checksNames ? 1 : 0}`,
    'SOURCE_CONNECTION_AUTO_FAILOVER = 1, SOURCE_CONNECT_RETRY = 1, SOURCE_RETRY_COUNT = 2',
  ];
  return [
    'SET PERSIST super_read_only = ON',
    ...(upkeep.isEmpty ? [] : [countAsExecuted(upkeep)]),
    `CHANGE REPLICATION SOURCE TO ${options.join(', ')} ${FOR_CHANNEL}`,
    ...nodes.map((node) => sourceCall('add', node)),
    `START REPLICA ${FOR_CHANNEL}`,
  ];
}

/** super_read_only stays on, which it could not for empty transactions. */
export const countAsExecuted = (gtids: GtidSet): string => `SET GLOBAL gtid_purged = '+${gtids}'`;

const sourceCall = (what: 'add' | 'delete', { host, port }: Address): string =>
  `SELECT asynchronous_connection_failover_${what}_source('${CHANNEL}', ${sqlText(host)}, ${port}, '')`;

const OPEN = [
  'RESET PERSIST IF EXISTS super_read_only',
  'RESET PERSIST IF EXISTS read_only',
  'SET GLOBAL read_only = OFF',
];

export const STOP_STATEMENTS: readonly string[] = [`STOP REPLICA ${FOR_CHANNEL}`, `RESET REPLICA ALL ${FOR_CHANNEL}`];
export const OPEN_STATEMENTS: readonly string[] = [...STOP_STATEMENTS, ...OPEN];

/** Every method can be repeated after an interruption. */
export class OldServer implements Disposable {
  readonly session: SourceSession;

  private constructor(session: SourceSession) {
    this.session = session;
  }

  /** @throws PhxError MYSQL_AUTH, MYSQL_DOWN, CONFIG_INVALID */
  static async open(source: Source, security: Security): Promise<OldServer> {
    if (source.addresses.length > 1) {
      throw new PhxError(
        'CONFIG_INVALID',
        'Nothing was changed: a way back is one server, but its URL names several.',
        {
          hint: 'Name only the primary, with `phxsql follow`.',
        },
      );
    }
    const [session] = await openSite(source, security);
    return new OldServer(session);
  }

  /** Returns what the account lacks for the statements of this class. */
  async privilegeFaults(): Promise<readonly Fault[]> {
    const grants = (await this.#column('SHOW GRANTS')).map(String);
    const [account] = await this.#column('SELECT CURRENT_USER()');
    const [version] = await this.#column('SELECT VERSION()');
    // These two are for enabling the events of other definers.
    const ofEvents = [/^8\.[01]\./.test(String(version)) ? 'SET_USER_ID' : 'SET_ANY_DEFINER', 'SYSTEM_USER'];
    return privilegeFaults({ account: grantee(String(account)), grants }, [...PRIVILEGES, ...ofEvents]);
  }

  /** Returns the settings with which the server would silently get other data. Applications write to it if `isInUse`. */
  async settingFaults(standby: StandbyClient, isInUse: boolean, warn: Warn): Promise<readonly Fault[]> {
    const { security } = standby;
    const connection = await logIn(standby.addressOf(await standby.poll()), { security, triesAdminPort: true });
    const master = await setupOf(
      async (sql) => (await connection.query({ sql, timeout: QUERY_MS_MAX }))[0] as Row[],
    ).finally(() => connection.destroy());
    return await oldServerFaults({
      master,
      oldServer: (sql) => this.session.query(sql),
      isOldServerInUse: isInUse,
      warn,
    });
  }

  /** Returns what would make the server stop as a replica of the cluster. */
  async replicaFaults(warn: Warn): Promise<readonly Fault[]> {
    const roots = await this.#column("SELECT 1 FROM mysql.user WHERE User = 'root' AND Host = '%'").catch(
      (error: unknown) => {
        warn(
          `Make sure that the old server has the account root@'%', because that could not be checked. ${reasonOf(error)}`,
        );
        return null;
      },
    );
    return when(
      roots?.length === 0,
      "it lacks root@'%', so it would stop at a view that the cluster's root creates",
      "SET sql_log_bin = 0; CREATE USER root@'%' IDENTIFIED BY RANDOM PASSWORD ACCOUNT LOCK; GRANT ALL ON *.* TO root@'%' WITH GRANT OPTION",
    );
  }

  /** Returns true if servers other than the cluster's replicate from this one. It needs REPLICATION SLAVE. */
  async hasReplicas(): Promise<boolean> {
    const rows = await this.session.query('SHOW REPLICAS');
    return rows.some((row) => !isMysqldServerId(Number(row['Server_Id'])));
  }

  /** Makes the server a read-only replica of these dump ports. Returns the GTIDs of `upkeep` that it did not have. */
  async follow(upkeep: GtidSet, ports: DumpPorts, password: string): Promise<GtidSet> {
    await this.stopFollowing();
    const lacks = upkeep.subtract(await this.session.gtids('executed'));
    await this.#run([LOCK_WAIT, ...followStatements(lacks, ports, password)]);
    return lacks;
  }

  async restartApplier(): Promise<void> {
    await this.#run([`STOP REPLICA SQL_THREAD ${FOR_CHANNEL}`, `START REPLICA SQL_THREAD ${FOR_CHANNEL}`]);
  }

  /** The server stays read-only. */
  async stopFollowing(): Promise<void> {
    if (await this.hasChannel()) await this.#run(STOP_STATEMENTS);
    for (const node of await this.session.query(SOURCES_SQL)) await this.#run([sourceCall('delete', node as Address)]);
  }

  /**
   * Lets the server take writes, and enables the events that have come by replication. Returns a warning for each that it
   * cannot enable. The channel goes last, so that a repeated command sees that something is left to do.
   */
  async takeWrites(disabledEvents: readonly string[]): Promise<readonly string[]> {
    if (await this.hasChannel()) await this.#run(STOP_STATEMENTS.slice(0, 1));
    await this.#run(OPEN);
    const warnings: string[] = [];
    for (const event of statesToRestore(await this.session.query(EVENTS_SQL), disabledEvents)) {
      if (event.state !== 'ENABLE') continue;
      await setEventState(event, (sql) => this.session.query(sql)).catch(async (error: unknown) => {
        warnings.push(`The event ${event.name} does not run there until its definer enables it. ${reasonOf(error)}`);
        await this.#run(RESET_SESSION);
      });
    }
    await this.stopFollowing();
    return warnings;
  }

  async isReadOnly(): Promise<boolean> {
    return Number((await this.#column('SELECT @@GLOBAL.read_only'))[0]) === 1;
  }

  /** Returns false if the server has been started with --no-defaults, for example. */
  async loadsPersisted(): Promise<boolean> {
    return Number((await this.#column('SELECT @@GLOBAL.persisted_globals_load'))[0]) === 1;
  }

  async hasChannel(): Promise<boolean> {
    return (await this.session.query('SHOW REPLICA STATUS')).some((row) => row['Channel_Name'] === CHANNEL);
  }

  async #column(sql: string): Promise<readonly unknown[]> {
    return (await this.session.query(sql)).map((row) => Object.values(row)[0]);
  }

  async #run(statements: readonly string[]): Promise<void> {
    for (const sql of statements) {
      await this.session.query(sql).catch((error: unknown) => {
        // The cause is left out, because it holds the statement, which may hold a password.
        throw new PhxError('MYSQL_DOWN', reasonOf(error));
      });
    }
  }

  [Symbol.dispose](): void {
    this.session[Symbol.dispose]();
  }
}

/** Lists all faults with their remedies, so that they can be fixed at once. @throws PhxError MYSQL_UNSUITABLE */
export function requireNoFaults(refusal: string, faults: readonly Fault[], hint: string): void {
  if (faults.length > 0) throw new PhxError('MYSQL_UNSUITABLE', faultsText(refusal, faults), { hint });
}

export const statementLines = (statements: readonly string[]): readonly string[] =>
  statements.map((sql) => `  ${sql};`);
