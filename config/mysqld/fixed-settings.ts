/** Finds settings that contradict an existing data directory. MySQL fixes them when it creates the directory. */
import { basename, join } from 'node:path';
import { pageSizeOf, readHead } from '../../mysqld/host/files/file-header.ts';
import type { UserSettings } from '../../mysqld/settings/my-cnf.ts';
import { variableName } from '../input/option-names.ts';
import { parseSize } from '../input/units.ts';
import { parseSwitch } from '../input/values.ts';

/** With MySQL's defaults on Linux. */
const DEFAULTS = {
  lower_case_table_names: '0',
  innodb_page_size: '16384',
  innodb_data_file_path: 'ibdata1:12M:autoextend',
} as const;

type FixedName = keyof typeof DEFAULTS;
export type FixedSettings = Readonly<Record<FixedName, string>>;

export const FIXED_NAMES = Object.keys(DEFAULTS) as readonly FixedName[];

/** The data dictionary's properties are the first thing that MySQL writes into mysql.ibd. */
const DICTIONARY_HEAD_BYTES = 4 * 1024 * 1024;

/** The values that a data directory would be created with, each in one spelling. */
export function fixedSettingsOf(settings: UserSettings): FixedSettings {
  const given = new Map(Object.entries(settings).map(([name, value]) => [variableName(name), String(value)]));
  const value = (name: FixedName): string => given.get(name) ?? DEFAULTS[name];
  const lowerCase = value('lower_case_table_names');
  return {
    lower_case_table_names: String(Number(parseSwitch(lowerCase) ?? lowerCase)),
    innodb_page_size: String(parseSize(value('innodb_page_size')) ?? value('innodb_page_size')),
    innodb_data_file_path: value('innodb_data_file_path'),
  };
}

/**
 * One fault for each setting that the data contradicts. The data files are asked where they tell. `lastGood` are the
 * settings that mysqld last served this data with, if they are known.
 */
export function fixedSettingFaults(
  settings: UserSettings,
  datadir: string,
  lastGood: UserSettings | null,
): readonly string[] {
  const wanted = fixedSettingsOf(settings);
  const actual = fixedSettingsIn(datadir, lastGood, wanted);
  return FIXED_NAMES.filter((name) => actual[name] !== undefined && actual[name] !== wanted[name]).map(
    (name) =>
      `mysqld.${name}: cannot change from ${actual[name]} to ${wanted[name]}, because MySQL fixes it when it creates ` +
      `the data directory. Keep ${name} = ${actual[name]}, or load a dump into a new cluster`,
  );
}

/** Returns the values that the data files or `lastGood` tell. Without `lastGood`, `assumed` names the system tablespace. */
export function fixedSettingsIn(
  datadir: string,
  lastGood: UserSettings | null,
  assumed: FixedSettings = DEFAULTS,
): Partial<FixedSettings> {
  const dictionary = readHead(join(datadir, 'mysql.ibd'), DICTIONARY_HEAD_BYTES);
  if (dictionary.length === 0) return {};
  const before = lastGood === null ? null : fixedSettingsOf(lastGood);
  const systemFile = basename((before ?? assumed).innodb_data_file_path.split(':')[0] ?? '');
  const lowerCase = /LCTN=(\d);/.exec(dictionary.toString('latin1'))?.[1];
  const pageSize = agreedPageSize(datadir, systemFile);
  return {
    ...before,
    ...(lowerCase === undefined ? {} : { lower_case_table_names: lowerCase }),
    ...(pageSize === undefined ? {} : { innodb_page_size: pageSize }),
  };
}

/** If the files disagree, one of them is damaged, and that is no fault of the settings. */
function agreedPageSize(datadir: string, systemFile: string): string | undefined {
  const size = pageSizeOf(join(datadir, systemFile));
  return size === pageSizeOf(join(datadir, 'mysql.ibd')) ? size : undefined;
}
