/** Combines the file of `phxsql init --settings` with what the first node's data needs. */
import { PhxError } from '../../../base/errors.ts';
import type { MysqlInstall } from '../../../base/mysql-install.ts';
import type { Settings } from '../../../config/input/lenient-toml.ts';
import { requireNoFaults, validateWithMysqld } from '../../../config/mysqld/validate.ts';
import { normaliseSettingName } from '../../../mysql/restrictions/mysql-settings.ts';
import { readGivenSettings } from '../../local/shared-settings.ts';
import { say } from '../../output.ts';

/** A faulty file is only warned of, because earlier releases accepted any file here. */
export async function usableSettings(file: string | undefined, install: MysqlInstall): Promise<Settings> {
  if (file === undefined) return {};
  try {
    const given = readGivenSettings(file);
    const { faults, warnings } = await validateWithMysqld(install, given.mysqld, given.server.components);
    requireNoFaults({ faults, warnings: [...given.warnings, ...warnings] }, say);
    return given.settings;
  } catch (error) {
    if (!(error instanceof PhxError) || error.code !== 'CONFIG_INVALID') throw error;
    say(`warning: --settings has no effect, because ${file} cannot be used:\n${error.message}`);
    return {};
  }
}

/** Both hold only tables. Where they contradict each other, `needed` wins. */
export function withNeededSettings(given: Settings, needed: Settings): Settings {
  const tables = Object.entries(needed as Readonly<Record<string, Settings>>).map(([table, values]) => {
    const others = Object.entries(given[table] ?? {}).filter(([name, value]) => {
      const wanted = values[normaliseSettingName(name)];
      if (wanted !== undefined && String(wanted) !== String(value)) {
        say(`warning: ${name} of --settings has no effect, because the data needs the value ${wanted}.`);
      }
      return wanted === undefined;
    });
    return [table, { ...Object.fromEntries(others), ...values }];
  });
  return { ...given, ...Object.fromEntries(tables) };
}
