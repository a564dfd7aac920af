/** The settings that change what a statement does. */
import { type UserSettings, valuesOf } from './my-cnf.ts';
import { DEFAULTS, normaliseSettingName, PINNED } from './mysql-settings.ts';

/** The options that decide whether MySQL accepts DDL, what that builds, and what a table's expressions compute. */
const OF_DDL = new RegExp(
  `^(${[
    'character_set_server|collation_server|sql_mode|explicit_defaults_for_timestamp|max_allowed_packet',
    'sql_require_primary_key|sql_generate_invisible_primary_key|restrict_fk_on_non_standard_key|plugin_load_add',
    'innodb_(strict_mode|default_row_format|native_foreign_keys|ft_m.._token_size)|ngram_token_size',
    'innodb_(file_per_table|ft_enable_stopword|ft_(server|user)_stopword_table)|regexp_(stack|time)_limit',
    'block_encryption_mode|default_week_format|div_precision_increment|lc_time_names',
    'log_bin_trust_function_creators|disabled_storage_engines|mysql_native_password|authentication_policy',
  ].join('|')})$`,
);

/** Returns those options as a node with this [mysqld] section has them, for the command line of a private server. */
export function ddlArgs(settings: UserSettings): readonly string[] {
  const ours = [...DEFAULTS, ...PINNED].map(({ name, value }) => [name, value] as const);
  return [...ours, ...Object.entries(settings)]
    .filter(([name]) => OF_DDL.test(normaliseSettingName(name)))
    .flatMap(([name, value]) => valuesOf(value).map((text) => `--loose-${name.replace(/^loose[-_]/, '')}=${text}`));
}
