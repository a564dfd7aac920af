// Finds the [backup] settings of the cluster that a command is about.

import { existsSync } from 'node:fs';
import type { BackupConfig } from '../../../node/config/backup-schema.ts';
import { configWithClusterSettings, readCachedSettings } from '../../../node/config/cluster-wide.ts';
import { readNodeConfig } from '../../../node/config/config.ts';
import { readSettingsFile } from '../../../node/config/input/settings-file.ts';
import { absoluteDir, configFileOf, existingCluster } from '../../local/cluster-dir.ts';
import type { Where } from '../../status-source.ts';

/** It includes what `phxsql config set` has set. Returns null if there is no target, or no cluster in the directory. */
export function configuredBackup({ dir, config }: Partial<Where>): BackupConfig | null {
  const file = config ?? firstNodeIn(dir);
  if (file === undefined) return null;
  const { dataDir, file: path } = readNodeConfig(file);
  return configWithClusterSettings(readSettingsFile(path).settings, path, readCachedSettings(dataDir)).backup;
}

function firstNodeIn(dir: string | undefined): string | undefined {
  if (dir === undefined || !existsSync(dir)) return undefined;
  const [node] = existingCluster(absoluteDir(dir)).nodes;
  return node === undefined ? undefined : configFileOf(absoluteDir(dir), node.id);
}
