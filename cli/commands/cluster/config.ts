/** `phxsql config check`, `show`, `example` and `apply`: the commands for nodes' configuration files. */

import { adviceOf, PhxError } from '../../../base/errors.ts';
import { configWithClusterSettings, readCachedSettings } from '../../../config/cluster-wide.ts';
import { type NodeConfig, readNodeConfig } from '../../../config/config.ts';
import { configChecksum } from '../../../config/config-checksum.ts';
import { faultsOfFiles } from '../../../config/config-files.ts';
import { shownSettings, strayVariables } from '../../../config/config-shown.ts';
import { ignoredInput } from '../../../config/ignored-input.ts';
import { readSettingsFile } from '../../../config/input/settings-file.ts';
import { checkMysqldSettings, mysqlOfNode } from '../../../config/install/config-check.ts';
import { requireNoFaults, type Verdict } from '../../../config/mysqld/validate.ts';
import { environmentOfNode, readConfigOfNode } from '../../../node/process/config-of-node.ts';
import type { ClusterClient } from '../../cluster-client.ts';
import { absoluteDir, configFileOf, existingCluster } from '../../local/cluster-dir.ts';
import { exampleConfig } from '../../manual/config-md.ts';
import { print, printJson, say } from '../../output.ts';
import { columns } from '../../status-text.ts';
import { restartNodes } from '../node/node-restart.ts';

export type ConfigOptions = Readonly<{ dir: string; config?: string; json?: true }>;

export type ApplyOptions = ConfigOptions & Readonly<{ timeout: number; yes?: true }>;

/** The file that --config names, or else the files of all nodes in the directory. */
export function filesOf(flags: ConfigOptions): readonly string[] {
  if (flags.config !== undefined) return [flags.config];
  const dir = absoluteDir(flags.dir);
  return existingCluster(dir).nodes.map(({ id }) => configFileOf(dir, id));
}

/** `phxsql config check` exits with 1 and lists every fault of every file. */
export async function checkConfig(_: ClusterClient, flags: ConfigOptions): Promise<number> {
  const files = filesOf(flags);
  const verdict = await judge(files);
  if (flags.json) {
    await printJson({ files, ...verdict });
    return verdict.faults.length > 0 ? 1 : 0;
  }
  requireNoFaults(verdict, say);
  for (const file of files) await print(`${file}: is valid`);
  return 0;
}

async function judge(files: readonly string[]): Promise<Verdict> {
  const faults: string[] = [];
  const warnings = strayVariables(process.env).map((name) => `${name} in the environment is not a setting.`);
  const configs: NodeConfig[] = [];
  for (const file of files) {
    try {
      const config = readConfigOfNode(file);
      configs.push(config);
      faults.push(...faultsOfFiles(config));
      warnings.push(...config.warnings, ...ignoredInput(config, environmentOfNode(file)));
    } catch (error) {
      if (!(error instanceof PhxError)) throw error;
      faults.push(adviceOf(error));
    }
  }
  // Nodes compare these settings when they connect, and refuse each other if they differ.
  if (new Set(configs.map(configChecksum)).size > 1) {
    faults.push(`All nodes must agree on cluster and [lease], but these files differ: ${files.join(', ')}`);
  }
  const mysqld = await checkMysqldSettings(configs, (config) => mysqlOfNode(config, say));
  return { faults: [...faults, ...mysqld.faults], warnings: [...new Set([...warnings, ...mysqld.warnings])] };
}

/** `phxsql config show` */
export async function showConfig(flags: ConfigOptions): Promise<void> {
  const files = filesOf(flags);
  const all = files.map((file) => {
    const { file: path, dataDir } = readConfigOfNode(file);
    const { settings } = readSettingsFile(path);
    const cluster = readCachedSettings(dataDir);
    const { failures } = configWithClusterSettings(settings, path, cluster).clusterWide;
    const taken = cluster.values.filter(({ name }) => !failures.some((failure) => failure.name === name));
    return {
      file: path,
      settings: shownSettings(settings, environmentOfNode(path), taken),
    };
  });
  if (flags.json) return await printJson(all);
  for (const { file, settings } of all) {
    const rows = settings.map(({ name, value, from }) => [name, JSON.stringify(value), from]);
    await print([file, '', ...columns([['setting', 'value', 'from'], ...rows]), ''].join('\n'));
  }
}

export const showExample = (): Promise<void> => print(exampleConfig().trimEnd());

/** `phxsql config apply` checks the files and restarts the nodes one by one. */
export async function applyConfig(cluster: ClusterClient, flags: ApplyOptions): Promise<number> {
  requireNoFaults(await judge(filesOf(flags)), say);
  const { config, ...rest } = flags;
  if (config === undefined) return await restartNodes(cluster, undefined, { ...rest, all: true, appliesConfig: true });
  return await restartNodes(cluster, readNodeConfig(config).node, { ...flags, appliesConfig: true });
}
