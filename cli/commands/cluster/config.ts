import { readFileSync } from 'node:fs';
import { PhxError } from '../../../base/errors.ts';
import { parseToml, readNodeConfig } from '../../../node/config/config.ts';
import { configChecksum } from '../../../node/config/config-checksum.ts';
import { faultsOfFiles } from '../../../node/config/config-files.ts';
import { environmentOfNode, readConfigOfNode } from '../../../node/config/config-of-node.ts';
import { shownSettings, strayVariables } from '../../../node/config/config-shown.ts';
import { absoluteDir, configFileOf, existingCluster } from '../../local/cluster-dir.ts';
import { exampleConfig } from '../../manual/config-md.ts';
import { print, printJson, say } from '../../output.ts';
import { columns } from '../../status-text.ts';
import { restartNodes } from '../node/node-restart.ts';

export type ConfigOptions = Readonly<{ dir: string; config?: string; json?: true }>;

export type ApplyOptions = ConfigOptions & Readonly<{ timeout: number }>;

/** The files to look at: the one that is named, or those of all nodes in the directory. */
function filesOf(flags: ConfigOptions): readonly string[] {
  if (flags.config !== undefined) return [flags.config];
  const dir = absoluteDir(flags.dir);
  return existingCluster(dir).nodes.map(({ id }) => configFileOf(dir, id));
}

/** `phxsql config check`: exits 1 with every fault of every file. */
export async function checkConfig(flags: ConfigOptions): Promise<void> {
  const files = filesOf(flags);
  const faults = faultsOf(files);
  if (flags.json) {
    await printJson({ files, faults });
    process.exit(faults.length > 0 ? 1 : 0);
  }
  requireNone(faults);
  for (const file of files) await print(`${file}: is well`);
}

function requireNone(faults: readonly string[]): void {
  if (faults.length > 0) throw new PhxError('CONFIG_INVALID', faults.join('\n'));
}

function faultsOf(files: readonly string[]): readonly string[] {
  const faults: string[] = [];
  const agreed = new Map<string, string>();
  for (const file of files) {
    try {
      const config = readConfigOfNode(file);
      agreed.set(file, configChecksum(config));
      faults.push(...faultsOfFiles(config));
    } catch (error) {
      if (!(error instanceof PhxError)) throw error;
      faults.push(error.message);
    }
  }
  for (const name of strayVariables(process.env)) say(`${name} in the environment is no setting`);
  // What nodes compare when they meet: with a difference they would refuse each other.
  if (new Set(agreed.values()).size > 1) {
    faults.push(`nodes of one cluster must agree on cluster and [lease]: ${[...agreed.keys()].join(', ')} do not`);
  }
  return faults;
}

/** `phxsql config show` */
export async function showConfig(flags: ConfigOptions): Promise<void> {
  const files = filesOf(flags);
  const all = files.map((file) => {
    const { file: path } = readConfigOfNode(file);
    return {
      file: path,
      settings: shownSettings(parseToml(readFileSync(path, 'utf8'), path), environmentOfNode(path)),
    };
  });
  if (flags.json) return await printJson(all);
  for (const { file, settings } of all) {
    const rows = settings.map(({ name, value, from }) => [name, JSON.stringify(value), from]);
    await print([file, '', ...columns([['setting', 'value', 'from'], ...rows]), ''].join('\n'));
  }
}

export const showExample = (): Promise<void> => print(exampleConfig().trimEnd());

/** `phxsql config apply`: what was edited takes effect, node after node. */
export async function applyConfig(flags: ApplyOptions): Promise<void> {
  requireNone(faultsOf(filesOf(flags)));
  const { config, ...rest } = flags;
  if (config === undefined) return await restartNodes([], { ...rest, all: true });
  await restartNodes([readNodeConfig(config).node], flags);
}
