/** Lists a node's settings for `config show`, each with the source of its value. */
import { distance } from 'fastest-levenshtein';
import type { ClusterSetting } from '../base/cluster-settings.ts';
import { mysqldOptionsOf, withOwnSettings } from './cluster-wide.ts';
import { withDerived } from './config-derived.ts';
import { environmentName, withEnvironment } from './config-env.ts';
import { fileSchema, settingTables } from './config-schema.ts';
import { mergeOptions } from './input/option-names.ts';

/** A setting as it is in effect. */
export type ShownSetting = Readonly<{
  name: string;
  value: unknown;
  /** 'file', 'default', 'cluster' (`phxsql config set`), or the name of an environment variable. */
  from: string;
}>;

/** `raw` is the parsed file, which must be valid. Secrets appear only as the names of their files. */
export function shownSettings(
  raw: Readonly<Record<string, unknown>>,
  env: NodeJS.ProcessEnv,
  cluster: readonly ClusterSetting[] = [],
): readonly ShownSetting[] {
  const { raw: given, from } = withEnvironment(withOwnSettings(raw, cluster), env);
  const effective = withDerived(fileSchema.parse(given)) as Readonly<Record<string, unknown>>;
  const shown: ShownSetting[] = [];
  for (const [table, keys] of settingTables()) {
    if (table === 'nodes') continue;
    for (const key of keys) {
      const name = table === '' ? key : `${table}.${key}`;
      const value = at(effective, table, key);
      if (value === undefined) continue;
      const inFile = at(raw, table, key) === undefined ? 'default' : 'file';
      const source = from.get(name) ?? (cluster.some((each) => each.name === name) ? 'cluster' : inFile);
      shown.push({ name, value, from: source });
    }
  }
  const options = mysqldOptionsOf(cluster);
  const merged = mergeOptions([...Object.entries((effective['mysqld'] ?? {}) as object), ...Object.entries(options)]);
  for (const [key, value] of Object.entries(merged)) {
    shown.push({ name: `mysqld.${key}`, value, from: key in options ? 'cluster' : 'file' });
  }
  const nodes = (effective['nodes'] ?? []) as readonly Readonly<Record<string, unknown>>[];
  for (const [i, node] of nodes.entries()) {
    const written = (raw['nodes'] as readonly Readonly<Record<string, unknown>>[])[i] ?? {};
    for (const [key, value] of Object.entries(node)) {
      shown.push({ name: `nodes[${i + 1}].${key}`, value, from: written[key] === undefined ? 'default' : 'file' });
    }
  }
  return shown;
}

function at(config: Readonly<Record<string, unknown>>, table: string, key: string): unknown {
  if (table === '') return config[key];
  return (config[table] as Readonly<Record<string, unknown>> | undefined)?.[key];
}

/** Environment variables that look like settings but are not. They are probably misspelt. */
export function strayVariables(env: NodeJS.ProcessEnv): readonly string[] {
  const tables = settingTables()
    .map(([table]) => table)
    .filter((table) => table !== '' && table !== 'nodes');
  const known = new Set(settingTables().flatMap(([table, keys]) => keys.map((key) => environmentName(table, key))));
  const names = [...known].filter((name) => name !== null);
  return Object.keys(env).filter((name) => {
    if (known.has(name) || name === 'PHXSQL_LOG_LEVEL' || !/^PHXSQL_/i.test(name)) return false;
    const upper = name.toUpperCase();
    const hasTable = [...tables, 'mysqld', 'nodes'].some((table) => upper.startsWith(`PHXSQL_${table.toUpperCase()}_`));
    return hasTable || names.some((each) => distance(upper, each) <= 2);
  });
}
