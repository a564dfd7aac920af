/**
 * The settings that phxsql writes into the file of a new node. They are written there instead of being defaults, so
 * that an upgrade does not change how an existing cluster behaves.
 */
import { existsSync, readFileSync } from 'node:fs';
import { isLoopback } from '../../base/topology.ts';
import { parseLenientToml, type Settings } from '../../config/input/lenient-toml.ts';
import { isTable, parseSwitch } from '../../config/input/values.ts';

/** Adds a setting to a table, unless the user has given it. The user's last table stays the last in the file. */
function withDefault(settings: Settings, table: string, key: string, value: unknown): Settings {
  const given = settings[table];
  return { [table]: {}, ...settings, [table]: { [key]: value, ...(isTable(given) ? given : {}) } };
}

/** Distinct ids make every connection slower to prevent a rare misdirected KILL, so new clusters do without them. */
export const withoutDistinctIds = (settings: Settings): Settings =>
  withDefault(settings, 'proxy', 'distinct_connection_ids', false);

/** Ids are only distinct if all nodes keep them so. A later node therefore follows the first of the files that exists. */
export function withIdsOfCluster(settings: Settings, configFiles: readonly string[]): Settings {
  const file = configFiles.find((each) => existsSync(each));
  if (file === undefined) return withoutDistinctIds(settings);
  const { proxy } = parseLenientToml(readFileSync(file, 'utf8'), file);
  const isOff = isTable(proxy) && parseSwitch(proxy['distinct_connection_ids']) === false;
  return isOff ? withoutDistinctIds(settings) : settings;
}

/**
 * The files are written on another machine than the host, so the node measures its memory when it starts. A node on a
 * loopback address shares its machine, and keeps the small defaults.
 */
export const withHostMemory = (settings: Settings, host: string): Settings =>
  isLoopback(host) ? settings : withDefault(settings, 'server', 'memory', 'auto');
