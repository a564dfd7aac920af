/** Reads the text of a configuration file into tables of settings that no longer depend on any other file. */
import { readText } from '../../base/system/text-file.ts';
import { parseLenientToml, type Settings } from './lenient-toml.ts';
import { readMysqldSection } from './mysqld-section.ts';
import { isTable, withTypedValues } from './values.ts';

export type SettingsFile = Readonly<{ text: string; settings: Settings; warnings: readonly string[] }>;

/** @throws PhxError CONFIG_INVALID */
export function parseSettingsFile(text: string, path: string, readFile = readText): SettingsFile {
  const settings = withTypedValues(parseLenientToml(text, path));
  const { mysqld } = settings;
  if (!isTable(mysqld)) return { text, settings, warnings: [] };
  const section = readMysqldSection(mysqld, path, readFile);
  return { text, settings: { ...settings, mysqld: section.settings }, warnings: section.warnings };
}

/** @throws PhxError CONFIG_INVALID */
export const readSettingsFile = (path: string): SettingsFile => parseSettingsFile(readText(path), path);

/** Returns the option files that the configuration in `path` includes. @throws PhxError CONFIG_INVALID */
export function includedFiles(path: string): readonly string[] {
  const files: string[] = [];
  parseSettingsFile(readText(path), path, (file) => {
    files.push(file);
    return readText(file);
  });
  return files;
}
