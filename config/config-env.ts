/** Reads settings from environment variables, which override the file. */
import { parse } from 'smol-toml';
import { settingTables, takes } from './config-schema.ts';
import { typedValue } from './input/values.ts';

/** How a setting is given in the environment. */
export const ENVIRONMENT_OF = 'PHXSQL_<TABLE>_<SETTING>';

/** These tables have no fixed set of single values, so only the file can give them. */
const FILE_ONLY: ReadonlySet<string> = new Set(['nodes', 'mysqld']);
/** Variables that already have another meaning. */
const TAKEN: ReadonlySet<string> = new Set([
  ...['PHXSQL_LOG_LEVEL', 'PHXSQL_MYSQLD', 'PHXSQL_ROOT_PASSWORD'],
  // These are used by deploy/compose.yaml.
  ...['PHXSQL_LISTEN', 'PHXSQL_ROOT_PASSWORD_FILE'],
]);

/**
 * The variable for a setting, such as PHXSQL_PROXY_WORKERS for `workers` in [proxy]. Null if only the file can give it.
 */
export function environmentName(table: string, key: string): string | null {
  if (FILE_ONLY.has(table)) return null;
  const name = `PHXSQL_${table === '' ? '' : `${table.toUpperCase()}_`}${key.toUpperCase()}`;
  return TAKEN.has(name) ? null : name;
}

type Raw = Readonly<Record<string, unknown>>;

/** Lays the environment over the file's settings. `from` maps each overridden setting to its variable. */
export function withEnvironment(
  raw: Raw,
  env: NodeJS.ProcessEnv,
): Readonly<{ raw: Raw; from: ReadonlyMap<string, string> }> {
  const from = new Map<string, string>();
  const result: Record<string, unknown> = { ...raw };
  for (const [table, keys] of settingTables()) {
    for (const key of keys) {
      const name = environmentName(table, key);
      const text = name === null ? undefined : env[name];
      if (name === null || text === undefined || text === '') continue;
      from.set(table === '' ? key : `${table}.${key}`, name);
      if (table === '') result[key] = fromText(table, key, text);
      else result[table] = { ...(result[table] as object | undefined), [key]: fromText(table, key, text) };
    }
  }
  return { raw: from.size === 0 ? raw : result, from };
}

/** Reads the text as TOML if the setting takes that (8, true, ["10.0.0.0/8"]), and else as in the file ("3s", on). */
export function fromText(table: string, key: string, text: string): unknown {
  try {
    const { value } = parse(`value = ${text}`);
    if (takes(table, key, value)) return value;
  } catch {
    // It is not TOML.
  }
  return typedValue(table, key, text);
}
