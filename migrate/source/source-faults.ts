/** Decides whether a standby cluster can copy and follow a server, and says what to fix if it cannot. */

import { atLeast, MYSQL_VERSION_MIN, parseMysqlVersion, TESTED_MYSQL_SERIES } from '../../base/mysql-install.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { compareSeries, seriesOf } from '../../mysql/series.ts';
import { type Fault, foreignTableFaults, type ServerFacts } from '../../mysqld/datadir/adoption.ts';

/** What the source says about itself. */
export type SourceFacts = Readonly<{
  /** Its global variables. */
  variables: Readonly<Record<string, string>>;
  /** The account as GRANT names it, and the lines of its SHOW GRANTS. */
  account: string;
  grants: readonly string[];
  /** The libraries of its active plugins. */
  plugins: readonly string[];
  /** Those that the account can see. The copy is checked for the others. */
  foreignTables: ServerFacts['foreignTables'];
  /** The tables of schema mysql that the account can see. */
  systemTables: readonly string[];
  /** binlog_do_db or binlog_ignore_db is set. */
  filtersBinlog: boolean;
  isReplica: boolean;
}>;

/** MySQL refuses a longer password for a replication channel. */
const PASSWORD_BYTES_MAX = 32;

export const when = (isSo: boolean, what: string, todo: string): readonly Fault[] => (isSo ? [{ what, todo }] : []);

export function hasPrivilege({ grants }: Pick<SourceFacts, 'grants'>, privilege: string): boolean {
  const held = grants.flatMap((line) => /^GRANT (.*?) ON \*\.\* TO /.exec(line)?.[1]?.split(/, ?/) ?? []);
  return held.includes(privilege) || held.includes('ALL PRIVILEGES');
}

/** Takes the answer of CURRENT_USER(), and returns the account as GRANT names it. */
export const grantee = (currentUser: string): string => currentUser.replace(/^(.*)@(.*)$/, "'$1'@'$2'");

export function privilegeFaults(
  facts: Pick<SourceFacts, 'account' | 'grants'>,
  needed: readonly string[],
): readonly Fault[] {
  const missing = needed.filter((privilege) => !hasPrivilege(facts, privilege)).join(', ');
  return when(missing !== '', `${facts.account} lacks ${missing}`, `GRANT ${missing} ON *.* TO ${facts.account}`);
}

/** Without one of these, information_schema silently leaves something out. */
export const TO_READ_ALL: readonly string[] = ['SELECT', 'SHOW VIEW', 'TRIGGER', 'EVENT'];

/** What keeps the account from seeing all rows, definitions and accounts. */
export function readerFaults(
  facts: Pick<SourceFacts, 'account' | 'grants'>,
  needed: readonly string[],
): readonly Fault[] {
  return [
    ...privilegeFaults(facts, needed),
    // information_schema would not even list such a schema.
    ...when(
      facts.grants.some(
        (line) =>
          /^REVOKE .*\b(SELECT|SHOW VIEW|TRIGGER|EVENT)\b.* ON (?!`(mysql|sys)`)/.test(line) ||
          /^REVOKE .*\bSELECT\b.* ON `mysql`/.test(line),
      ),
      `${facts.account} has a partial revoke, so it cannot read everything`,
      'use an account without one',
    ),
  ];
}

/** What keeps a MySQL server's binlog from being followed. A PhxSQL cluster has none of these faults. */
export function binlogFaults(facts: SourceFacts, password: string): readonly Fault[] {
  const { log_bin, gtid_mode, binlog_format, log_replica_updates, replica_preserve_commit_order } = facts.variables;
  return [
    ...when(log_bin !== 'ON', 'it writes no binlog', 'restart it without skip-log-bin'),
    ...when(
      gtid_mode !== 'ON',
      `gtid_mode is ${gtid_mode}`,
      'SET PERSIST enforce_gtid_consistency = ON, and then gtid_mode = OFF_PERMISSIVE, ON_PERMISSIVE and ON, one after the other',
    ),
    ...when(
      // A MySQL from which this variable was removed logs only rows.
      (binlog_format ?? 'ROW') !== 'ROW',
      `binlog_format is ${binlog_format}`,
      'SET PERSIST binlog_format = ROW, and let the applications connect again',
    ),
    ...when(
      facts.filtersBinlog,
      'its binlog leaves databases out',
      'restart it without binlog_do_db and binlog_ignore_db',
    ),
    ...when(
      facts.isReplica && (log_replica_updates !== 'ON' || replica_preserve_commit_order !== 'ON'),
      'it is a replica that does not log what it applies in the original order',
      'follow its master, or turn log_replica_updates and replica_preserve_commit_order on',
    ),
    ...privilegeFaults(facts, ['REPLICATION SLAVE', 'REPLICATION CLIENT']),
    ...when(
      Buffer.byteLength(password) > PASSWORD_BYTES_MAX,
      `the password has more than ${PASSWORD_BYTES_MAX} bytes, which MySQL's replication does not allow`,
      `give ${facts.account} a shorter one`,
    ),
  ];
}

/** What keeps the server from being copied with CLONE by a mysqld of the version `ours`. */
export function copyFaults(facts: SourceFacts, ours: string): readonly Fault[] {
  return [
    ...versionFaults(facts.variables['version'] ?? '', ours),
    ...when(
      !facts.plugins.includes('mysql_clone.so'),
      'its clone plugin is not installed',
      "INSTALL PLUGIN clone SONAME 'mysql_clone.so', or add --logical",
    ),
    ...privilegeFaults(facts, ['BACKUP_ADMIN']),
    ...foreignTableFaults(facts.foreignTables),
  ];
}

