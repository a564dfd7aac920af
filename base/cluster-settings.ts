/** The settings that `phxsql config set` stores in the replicated log for all nodes. */

/**
 * `name` includes the table: `mysqld.max_connections`, `log.keep_hours`. `value` is the text that the operator gave.
 */
export type ClusterSetting = Readonly<{ name: string; value: string }>;

/** `version` counts the changes, and is 0 before the first. `values` is sorted by name. */
export type ClusterSettings = Readonly<{ version: number; values: readonly ClusterSetting[] }>;

export const NO_CLUSTER_SETTINGS: ClusterSettings = { version: 0, values: [] };

/** It applies only to the version that it names, so a duplicate or a concurrent change is refused. */
export type SettingsChange = Readonly<{ version: number; set: readonly ClusterSetting[]; unset: readonly string[] }>;

/** What a node has made of its settings. */
export type SettingsReport = Readonly<{
  /** The version of the cluster-wide settings that the node has dealt with. */
  version: number;
  /** Settings that MySQL reads only when it starts. */
  pendingRestart: readonly string[];
  failures: readonly Readonly<{ name: string; reason: string }>[];
  /** The settings that the node's environment overrides, which is no failure. */
  overridden?: readonly Readonly<{ name: string; reason: string }>[];
  /** Why mysqld does not start with the configured settings, while it runs with the last good ones. Else ''. */
  rollback: string;
  /** When this node changed settings that the binlog does not record, as JSON. It is left out if it never has. */
  unloggedChanges?: string;
}>;

/** From binlogsvr to the supervisor, when binlogsvr starts and after each change. */
export type ClusterSettingsMessage = Readonly<{ kind: 'clusterSettings'; settings: ClusterSettings }>;

export const isClusterSettingsMessage = (message: unknown): message is ClusterSettingsMessage =>
  typeof message === 'object' && message !== null && (message as { kind?: unknown }).kind === 'clusterSettings';

export function afterChange({ version, values }: ClusterSettings, { set, unset }: SettingsChange): ClusterSettings {
  const byName = new Map(values.map(({ name, value }) => [name, value]));
  for (const name of unset) byName.delete(name);
  for (const { name, value } of set) byName.set(name, value);
  const sorted = [...byName].toSorted(([a], [b]) => (a < b ? -1 : 1));
  return { version: version + 1, values: sorted.map(([name, value]) => ({ name, value })) };
}
