/** Keeps a running node's configuration up to date with its file (SIGHUP) and with the cluster-wide settings. */

import { isDeepStrictEqual } from 'node:util';
import { type ClusterSettings, NO_CLUSTER_SETTINGS } from '../base/cluster-settings.ts';
import { reasonOf } from '../base/errors.ts';
import type { Logger } from '../base/ports.ts';
import { cacheSettings, configWithClusterSettings } from './cluster-wide.ts';
import { type NodeConfig, nodeConfigOf } from './config.ts';
import { RELOADED } from './config-schema.ts';
import { type ShownSetting, shownSettings } from './config-shown.ts';
import { ignoredInput } from './ignored-input.ts';
import type { Settings } from './input/lenient-toml.ts';
import { readSettingsFile } from './input/settings-file.ts';

/** The settings that changed: `taken` are in effect, and `waiting` need a restart of the node. */
export type Reload = Readonly<{ taken: readonly string[]; waiting: readonly string[] }>;

/** Compares two lists as `phxsql config show` prints them. */
export function reloadOf(before: readonly ShownSetting[], after: readonly ShownSetting[]): Reload {
  const [old, now] = [before, after].map((list) => new Map(list.map(({ name, value }) => [name, value])));
  // A derived default is not reported apart from the setting that it follows.
  const said = [...before, ...after].filter(({ from }) => from !== 'default');
  const names = [...new Set(said.map(({ name }) => name))];
  const changed = names.filter((name) => !isDeepStrictEqual(old?.get(name), now?.get(name)));
  return {
    taken: changed.filter((name) => RELOADED.has(name)),
    waiting: changed.filter((name) => !RELOADED.has(name)),
  };
}

/** The settings that the node started with, with the present values of the reloadable ones. */
function withReloaded(started: Settings, now: Settings): Settings {
  const result: Record<string, unknown> = { ...started };
  for (const name of RELOADED) {
    const [table = '', key = ''] = name.split('.');
    const { [key]: _, ...rest } = (result[table] ?? {}) as Settings;
    const given = ((now[table] ?? {}) as Settings)[key];
    result[table] = given === undefined ? rest : { ...rest, [key]: given };
  }
  return result;
}

/** The supervisor's copy of the configuration. */
export class ReloadedFile {
  readonly #file: string;
  readonly #log: Logger;
  /** The settings in use. A change that waits for a restart is therefore reported at every reload. */
  #settings: Settings;
  #cluster = NO_CLUSTER_SETTINGS;

  constructor(file: string, log: Logger) {
    this.#file = file;
    this.#log = log;
    this.#settings = readSettingsFile(file).settings;
  }

  get clusterSettings(): ClusterSettings {
    return this.#cluster;
  }

  /** Returns true if a reload and a restart of mysqld and its agent are not enough to take the settings of `next`. */
  differsBeyondMysqld(next: ReloadedFile): boolean {
    const rest = (settings: Settings): unknown => ({
      ...nodeConfigOf(settings, this.#file),
      mysqld: null,
      server: null,
      memoryBytes: null,
    });
    try {
      return !isDeepStrictEqual(rest(withReloaded(this.#settings, next.#settings)), rest(next.#settings));
    } catch {
      return true; // The old settings name a file that is gone, or do not fit the reloaded ones.
    }
  }

  /** The configuration with newer cluster-wide settings. Null: it stays as it is. */
  withClusterSettings(cluster: ClusterSettings): NodeConfig | null {
    // After a restart binlogsvr replays the log, and passes through versions that the node has already had.
    if (cluster.version <= this.#cluster.version) return null;
    let config: NodeConfig | null = null;
    try {
      config = configWithClusterSettings(this.#settings, this.#file, cluster);
      this.#cluster = cluster;
      cacheSettings(config.dataDir, cluster);
    } catch (error) {
      const what = config === null ? 'apply' : 'save a copy of';
      this.#log.event('node', `cannot ${what} the cluster-wide settings`, { reason: reasonOf(error) });
    }
    return config;
  }

  /**
   * Reads the file again and returns the new configuration, or null if the file is invalid. Changes that wait for a
   * restart of the node are left out, so a component that is restarted alone does not get them early.
   */
  reload(): NodeConfig | null {
    try {
      const said = readSettingsFile(this.#file).settings;
      nodeConfigOf(said, this.#file); // The whole file must be valid.
      const settings = withReloaded(this.#settings, said);
      const config = configWithClusterSettings(settings, this.#file, this.#cluster);
      const { taken, waiting } = reloadOf(shownSettings(this.#settings, process.env), shownSettings(said, process.env));
      for (const warning of ignoredInput(config)) this.#log.warn(warning);
      this.#log.event('node', 'configuration read again', { taken, takenWithNextStart: waiting });
      this.#settings = settings;
      return config;
    } catch (error) {
      this.#log.event('node', 'configuration not read again, because the file is invalid', { reason: reasonOf(error) });
      return null;
    }
  }
}
