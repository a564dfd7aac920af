/**
 * The settings that change what a statement does. A node has them in its my.cnf. Every private mysqld that runs
 * statements or applies the log gets them from here.
 */

import { DEFAULTS, normaliseSettingName, PINNED } from '../../mysql/restrictions/mysql-settings.ts';
import type { Row } from '../mysqld-admin.ts';
import { sqlText } from '../sql-text.ts';
import { type UserSettings, valuesOf } from './my-cnf.ts';

/** These decide which words go into a FULLTEXT index. */
export const FULL_TEXT = [
  'innodb_ft_min_token_size',
  'innodb_ft_max_token_size',
  'innodb_ft_enable_stopword',
  'innodb_ft_server_stopword_table',
  'ngram_token_size',
] as const;

export const EXPLICIT_DEFAULTS = 'explicit_defaults_for_timestamp';

/**
 * The binlog does not record these, or not always, so an applier uses its own server's values. Each has MySQL's default
 * here, or null if a cluster chooses the value whatever server its data came from.
 */
export const UNLOGGED_DEFAULTS: Readonly<Record<string, string | null>> = {
  automatic_sp_privileges: 'ON',
  block_encryption_mode: 'aes-128-ecb',
  default_week_format: '0',
  div_precision_increment: '4',
  [EXPLICIT_DEFAULTS]: 'ON',
  innodb_default_row_format: 'dynamic',
  innodb_file_per_table: null,
  innodb_ft_enable_stopword: 'ON',
  innodb_ft_max_token_size: '84',
  innodb_ft_min_token_size: '3',
  innodb_ft_server_stopword_table: '',
  innodb_ft_user_stopword_table: '',
  max_allowed_packet: null,
  ngram_token_size: '2',
  regexp_stack_limit: '8000000',
  regexp_time_limit: '32',
  restrict_fk_on_non_standard_key: 'ON',
  time_zone: 'SYSTEM',
};
const UNLOGGED: readonly string[] = Object.keys(UNLOGGED_DEFAULTS);

/** Returns the name under which [mysqld] and the command line set this variable. */
export const optionOf = (variable: string): string => (variable === 'time_zone' ? 'default_time_zone' : variable);

/** These are limits and choices of storage, which an operator may have to change while a node is down. */
const HARMLESS = /^(innodb_(default_row_format|file_per_table)|max_allowed_packet|regexp_.*|restrict_fk_.*)$/;

/** Whether a replica gets other values or definitions if it applies a transaction with another value of this option. */
export function changesValues(option: string): boolean {
  const name = normaliseSettingName(option).replace(/^default_time_zone$/, 'time_zone');
  return UNLOGGED.includes(name) && !HARMLESS.test(name);
}

/** These are logged with each statement, are the same in every cluster, or matter only to a client's session. */
const OTHERS: readonly string[] = [
  'authentication_policy',
  'character_set_server',
  'collation_server',
  'disabled_storage_engines',
  'innodb_native_foreign_keys',
  'innodb_strict_mode',
  'lc_time_names',
  'log_bin_trust_function_creators',
  'mysql_native_password',
  'plugin_load_add',
  'sql_generate_invisible_primary_key',
  'sql_mode',
  'sql_require_primary_key',
];

/** Returns these options as a node with this [mysqld] section has them, for the command line of a private server. */
export function ddlArgs(settings: UserSettings): readonly string[] {
  const ours = [...DEFAULTS, ...PINNED].map(({ name, value }) => [name, value] as const);
  return [...ours, ...Object.entries(settings)]
    .filter(([name]) => [...UNLOGGED, ...OTHERS].includes(normaliseSettingName(name)))
    .flatMap(([name, value]) => valuesOf(value).map((text) => `--loose-${name.replace(/^loose[-_]/, '')}=${text}`));
}

/** A server's values of the unlogged variables. NULL is ''. */
export type UnloggedSettings = Readonly<Record<string, string>>;

/** A node has run with `values` since it had executed `position` transactions. */
export type SettingsAt = Readonly<{ position: number; values: UnloggedSettings }>;

export const UNLOGGED_SETTINGS_SQL = `SELECT VARIABLE_NAME AS name, VARIABLE_VALUE AS value
  FROM performance_schema.global_variables WHERE VARIABLE_NAME IN (${UNLOGGED.map(sqlText).join(', ')})`;

export const unloggedSettingsIn = (rows: readonly Row[]): UnloggedSettings =>
  Object.fromEntries(rows.map(({ name, value }) => [String(name), String(value ?? '')]));

/** Only known names are used, because a backup must not be able to make mysqld load code. */
export const knownSettings = (values: UnloggedSettings): readonly (readonly [name: string, value: string])[] =>
  Object.entries(values).filter(([name]) => UNLOGGED.includes(name));

/** Returns the options of a private server that applies the log of a cluster with these values, or reads its data. */
export function applierArgs(values: UnloggedSettings): readonly string[] {
  const recorded = knownSettings(values)
    .filter(([, value]) => value !== '')
    .map(([name, value]) => `--loose-${optionOf(name)}=${value}`);
  return [...ddlArgs({}), ...recorded];
}

export const isOff = (value: unknown): boolean => /^(?:0|off|false)$/i.test(String(value));

/** Whether a [mysqld] section leaves this switch on, which is MySQL's default for it. */
export function leavesOn(settings: UserSettings, variable: string): boolean {
  const [name = '', value = true] =
    Object.entries(settings).findLast(([each]) => normaliseSettingName(each) === variable) ?? [];
  return isOff(value) === /skip|disable/i.test(name);
}
