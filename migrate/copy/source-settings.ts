/** The settings that decide what a server's expressions compute and its indexes find, and which DDL it accepts. */
import type { UserSettings } from '../../mysqld/settings/my-cnf.ts';
import { normaliseSettingName } from '../../mysqld/settings/mysql-settings.ts';

/** The binlog does not record these for rows, so a standby needs the values of its source. These are MySQL's defaults. */
const USUAL: Readonly<Record<string, string>> = {
  block_encryption_mode: 'aes-128-ecb',
  default_week_format: '0',
  div_precision_increment: '4',
  lc_time_names: 'en_US',
  regexp_stack_limit: '8000000',
  regexp_time_limit: '32',
  innodb_default_row_format: 'dynamic',
  innodb_strict_mode: 'ON',
  restrict_fk_on_non_standard_key: 'ON',
  innodb_ft_enable_stopword: 'ON',
  innodb_ft_server_stopword_table: '',
  innodb_ft_user_stopword_table: '',
  innodb_ft_min_token_size: '3',
  innodb_ft_max_token_size: '84',
  ngram_token_size: '2',
};

/** These also change what applications see, and a zone's name needs tables that a new node lacks, so they are not copied. */
const NOT_COPIED: Readonly<Record<string, string>> = {
  default_time_zone: 'SYSTEM',
  explicit_defaults_for_timestamp: 'ON',
};

type Variables = Readonly<Record<string, string>>;

/** Returns those that do not have their default among the source's global `variables`. */
export const unusualSettings = (variables: Variables): readonly [string, string][] =>
  Object.entries(variables).filter(([name, value]) => comparable(USUAL[name] ?? value) !== comparable(value));

const comparable = (value: unknown): string =>
  String(value)
    .toLowerCase()
    .replace(/^(on|true)$/, '1')
    .replace(/^(off|false)$/, '0');

/** Returns the source's values of those that differ on a node with this [mysqld] section, as `name = "value"`. */
export function differingSettings(variables: Variables, settings: UserSettings): readonly string[] {
  const given = new Map(Object.entries(settings).map(([name, value]) => [normaliseSettingName(name), value]));
  const defaults = { ...USUAL, ...NOT_COPIED };
  return Object.entries(variables)
    .map(([name, value]) => [name === 'time_zone' ? 'default_time_zone' : name, value] as const)
    .filter(([name, value]) => name in defaults && comparable(given.get(name) ?? defaults[name]) !== comparable(value))
    .map(([name, value]) => `${name} = "${value}"`);
}
