/**
 * Compares and merges options of mysqld, whose names have several spellings. The agent loads this file, so it stays
 * small.
 */

/** What the name of a cluster-wide setting begins with if it is an option of mysqld. */
export const MYSQLD_PREFIX = 'mysqld.';

/** mysqld adds up the values of these options. For every other option the last value wins. */
export const REPEATABLE: ReadonlySet<string> = new Set(['plugin_load_add', 'performance_schema_instrument']);

/** The name of the variable behind an option: `Loose-Max-Connections` is `max_connections`. */
export const variableName = (option: string): string =>
  option
    .toLowerCase()
    .replaceAll('-', '_')
    .replace(/^(?:loose_)+/, '');

/** The same for all spellings of a stored name, and the name that nodes report. */
export const plainName = (name: string): string =>
  name.startsWith(MYSQLD_PREFIX) ? `${MYSQLD_PREFIX}${variableName(name.slice(MYSQLD_PREFIX.length))}` : name;

/** Later options override earlier ones, however their names are spelt. */
export function mergeOptions<T>(entries: readonly (readonly [string, T])[]): Record<string, T> {
  const merged = new Map<string, readonly [string, T]>();
  for (const [name, value] of entries) {
    const variable = variableName(name);
    const before = merged.get(variable);
    merged.delete(variable);
    const adds = before !== undefined && REPEATABLE.has(variable);
    merged.set(variable, [name, adds ? ([...new Set([before[1], value].flat().map(String))] as T) : value]);
  }
  return Object.fromEntries(merged.values());
}

export const byVariable = <T>(options: Readonly<Record<string, T>>): Map<string, T> =>
  new Map(Object.entries(options).map(([name, value]) => [variableName(name), value]));
