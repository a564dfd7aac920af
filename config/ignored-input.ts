/**
 * Finds what a node was given, in its files or its environment, and does not use. A node logs this whenever it reads
 * its configuration. It is no warning of `status`, because a node that includes a stock my.cnf is healthy.
 */
import { existsSync } from 'node:fs';
import { PhxError } from '../base/errors.ts';
import { readText } from '../base/system/text-file.ts';
import { parsePassword } from '../base/text/secret-text.ts';
import { overriddenByEnvironment, readCachedSettings } from './cluster-wide.ts';
import type { NodeConfig } from './config.ts';
import { withEnvironment } from './config-env.ts';
import { strayVariables } from './config-shown.ts';
import type { Settings } from './input/lenient-toml.ts';
import { plainName } from './input/option-names.ts';
import { readSettingsFile } from './input/settings-file.ts';
import { isTable } from './input/values.ts';

/** Returns one warning for each. */
export function ignoredInput(config: NodeConfig, env: NodeJS.ProcessEnv = process.env): readonly string[] {
  const { file, dataDir, rootPasswordFile } = config;
  const { settings, warnings } = readSettingsFile(file);
  const { values } = readCachedSettings(dataDir);
  const stored = values.map(({ name }) => plainName(name));
  const ofBackup = [...new Set([...namesIn(withEnvironment(settings, env).raw), ...stored])].filter((name) =>
    name.startsWith('backup.'),
  );
  return [
    ...warnings,
    ...namesIn(settings)
      .filter((name) => stored.includes(plainName(name)))
      .map(
        (name) =>
          `${file}: ${name} is overridden by a cluster-wide setting. \`phxsql config unset ${name}\` removes that.`,
      ),
    ...overriddenByEnvironment(values, env).map(
      ({ name, reason }) => `The cluster-wide setting ${name} is not in effect: ${reason}.`,
    ),
    ...(ofBackup.includes('backup.target') ? [] : ofBackup).map(
      (name) => `${name} has no effect without backup.target, and no backups are taken.`,
    ),
    ...strayVariables(env).map((name) => `${name} in the environment is not a setting.`),
    ...['listen', 'root_password_file']
      .filter((key) => env[`PHXSQL_${key.toUpperCase()}`])
      .map((key) => `Only the Compose file reads PHXSQL_${key.toUpperCase()}. For a node, set ${key} in its file.`),
    ...(holdsOtherPassword(rootPasswordFile, env['PHXSQL_ROOT_PASSWORD'])
      ? [
          `PHXSQL_ROOT_PASSWORD is ignored, because ${rootPasswordFile} has another password. Change it with \`phxsql account admin set\`.`,
        ]
      : []),
  ];
}

const namesIn = (settings: Settings): readonly string[] =>
  Object.entries(settings).flatMap(([table, values]) =>
    isTable(values) ? Object.keys(values).map((key) => `${table}.${key}`) : [],
  );

function holdsOtherPassword(file: string, given = ''): boolean {
  if (given.trim() === '' || !existsSync(file)) return false;
  try {
    return parsePassword(readText(file), file) !== given.trim();
  } catch (error) {
    if (error instanceof PhxError) return false; // `config check` reports a file that cannot be used.
    throw error;
  }
}
