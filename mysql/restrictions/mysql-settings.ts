/**
 * The MySQL settings that the cluster manages, and those that a user may not set. There are three tables:
 *   PINNED    are the same on all nodes. The agent checks them at every probe, and a deviation fences the node.
 *   BOOT      are what mysqld starts with. Only the agent changes them later.
 *   DEFAULTS  suit several nodes on one machine. The [mysqld] section can override them.
 * Numbers in parentheses refer to docs/SCHEDULES.md.
 */

import { atLeast, type MysqlVersion, parseMysqlVersion } from '../../base/mysql-install.ts';
import { SEMI_SYNC_REPLICA_COUNT } from '../../base/server-ids.ts';
import { BINLOG_FILE_BYTES_MAX } from '../binlog/binlog-file.ts';

export type Setting = Readonly<{
  name: string;
  /** The value as an option file spells it. */
  value: string;
  /** The result of `SELECT CAST(@@GLOBAL.name AS CHAR)`, with null for SQL NULL. Without it, nothing is probed. */
  probe?: string | null;
  /** Some builds lack the option, or it is deprecated. mysqld must start and serve without it. */
  loose?: true;
  /** The first version that knows it. Without this, all supported versions do. */
  since?: MysqlVersion;
  /** The first version that no longer knows it. */
  until?: MysqlVersion;
}>;

/** Semi-sync would commit without an acknowledgement after this time, which is 31 million years. */
export const SEMI_SYNC_TIMEOUT_MS = '1000000000000000000';

/** The variable that turns semi-sync on. */
export const SEMI_SYNC = 'rpl_semi_sync_source_enabled';

/** Truncating the binlog cannot undo writes to these engines. MEMORY also loses its rows at a restart. */
const ENGINES_DISABLED = 'MyISAM,MRG_MyISAM,CSV,ARCHIVE,BLACKHOLE,FEDERATED,EXAMPLE,MEMORY,ndbcluster';

const on = (name: string): Setting => ({ name, value: 'ON', probe: '1' });
const off = (name: string): Setting => ({ name, value: 'OFF', probe: '0' });
const word = (name: string, value: string): Setting => ({ name, value, probe: value });

export const PINNED: readonly Setting[] = [
  // We replicate the binlog, so it must be complete, in one format, with checksums and in commit order.
  { name: 'log_bin', value: 'binlog', probe: '1' },
  word('gtid_mode', 'ON'),
  word('enforce_gtid_consistency', 'ON'),
  on('binlog_gtid_simple_recovery'),
  // This one is deprecated. A MySQL without it logs only rows.
  { ...word('binlog_format', 'ROW'), loose: true },
  word('binlog_checksum', 'CRC32'),
  on('binlog_order_commits'),
  word('binlog_error_action', 'ABORT_SERVER'),
  off('binlog_encryption'),
  word('max_binlog_size', String(BINLOG_FILE_BYTES_MAX)),
  // Lossless semi-sync is on from the start, and never falls back to asynchronous (4, 9.1, 9.7, 9.10, 9.11).
  on(SEMI_SYNC),
  word('rpl_semi_sync_source_timeout', SEMI_SYNC_TIMEOUT_MS),
  word('rpl_semi_sync_source_wait_point', 'AFTER_SYNC'),
  // Only sync's ack is ever missing from this count (sync/standing-acks.ts).
  word('rpl_semi_sync_source_wait_for_replica_count', String(SEMI_SYNC_REPLICA_COUNT)),
  on('rpl_semi_sync_source_wait_no_replica'),
  off('replication_sender_observe_commit_only'),
  on('replication_optimize_for_static_plugin_config'),
  // These apply while mysqld replicates from the local binlogsvr. The agent runs RESET REPLICA ALL at every start, so
  // relay_log_recovery is not needed, and it would fail with replicate_same_server_id (2). That one is an option
  // without a system variable, so it cannot be probed.
  { name: 'replicate_same_server_id', value: 'ON' },
  { name: 'skip_replica_start', value: 'ON', probe: '1' },
  off('relay_log_recovery'),
  on('relay_log_purge'),
  on('replica_preserve_commit_order'),
  // IDEMPOTENT would skip missing and duplicate rows, and so hide that this node's data differs.
  word('replica_exec_mode', 'STRICT'),
  // Before 8.0.27 the default was one worker per database. From 8.4 on, MySQL always uses these two values.
  { name: 'replica_parallel_type', value: 'LOGICAL_CLOCK', until: [8, 4, 0] },
  { name: 'binlog_transaction_dependency_tracking', value: 'WRITESET', until: [8, 4, 0] },
  // SET PERSIST would override my.cnf and the command line (9.15).
  off('persisted_globals_load'),
  // All clients come from the proxies' addresses, so no host may ever be blocked (9.16).
  { name: 'host_cache_size', value: '0', probe: '0' },
  on('skip_name_resolve'),
  { name: 'max_connect_errors', value: '4294967295', probe: '4294967295' },
  // These close ways around the log and out of the data directory. secure_file_priv is not probed: versions show it
  // differently, and it cannot change at run time.
  { name: 'secure_file_priv', value: 'NULL' },
  word('disabled_storage_engines', ENGINES_DISABLED),
  { name: 'mysqlx', value: 'OFF', loose: true },
  // Any account that can write mysql.plugin could uninstall the plugin, and root can with partial_revokes OFF.
  { name: 'rpl_semi_sync_source', value: 'FORCE_PLUS_PERMANENT' },
  // The agent reads the state of the appliers from its tables.
  on('performance_schema'),
];

