/**
 * The values of mysqld's options that break what the log assumes: that a mysqld has a transaction safely on disk ten
 * seconds after it executed it, and that a replica applies exactly what was logged.
 *
 * Validation refuses them. Earlier releases accepted them, so a node that finds one starts without it and warns.
 */

import { normaliseSettingName, refusalOf } from '../../../mysql/restrictions/mysql-settings.ts';
import type { UserSettings, UserSettingValue } from '../../../mysqld/settings/my-cnf.ts';
import { variableName } from './option-names.ts';

const ON = /^(on|true|1)$/i;
const OFF = /^(off|false|0)$/i;
const NEVER = /(?!)/;
const TORN = 'InnoDB could not recover from a write that a power cut has torn';
const INEXACT = 'a replica could get other rows than the master without an error';

/** mysqld takes a value of an enumeration by its number too, and by the beginning of its name. */
const SAFE: ReadonlyMap<string, readonly [safe: RegExp, otherwise: string]> = new Map([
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

export type UnsafeSetting = Readonly<{ name: string; reason: string }>;

export function unsafeSettings(settings: UserSettings): readonly UnsafeSetting[] {
  return Object.entries(settings).flatMap(([name, value]) => {
    const reason = dangerOf(name, value);
    return reason === null ? [] : [{ name, reason }];
  });
}

/** The warning about an unsafe line of a node's file. */
export const ignoredLine = ({ name, reason }: UnsafeSetting): string =>
  `mysqld.${name} is ignored (${reason}). Remove it from [mysqld] or from the included file.`;

export function withoutUnsafe(settings: UserSettings): UserSettings {
  return Object.fromEntries(Object.entries(settings).filter(([name, value]) => dangerOf(name, value) === null));
}

function dangerOf(option: string, value: UserSettingValue): string | null {
  // A plugin's options, and so InnoDB's, have a second name that begins with `plugin_`.
  const given = normaliseSettingName(option);
  const name = given.replace(/^plugin_/, '');
  const rule = SAFE.get(name);
  if (rule === undefined) return name === given ? null : refusalOf(name, '');
  const [safe, reason] = rule;
  const prefix = /^(skip|disable|enable|maximum)_/.exec(variableName(option))?.[1];
  const texts = [value].flat().map((each) => (typeof each === 'boolean' ? (each ? 'ON' : 'OFF') : String(each)));
  // After skip_, disable_ and enable_, mysqld only asks whether the value is "0".
  const read = (text: string): string =>
    prefix === undefined || prefix === 'maximum' ? text : String(Number((text === '0') !== (prefix === 'enable')));
  return texts.every((text) => safe.test(read(text))) ? null : reason;
}
