/**
 * Gives the cluster-wide settings their meaning on one node: they override its file, and its environment overrides
 * them.
 */

import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import * as z from 'zod';
import {
  type ClusterSetting,
  type ClusterSettings,
  NO_CLUSTER_SETTINGS,
  type SettingsReport,
} from '../base/cluster-settings.ts';
import { PhxError } from '../base/errors.ts';
import { writeAtomically } from '../base/system/durable-file.ts';
import { checkUserSettings, type UserSettings } from '../mysqld/settings/my-cnf.ts';
import { type NodeConfig, nodeConfigOf } from './config.ts';
import { environmentName, fromText } from './config-env.ts';
import type { Settings } from './input/lenient-toml.ts';
import { cleanOption } from './input/mysqld-section.ts';
import { MYSQLD_PREFIX } from './input/option-names.ts';

export const isMysqldSetting = ({ name }: Pick<ClusterSetting, 'name'>): boolean => name.startsWith(MYSQLD_PREFIX);

export function mysqldOptionsOf(values: readonly ClusterSetting[]): UserSettings {
  const options = values
    .filter(isMysqldSetting)
    .map(({ name, value }) => cleanOption([name.slice(MYSQLD_PREFIX.length), value]));
  return Object.fromEntries(options) as UserSettings;
}

/** `settings` with those of `values` that are PhxSQL's own. */
export function withOwnSettings(settings: Settings, values: readonly ClusterSetting[]): Settings {
  const result: Record<string, unknown> = { ...settings };
  for (const { name, value } of values.filter((each) => !isMysqldSetting(each))) {
    const [table = '', key = ''] = name.split('.');
    result[table] = { ...(result[table] as Settings | undefined), [key]: fromText(table, key, value) };
  }
  return result;
}

/**
 * The node's configuration with the cluster-wide settings. One that this node cannot take, because of its own file or
 * because its release does not know it, is left out and reported. It must never keep a node from starting.
 *
 * @throws PhxError CONFIG_INVALID if the configuration is invalid even without them
 */
export function configWithClusterSettings(settings: Settings, file: string, cluster: ClusterSettings): NodeConfig {
  const configWith = (values: readonly ClusterSetting[]): NodeConfig => {
    checkUserSettings(mysqldOptionsOf(values));
    return nodeConfigOf(withOwnSettings(settings, values), file);
  };
  const faultWith = (values: readonly ClusterSetting[]): string | null => {
    try {
      configWith(values);
      return null;
    } catch (error) {
      if (error instanceof PhxError) return error.message;
      throw error;
    }
  };
  let taken = cluster.values;
  const failures: { name: string; reason: string }[] = [];
  if (faultWith(taken) !== null) {
    taken = [];
    for (const setting of cluster.values) {
      const reason = faultWith([...taken, setting]);
      if (reason === null) taken = [...taken, setting];
      else failures.push({ name: setting.name, reason });
    }
  }
  const overridden = overriddenByEnvironment(taken, process.env);
  return {
    ...configWith(taken),
    clusterWide: { version: cluster.version, mysqld: mysqldOptionsOf(taken), failures, overridden },
  };
}

/** Returns the cluster-wide settings to which the environment gives another value. */
export function overriddenByEnvironment(
  values: readonly ClusterSetting[],
  env: NodeJS.ProcessEnv,
): SettingsReport['failures'] {
  return values.flatMap(({ name, value }) => {
    const [table = '', key = ''] = name.split('.');
    const variable = environmentName(table, key);
    const text = variable === null ? undefined : env[variable];
    if (!text || isDeepStrictEqual(fromText(table, key, text), fromText(table, key, value))) return [];
    return [{ name, reason: `${variable} in the node's environment overrides it` }];
  });
}

const cacheOf = (dataDir: string): string => join(dataDir, 'run', 'cluster-settings.json');

const cacheSchema = z.object({ version: z.int(), values: z.array(z.object({ name: z.string(), value: z.string() })) });

/** The node's copy of the settings, which it needs before its log is open. The log is the authority. */
export function readCachedSettings(dataDir: string): ClusterSettings {
  try {
    return cacheSchema.parse(JSON.parse(readFileSync(cacheOf(dataDir), 'utf8')));
  } catch {
    return NO_CLUSTER_SETTINGS;
  }
}

export function cacheSettings(dataDir: string, settings: ClusterSettings): void {
  writeAtomically(cacheOf(dataDir), `${JSON.stringify(settings, null, 2)}\n`, 'durable');
}

/** A node without a log may be about to join another cluster. */
export function dropCacheWithoutLog(dataDir: string): void {
  if (!existsSync(join(dataDir, 'store'))) dropCachedSettings(dataDir);
}

export function dropCachedSettings(dataDir: string): void {
  rmSync(cacheOf(dataDir), { force: true });
}