/**
 * A replica later runs with innodb_flush_log_at_trx_commit=2. So does a master, and with sync_binlog=0, unless
 * `sync_master` is set (recovery/unsynced-master.ts). On any other server sync_binlog is pinned (mysqld-watch.ts).
 */
export const BOOT: readonly Setting[] = [
  { name: 'super_read_only', value: 'ON' },
  { name: 'read_only', value: 'ON' },
  { name: 'offline_mode', value: 'ON' },
  { name: 'event_scheduler', value: 'OFF' },
  { name: 'innodb_flush_log_at_trx_commit', value: '1' },
  { name: 'sync_binlog', value: '1' },
  // The data decides this one (partial-revokes.ts).
  { name: 'partial_revokes', value: 'OFF' },
];

export const NATIVE_FOREIGN_KEYS = 'innodb_native_foreign_keys';
export const NATIVE_FOREIGN_KEYS_SINCE: MysqlVersion = [9, 6, 0];

/** Whether a server with these variables logs the rows of cascades. One from which the switch was removed always does. */
export function logsCascades(variables: Readonly<Record<string, string | undefined>>): boolean {
  const mode = variables[NATIVE_FOREIGN_KEYS];
  if (mode !== undefined) return mode === 'OFF';
  const version = parseMysqlVersion(variables['version'] ?? '');
  return version !== null && atLeast(version, NATIVE_FOREIGN_KEYS_SINCE);
}

export const DEFAULTS: readonly Setting[] = [
  // Without it the server logs the rows of cascades, sometimes so that replicas get other rows. Oracle means to remove it.
  // A restore always has it, because a rebuild of a table would fail on a row without a parent.
  { name: NATIVE_FOREIGN_KEYS, value: 'ON', loose: true, since: NATIVE_FOREIGN_KEYS_SINCE },
  { name: 'binlog_row_image', value: 'FULL' },
  // Older transactions are read from binlogsvr. The agent purges sooner if space runs out (base/disk-budget.ts).
  { name: 'binlog_expire_logs_seconds', value: '3600' },
  // MySQL keeps up to two relay log files that it has applied, and would make each as large as a binlog file.
  { name: 'max_relay_log_size', value: '32M' },
  // Commits arrive in groups, and the coordinator spins while no worker is free.
  { name: 'replica_parallel_workers', value: '16' },
  // The I/O thread reconnects after this many seconds without data or heartbeats.
  { name: 'replica_net_timeout', value: '10' },
  // With O_DIRECT, InnoDB does not sync its doublewrite file, so a power cut could tear both copies of a page.
  { name: 'innodb_flush_method', value: 'fsync' },
  { name: 'innodb_buffer_pool_size', value: '128M' },
  // MySQL would reload only a quarter of the pool, and in a rolling restart the node may be master a moment later.
  { name: 'innodb_buffer_pool_dump_pct', value: '100' },
  { name: 'innodb_redo_log_capacity', value: '100M', since: [8, 0, 30] },
  { name: 'innodb_log_file_size', value: '48M', until: [8, 0, 30] },
  // The clients of all nodes connect to the master, and an idle connection costs little.
  { name: 'max_connections', value: '6000' },
  // This is MySQL's documented default. Some builds have another, and a failover must not change new tables.
  { name: 'character_set_server', value: 'utf8mb4' },
  // Accounts created under 8.0 may use this plugin. Without it they could not log in to an 8.4 master, and an ALTER
  // USER of one on an 8.0 master would stop the 8.4 replicas with error 1524.
  { name: 'mysql_native_password', value: 'ON', loose: true, since: [8, 4, 0], until: [9, 0, 0] },
  // Without this plugin no node could be cloned from this one.
  { name: 'clone', value: 'FORCE_PLUS_PERMANENT' },
  // A donor would wait this many minutes for a lost recipient and refuse any other. Our recipients start over.
  { name: 'clone_donor_timeout_after_network_failure', value: '0', loose: true },
  // Without this, root would need SUPER to create triggers and functions. It is safe with row-based logging.
  { name: 'log_bin_trust_function_creators', value: 'ON', loose: true },
];

