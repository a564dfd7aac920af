/** Checks the [mysqld] sections of nodes against their data directories and against mysqld, before anything starts. */
import { existsSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import type { MysqlInstall } from '../../base/mysql-install.ts';
import { readText } from '../../base/system/text-file.ts';
import { nodePaths } from '../../mysqld/host/files/node-paths.ts';
import type { UserSettings } from '../../mysqld/settings/my-cnf.ts';
import type { NodeConfig } from '../config.ts';
import { withLine } from '../input/lenient-toml.ts';
import { FIXED_NAMES, fixedSettingFaults, fixedSettingsOf } from '../mysqld/fixed-settings.ts';
import { readSettingsRecord } from '../mysqld/last-good.ts';
import { ignoredLine, unsafeSettings } from '../mysqld/unsafe-settings.ts';
import { type Verdict, validateWithMysqld } from '../mysqld/validate.ts';
import { mysqlFileOfNode, readMysqlInstall } from '../node-dir.ts';
import { findMysqld } from './mysql-provision.ts';

/** The MySQL server that the node runs, or would run if it has never started. */
export async function mysqlOfNode(config: NodeConfig, progress: (line: string) => void): Promise<MysqlInstall> {
  const isKnown = config.mysqlInstallFile !== null || existsSync(mysqlFileOfNode(config));
  return isKnown ? readMysqlInstall(config) : await findMysqld({ env: process.env, progress });
}

/**
 * Each fault and each warning names its file. mysqld is not run for a section that is empty, that it has already served
 * with, or that it has just judged for another node.
 */
export async function checkMysqldSettings(
  configs: readonly NodeConfig[],
  installOf: (config: NodeConfig) => Promise<MysqlInstall>,
): Promise<Verdict> {
  const faults: string[] = [];
  const warnings: string[] = [];
  const judged = new Map<string, Verdict>();
  const withMysql = configs.filter((config) => config.join?.kind !== 'witness');
  for (const config of withMysql) {
    const { file, dataDir, server } = config;
    const { mysqld, ignored } = withoutOldUnsafe(config.mysqld, dataDir);
    warnings.push(...ignored.map((warning) => `${file}: ${warning}`));
    const { good } = readSettingsRecord(dataDir);
    const found = [...fixedSettingFaults(mysqld, nodePaths(dataDir).datadir, good?.settings ?? null)];
    if (Object.keys(mysqld).length > 0) {
      const install = await installOf(config);
      const served = good?.mysqlVersion === install.version ? good.settings : {};
      if (Object.entries(mysqld).some(([name, value]) => !isDeepStrictEqual(served[name], value))) {
        const key = JSON.stringify([install.command, mysqld, server.components]);
        const verdict = judged.get(key) ?? (await validateWithMysqld(install, mysqld, server.components));
        judged.set(key, verdict);
        found.push(...verdict.faults);
        warnings.push(...verdict.warnings.map((warning) => `${file}: ${warning}`));
      }
    }
    faults.push(...found.map((fault) => `${file}: ${withLine(fault, readText(file))}`));
  }
  return { faults: faults.length > 0 ? faults : disagreements(withMysql), warnings };
}

/**
 * Takes out the unsafe options that the node in `dataDir` has had before. They must not keep it from starting, so they
 * are only warned of, in `ignored`. New ones stay, and validation refuses them.
 */
export function withoutOldUnsafe(
  settings: UserSettings,
  dataDir: string,
): Readonly<{ mysqld: UserSettings; ignored: readonly string[] }> {
  const known = readSettingsRecord(dataDir).ignored;
  const hasData = existsSync(nodePaths(dataDir).datadir);
  const old = unsafeSettings(settings).filter(({ name }) => known?.includes(name) ?? hasData);
  return {
    mysqld: Object.fromEntries(Object.entries(settings).filter(([option]) => !old.some(({ name }) => name === option))),
    ignored: old.map(ignoredLine),
  };
}

/** A node clones its data from another one, so all need the same fixed settings. */
function disagreements(configs: readonly NodeConfig[]): readonly string[] {
  return FIXED_NAMES.flatMap((name) => {
    const values = configs.map(({ mysqld }) => fixedSettingsOf(mysqld)[name]);
    if (new Set(values).size <= 1) return [];
    const each = configs.map(({ file }, i) => `${values[i]} in ${file}`);
    return [`mysqld.${name} must be the same on all nodes, but is ${each.join(', ')}`];
  });
}