/** What keeps the server from being copied with SQL into a mysqld of the version `ours`, and followed by it. */
export function logicalCopyFaults(facts: SourceFacts, ours: string): readonly Fault[] {
  const version = facts.variables['version'] ?? '';
  const theirs = parseMysqlVersion(version);
  const what = `it runs MySQL ${version}, and this machine has ${ours}`;
  if (theirs === null || /mariadb/i.test(version) || !atLeast(theirs, MYSQL_VERSION_MIN)) {
    return [{ what, todo: `upgrade it to ${MYSQL_VERSION_MIN.join('.')} or later, or use a dump` }];
  }
  const next = TESTED_MYSQL_SERIES.find((series) => compareSeries(series, seriesOf(version)) > 0);
  return [
    ...newerVersionFaults(version, ours),
    ...when(
      next !== undefined && compareSeries(seriesOf(ours), next) > 0,
      `${what}, but MySQL replicates only to the next long-term release`,
      `set PHXSQL_MYSQLD to a mysqld ${next}, and upgrade the cluster after the move`,
    ),
    ...readerFaults(facts, [...TO_READ_ALL, 'LOCK TABLES']),
    ...foreignTableFaults(facts.foreignTables),
  ];
}

/** MySQL's own tables of schema mysql, in all supported versions. */
const STOCK_TABLE = new RegExp(
  `^(${[
    'user|db|global_grants|(tables|columns|procs|proxies)_priv|role_edges|default_roles|password_history|time_zone\\w*',
    'component|func|plugin|servers|gtid_executed|(engine|server)_cost|(general|slow)_log|help_\\w+',
    'innodb_(index|table)_stats|ndb_binlog_index|replication_\\w+|slave_\\w+',
  ].join('|')})$`,
);

/** Returns the tables that a hosted service has added to schema mysql. A logical copy does not have them. */
export const providerTables = ({ systemTables }: SourceFacts): readonly string[] =>
  systemTables.filter((name) => !STOCK_TABLE.test(name));

/** A replica must not be older than its source. */
export function newerVersionFaults(source: string, ours: string): readonly Fault[] {
  const [theirs, own] = [parseMysqlVersion(source), parseMysqlVersion(ours)];
  return when(
    theirs !== null && own !== null && !atLeast(own, theirs),
    `it runs MySQL ${source}, which is newer than the standby's ${ours}`,
    'give the standby a mysqld of that version (PHXSQL_MYSQLD)',
  );
}

/** A standby that stays one long-term release behind its cluster is the way back from an upgrade. */
export function olderStandbyFaults(source: string, ours: string): readonly Fault[] {
  const next = TESTED_MYSQL_SERIES.find((series) => compareSeries(series, seriesOf(ours)) > 0) ?? seriesOf(source);
  return compareSeries(seriesOf(source), next) > 0 ? newerVersionFaults(source, ours) : [];
}

export const olderStandbyWarning = (source: string, ours: string): readonly string[] =>
  newerVersionFaults(source, ours).map(
    () =>
      `warning: The other site runs MySQL ${source}, and this one ${ours}. As a standby, this one stops at anything that its MySQL does not know (docs/UPGRADE.md).`,
  );

export function versionFaults(source: string, ours: string): readonly Fault[] {
  const [theirs, own] = [parseMysqlVersion(source), parseMysqlVersion(ours)];
  const what = `it runs MySQL ${source}, and this machine has ${ours}`;
  if (theirs === null || own === null || /mariadb/i.test(source)) return [{ what, todo: 'use a dump instead' }];
  const series = `${theirs[0]}.${theirs[1]}`;
  if (!atLeast(own, theirs)) return newerVersionFaults(source, ours);
  // Before 8.0.37, CLONE needs the same patch release.
  const needsSame = !atLeast(theirs, [8, 0, 37]);
  const fits = own[0] === theirs[0] && own[1] === theirs[1] && (!needsSame || own[2] === theirs[2]);
  const wanted = needsSame ? theirs.join('.') : series;
  return when(
    !fits,
    `${what}, which cannot clone it`,
    `set PHXSQL_MYSQLD to a mysqld ${wanted} and upgrade the cluster after the move, or add --logical`,
  );
}

/** What keeps data that has executed `copied` from continuing with the source's binlog. */
export function positionFaults(copied: GtidSet, executed: GtidSet, purged: GtidSet): readonly Fault[] {
  const lost = purged.subtract(copied);
  return [
    ...when(
      !lost.isEmpty,
      `it has purged ${lost} from its binlog, which the standby lacks`,
      'keep its binlog for longer (binlog_expire_logs_seconds, or [log] in PhxSQL), and make the standby again',
    ),
    ...when(
      copied.intersect(executed).isEmpty,
      executed.isEmpty ? 'no transaction has a GTID yet' : 'it has no transaction in common with the standby',
      executed.isEmpty
        ? 'commit any write there'
        : 'name the server that the standby was copied from, or its successor',
    ),
  ];
}

/** A copy may hold a transaction whose GTID it lacks, and would then apply it twice. That shows as a gap. */
export function gapFaults(copied: GtidSet, executed: GtidSet): readonly Fault[] {
  const upToLast = GtidSet.parse(
    copied
      .sids()
      .map((sid) => `${sid}:1-${copied.intervalsOf(sid).at(-1)}`)
      .join(','),
  );
  const gaps = executed.intersect(upToLast).subtract(copied);
  return when(!gaps.isEmpty, `the copy lacks the GTIDs ${gaps}, but has later ones`, 'run the command again');
}
