/** Reads the arguments of `phxsql config set` and `phxsql config unset`. */

import type { ClusterSetting } from '../../../base/cluster-settings.ts';
import { PhxError } from '../../../base/errors.ts';
import { RELOADED, settingTables } from '../../../config/config-schema.ts';
import { MYSQLD_PREFIX, plainName, variableName } from '../../../config/input/option-names.ts';
import { FIXED_NAMES } from '../../../config/mysqld/fixed-settings.ts';
import { nearest } from '../../../config/nearest.ts';
import { refusalOf } from '../../../mysql/restrictions/mysql-settings.ts';

/** Hooks name programs of one host, and `chaos.allow` is each node's own consent, so they stay in the files. */
const CLUSTER_WIDE: readonly string[] = [...RELOADED].filter((name) => !/^(hooks\.on_|chaos\.)/.test(name));

/** Such a value is no password, even if the option's name ends like one, as mysql_native_password does. */
const SWITCH = /^(on|off|true|false|0|1|force|force_plus_permanent|)$/i;

const refused = (message: string, hint: string): PhxError => new PhxError('CONFIG_INVALID', message, { hint });

/** The name in the log. A name without one of PhxSQL's tables in front is an option of mysqld. */
export function storedName(given: string): string {
  const name = given.trim().toLowerCase().replaceAll('-', '_');
  if (!/^[a-z0-9]\w*(\.\w+)*$/.test(name)) {
    throw refused(`"${given}" is not the name of a setting.`, 'Examples: max_connections, log.keep_hours');
  }
  const hasTable = name.startsWith(MYSQLD_PREFIX) || settingTables().some(([table]) => name.startsWith(`${table}.`));
  return hasTable ? name : `${MYSQLD_PREFIX}${name}`;
}

/** @throws PhxError CONFIG_INVALID */
export function parseAssignments(args: readonly string[]): readonly ClusterSetting[] {
  const settings = args.map((arg) => {
    const [, key, text] = /^([^=]+)=(.*)$/s.exec(arg) ?? [];
    if (key === undefined || text === undefined) {
      throw refused(`"${arg}" is not KEY=VALUE.`, 'Write it without spaces: phxsql config set max_connections=500');
    }
    const setting = { name: storedName(key), value: text.trim().replace(/^(["'])(.*)\1$/, '$2') };
    requireClusterWide(setting);
    return setting;
  });
  const names = settings.map(({ name }) => plainName(name));
  const twice = names.find((name, i) => names.indexOf(name) !== i);
  if (twice !== undefined) throw refused(`${twice} is given twice.`, 'Give each setting once.');
  return settings;
}

function requireClusterWide({ name, value }: ClusterSetting): void {
  if (CLUSTER_WIDE.includes(name)) return;
  const inFile = 'Set it in node.toml, and run `phxsql config apply`.';
  const tables = settingTables();
  if (!name.startsWith(MYSQLD_PREFIX)) {
    const exists = tables.some(([table, keys]) => keys.some((key) => `${table}.${key}` === name));
    if (exists) throw refused(`${name} cannot be set for the whole cluster.`, inFile);
    const close = nearest(name, CLUSTER_WIDE);
    throw refused(
      `${name}: no such setting.`,
      close === null ? `Valid: ${CLUSTER_WIDE.join(', ')}` : `Did you mean ${close}?`,
    );
  }
  const option = name.slice(MYSQLD_PREFIX.length);
  const refusal = refusalOf(option, value);
  if (refusal !== null)
    throw refused(`${name} may not be set (${refusal}).`, 'The cluster manages this option itself.');
  if (/_(password|pwd|secret|secret_id)$/.test(variableName(option)) && !SWITCH.test(value))
    throw refused(`${name} is a password, which the log and the events would show.`, inFile);
  if (FIXED_NAMES.some((fixed) => fixed === variableName(option))) {
    throw refused(
      `${name} cannot change, because MySQL fixes it when it creates the data directory.`,
      'Create a new cluster with it in --settings, and load a dump into that.',
    );
  }
  // The unit at the end of these names is PhxSQL's; no option of mysqld has it.
  const own = /_(ms|hours|gib)$/.test(option) ? tables.find(([, keys]) => keys.includes(option))?.[0] : undefined;
  if (own !== undefined) throw refused(`${option} is not an option of mysqld.`, `Did you mean ${own}.${option}?`);
}
