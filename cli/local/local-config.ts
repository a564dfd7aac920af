/** Reads the configuration of a node on this machine, with what `phxsql config set` has set. */
import { existsSync } from 'node:fs';
import { configWithClusterSettings, readCachedSettings } from '../../config/cluster-wide.ts';
import { type NodeConfig, readNodeConfig } from '../../config/config.ts';
import { readSettingsFile } from '../../config/input/settings-file.ts';
import type { Where } from '../status-source.ts';
import { absoluteDir, configFileOf, existingCluster } from './cluster-dir.ts';

/** In a directory it takes `node`, or else the first one. Returns null if the directory does not exist. */
export function localConfig({ dir, config }: Partial<Where>, node?: number): NodeConfig | null {
  const file = config ?? nodeFileIn(dir, node);
  if (file === undefined) return null;
  const { dataDir, file: path } = readNodeConfig(file);
  return configWithClusterSettings(readSettingsFile(path).settings, path, readCachedSettings(dataDir));
}

function nodeFileIn(dir: string | undefined, node: number | undefined): string | undefined {
  if (dir === undefined || !existsSync(dir)) return undefined;
  const id = node ?? existingCluster(absoluteDir(dir)).nodes[0]?.id;
  return id === undefined ? undefined : configFileOf(absoluteDir(dir), id);
}
