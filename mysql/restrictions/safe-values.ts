/**
 * Lists the safe values of the options that can break what the log assumes: that a mysqld has a transaction safely on
 * disk ten seconds after it executed it, and that a replica applies exactly what was logged.
 */

const ON = /^(on|true|1)$/i;
const OFF = /^(off|false|0)$/i;
const NEVER = /(?!)/;
const TORN = 'InnoDB could not recover from a write that a power cut has torn';
const INEXACT = 'a replica could get other rows than the master without an error';

/** mysqld takes a value of an enumeration by its number too, and by the beginning of its name. */
export const SAFE_VALUES: ReadonlyMap<string, readonly [safe: RegExp, otherwise: string]> = new Map([
  ['innodb_flush_log_at_timeout', [/^(\d|10)$/, 'the log assumes that InnoDB syncs at least every 10 seconds']],
  // This refuses littlesync and nosync, and leaves unknown words to mysqld.
  ['innodb_flush_method', [/^([0145]$|[a-kmo-z])/i, 'InnoDB would not sync its files']],
  ['innodb_doublewrite', [/^(on|true|1|detect_and_recover)$/i, TORN]],
  ['innodb_checksum_algorithm', [/^(strict_)?(crc32|innodb)$/i, TORN]],
  ['innodb_force_recovery', [/^0$/, 'InnoDB would skip parts of its crash recovery']],
  ['innodb_redo_log_encrypt', [OFF, 'the agent reads the redo log of a master that has crashed']],
  ['tc_heuristic_recover', [/^off$/i, 'the log decides which transactions survive a crash']],
  ['replica_type_conversions', [/^$/, INEXACT]],
  ['replica_sql_verify_checksum', [ON, INEXACT]],
  ['sql_replica_skip_counter', [NEVER, INEXACT]],
  ['rbr_exec_mode', [/^strict$/i, INEXACT]],
  ['log_bin_use_v1_row_events', [OFF, 'the cluster reads only version 2 of row events']],
]);
