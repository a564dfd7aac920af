/** The record of the settings that a node's mysqld last served with, and of those that it runs with now. */

import { readFileSync, watchFile } from 'node:fs';
import { join } from 'node:path';
import { writeAtomically } from '../../base/system/durable-file.ts';
import type { UserSettings } from '../../mysqld/settings/my-cnf.ts';
import type { SettingsAt } from '../../mysqld/settings/statement-settings.ts';

export type SettingsRecord = Readonly<{
  /** What mysqld was started with the last time that it went on to serve, and its version then. */
  good: Readonly<{ settings: UserSettings; mysqlVersion: string }> | null;
  /** What the present mysqld was started with. */
  started: UserSettings | null;
  /** `started`, with the changes made by SET GLOBAL since. */
  running: UserSettings;
  /** The variables that have had a cluster-wide value since the start. */
  fromCluster: readonly string[];
  /** mysqld's reason for not starting with the configured settings, while it runs with `good` instead. Else ''. */
  rollback: string;
  /** The unsafe options of the [mysqld] section that mysqld was started without. Earlier releases omit this. */
  ignored?: readonly string[];
  /** See foreign-key-mode.ts. Earlier releases omit this. */
  keepsLoggedCascades?: boolean;
  /** The values that the binlog does not record, oldest first. Each entry after the first is a change. */
  unlogged?: readonly SettingsAt[];
}>;

const EMPTY: SettingsRecord = { good: null, started: null, running: {}, fromCluster: [], rollback: '' };

const fileOf = (dataDir: string): string => join(dataDir, 'run', 'mysqld-settings.json');

/** An empty record if the node has none that can be read. */
export function readSettingsRecord(dataDir: string): SettingsRecord {
  try {
    return { ...EMPTY, ...(JSON.parse(readFileSync(fileOf(dataDir), 'utf8')) as Partial<SettingsRecord>) };
  } catch {
    return EMPTY;
  }
}

export function writeSettingsRecord(dataDir: string, record: SettingsRecord): void {
  writeAtomically(fileOf(dataDir), `${JSON.stringify(record, null, 2)}\n`, 'durable');
}

const WATCH_MS = 1000;

/** Calls `listener` with mysqld's reason whenever the agent falls back to the last good settings. */
export function watchRollbacks(dataDir: string, listener: (reason: string) => void): void {
  let before = '';
  watchFile(fileOf(dataDir), { interval: WATCH_MS, persistent: false }, () => {
    const { rollback } = readSettingsRecord(dataDir);
    if (rollback !== '' && rollback !== before) listener(rollback);
    before = rollback;
  });
}
