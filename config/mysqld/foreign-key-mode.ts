/**
 * Keeps MySQL's own handling of foreign keys in a cluster that an earlier release ran with it.
 *
 * From MySQL 9.6 on, the server runs cascades itself and logs their rows, and some of what it logs gives a replica other
 * data. So innodb_native_foreign_keys is ON by default. But CDC tools then see no cascaded rows, and REPLACE treats
 * children differently, so a cluster that ran without it switches only when an operator says so.
 */
import { existsSync } from 'node:fs';
import type { ClusterSettings, SettingsChange } from '../../base/cluster-settings.ts';
import { atLeast, parseMysqlVersion } from '../../base/mysql-install.ts';
import { NATIVE_FOREIGN_KEYS, NATIVE_FOREIGN_KEYS_SINCE } from '../../mysql/restrictions/mysql-settings.ts';
import { nodePaths } from '../../mysqld/host/files/node-paths.ts';
import { MYSQLD_PREFIX, variableName } from '../input/option-names.ts';
import type { SettingsRecord } from './last-good.ts';

/** It is loose, because a cluster in the middle of an upgrade has nodes whose MySQL does not know it. */
const OPTION = `loose_${NATIVE_FOREIGN_KEYS}`;
export const LOGGED_CASCADES = { [OPTION]: 'OFF' } as const;

/** Whether an earlier release has run this node with a MySQL that logs cascades by default. */
export function ranWithLoggedCascades(dataDir: string, { good }: SettingsRecord, mysqlVersion: string): boolean {
  const version = parseMysqlVersion(good?.mysqlVersion ?? mysqlVersion);
  return existsSync(nodePaths(dataDir).myCnf) && version !== null && atLeast(version, NATIVE_FOREIGN_KEYS_SINCE);
}

/**
 * Returns the change that makes such a node's mode a cluster-wide setting, or null if there is one. Nodes that join later
 * then behave the same, and `phxsql config list` shows it.
 */
export function changeToLoggedCascades({ version, values }: ClusterSettings): SettingsChange | null {
  const isSet = values.some(({ name }) => variableName(name.slice(MYSQLD_PREFIX.length)) === NATIVE_FOREIGN_KEYS);
  return isSet ? null : { version, set: [{ name: `${MYSQLD_PREFIX}${OPTION}`, value: 'OFF' }], unset: [] };
}