/** Further options that a user may not set, by their normalised names, with the reason. */
const REFUSED: ReadonlyMap<string, string> = new Map([
  ...[
    'datadir',
    'socket',
    'pid_file',
    'log_error',
    'port',
    'bind_address',
    'server_id',
    'report_host',
    'report_port',
  ].map((name) => [name, 'the node configuration decides it'] as const),
  ...[
    'innodb_data_home_dir',
    'innodb_undo_directory',
    'innodb_log_group_home_dir',
    'innodb_directories',
    'innodb_doublewrite_dir',
  ].map((name) => [name, 'all data of a node lives in its own directory'] as const),
  ...['log_bin_index', 'log_bin_basename', 'relay_log', 'relay_log_index', 'relay_log_basename'].map(
    (name) => [name, 'the agent must find these files'] as const,
  ),
  ...[
    'user',
    'chroot',
    'basedir',
    'plugin_dir',
    'lc_messages_dir',
    'character_sets_dir',
    'daemonize',
    'initialize',
    'initialize_insecure',
  ].map((name) => [name, 'the agent decides how mysqld is started'] as const),
  ...['ssl_ca', 'ssl_cert', 'ssl_key'].map(
    (name) => [name, 'other nodes must trust it: set mysql and mysql_ca in [tls] instead'] as const,
  ),
  ...['networking', 'skip_networking', 'grant_tables', 'skip_grant_tables', 'host_cache'].map(
    (name) => [name, 'the cluster could not serve or protect its clients'] as const,
  ),
  ['log_replica_updates', 'set log_replica_updates in [replication] instead'],
  ...['binlog_do_db', 'binlog_ignore_db', 'sql_log_bin', 'replica_skip_errors'].map(
    (name) => [name, 'every transaction must be logged and replayed'] as const,
  ),
  ...['init_file', 'init_replica'].map(
    (name) => [name, 'its statements would run outside the replicated log'] as const,
  ),
  ...['plugin_load', 'early_plugin_load'].map((name) => [name, 'use plugin_load_add'] as const),
]);

const REFUSED_PREFIXES: readonly (readonly [prefix: string, reason: string])[] = [
  ['rpl_semi_sync_', 'semi-sync carries the acknowledgements of the cluster'],
  ['replicate_', 'every transaction must be replayed'],
  ['group_replication_', 'group replication and this cluster exclude each other'],
  ['gtid_', 'GTIDs belong to the cluster'],
  ['mysqlx_', 'the X plugin is off'],
  ['initialize', 'the agent decides how mysqld is started'],
  ['binlog_do_', 'every transaction must be logged'],
  ['binlog_ignore_', 'every transaction must be logged'],
];

/** The plugins that a user may not load. */
const REFUSED_PLUGINS = /semisync|rpl_semi_sync|mysql_clone|group_replication|mysqlx/i;

/** The name as MySQL's option parser reads it, in current terms: `loose-Skip-Slave-Start` is `replica_start`. */
export function normaliseSettingName(name: string): string {
  return modernise(name).replace(/^(?:(?:loose|skip|enable|disable|maximum)_)+/, '');
}

function modernise(name: string): string {
  return name.toLowerCase().replaceAll('-', '_').replaceAll('master', 'source').replaceAll('slave', 'replica');
}

/** The reason why a user may not set `name` to `value`, or null if that is allowed. */
export function refusalOf(name: string, value: string): string | null {
  const bare = normaliseSettingName(name);
  const full = modernise(name).replace(/^(?:loose_)+/, '');
  if (bare === 'partial_revokes') return 'all nodes must agree: set partial_revokes in [server] for a new cluster';
  for (const candidate of [bare, full]) {
    const table = [...PINNED, ...BOOT].find(
      (setting) => setting.name === candidate || setting.name === `skip_${candidate}`,
    );
    if (table !== undefined) return 'pinned by the cluster';
    const reason = REFUSED.get(candidate) ?? REFUSED_PREFIXES.find(([prefix]) => candidate.startsWith(prefix))?.[1];
    if (reason !== undefined) return reason;
  }
  if (bare === 'plugin_load_add' && REFUSED_PLUGINS.test(value))
    return 'the cluster loads these plugins itself, or excludes them';
  return null;
}

export function knownBy(version: MysqlVersion): (setting: Setting) => boolean {
  return (setting) =>
    (setting.since === undefined || atLeast(version, setting.since)) &&
    (setting.until === undefined || !atLeast(version, setting.until));
}

/** A variable the agent checks at every probe. */
export type PinnedVariable = Readonly<{
  name: string;
  /** The result of `SELECT CAST(@@GLOBAL.name AS CHAR)`, with null for SQL NULL. */
  expected: string | null;
  loose: boolean;
}>;

export const PINNED_VARIABLES: readonly PinnedVariable[] = PINNED.flatMap((setting) =>
  setting.probe === undefined ? [] : [{ name: setting.name, expected: setting.probe, loose: setting.loose === true }],
);

/** Returns an expression that reads the variables as one JSON object. */
export const pinnedProbeSql = (variables = PINNED_VARIABLES): string =>
  `JSON_OBJECT(${variables.map(({ name }) => `'${name}', CAST(@@GLOBAL.${name} AS CHAR)`).join(', ')})`;

/** Describes each deviation in a result of `pinnedProbeSql`. The variable `apart` is not checked. */
export function pinnedDeviations(
  row: Readonly<Record<string, unknown>>,
  apart = '',
  variables = PINNED_VARIABLES,
): readonly string[] {
  return variables
    .filter(({ name, expected }) => name !== apart && (row[name] ?? null) !== expected)
    .map(({ name, expected }) => `${name} is ${String(row[name] ?? null)}, must be ${String(expected)}`);
}
