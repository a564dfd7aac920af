/** Turns a [mysqld] section, with the option files that it includes, into plain settings for my.cnf. */
import { dirname, resolve } from 'node:path';
import { BOOT, PINNED, refusalOf } from '../../mysql/restrictions/mysql-settings.ts';
import { LINE_MARK, type Settings } from './lenient-toml.ts';
import { readOptions } from './option-file.ts';
import { mergeOptions, REPEATABLE, variableName } from './option-names.ts';
import { parseSize } from './units.ts';
import { isTable, parseSwitch } from './values.ts';

export type MysqldSection = Readonly<{ settings: Settings; warnings: readonly string[] }>;

type Entry = readonly [name: string, value: unknown];
type Given = Readonly<{ entry: Entry; where: string }>;

/** A commit is durable in the replicated log, so the value 1 asks for nothing that the cluster does not give. */
const DURABILITY: ReadonlySet<string> = new Set(['sync_binlog', 'innodb_flush_log_at_trx_commit']);
const ABOUT_DURABILITY =
  "Every commit is synced in the replicated log. To sync the master's own files too, set sync_master = true in [replication].";

/**
 * Included files come first, so the section itself overrides them. A setting that the cluster manages is dropped if it
 * is in an included file, or if it has the cluster's own value. Otherwise it is kept, and refused later.
 *
 * @throws PhxError CONFIG_INVALID if an included file cannot be read
 */
export function readMysqldSection(section: Settings, path: string, readFile: (path: string) => string): MysqldSection {
  const warnings: string[] = [];
  const included: Given[] = [];
  const own: Given[] = [];
  for (const [name, value] of flattened(section)) {
    if (name !== 'include' && name !== 'includedir') {
      if (!isClusterValue(name, value)) own.push({ entry: cleanOption([name, value]), where: path });
      else if (DURABILITY.has(variableName(name))) {
        warnings.push(`${path}: mysqld.${name} is ignored. ${ABOUT_DURABILITY}`);
      }
      continue;
    }
    for (const each of [value].flat()) {
      const found = readOptions({ kind: name, path: resolve(dirname(path), String(each)) }, readFile);
      warnings.push(...found.warnings);
      for (const option of found.options) {
        const refusal = refusalOf(option.name, String(option.value));
        if (refusal === null)
          included.push({ entry: cleanOption([option.name.toLowerCase(), option.value]), where: option.where });
        else if (!isClusterValue(option.name, option.value)) {
          warnings.push(`${option.where}: ${option.name} is ignored (${refusal}).`);
        } else if (DURABILITY.has(variableName(option.name))) {
          warnings.push(`${option.where}: ${option.name} is ignored. ${ABOUT_DURABILITY}`);
        }
      }
    }
  }
  const given = [...included, ...own];
  return { settings: mergeOptions(given.map(({ entry }) => entry)), warnings: [...warnings, ...replacedIn(given)] };
}

/** Warns of each value that a later one replaces. The values are not shown, because one may be a secret. */
function replacedIn(given: readonly Given[]): readonly string[] {
  const last = new Map(given.map((each) => [variableName(each.entry[0]), each]));
  const meaning = (value: unknown): string => String(parseSwitch(value) ?? value);
  return given.flatMap(({ entry: [name, value], where }) => {
    const { entry, where: later } = last.get(variableName(name)) as Given;
    if (REPEATABLE.has(variableName(name)) || meaning(value) === meaning(entry[1])) return [];
    return [
      `${where}: ${name} is given again${later === where ? '' : ` in ${later}`}, and only the last value counts.`,
    ];
  });
}

/** TOML reads `validate_password.length` as a table with one key. */
function flattened(table: Settings, prefix = ''): readonly Entry[] {
  return Object.entries(table).flatMap(([key, value]): readonly Entry[] => {
    const name = `${prefix}${key.replace(new RegExp(`${LINE_MARK}\\d+$`), '').toLowerCase()}`;
    return isTable(value) ? flattened(value, `${name}.`) : [[name, value]];
  });
}

/**
 * A name with a dot belongs to a component. mysqld does not start with it until the component is installed, and the
 * component cannot be installed until mysqld runs, so the option gets the `loose` prefix. A size that mysqld would
 * misread or refuse ("1.5G", "512 MB") becomes a number of bytes.
 */
export function cleanOption([name, value]: Entry): Entry {
  const option = name.includes('.') && !/^loose[_-]/.test(name) ? `loose_${name}` : name;
  if (typeof value !== 'string') return [option, value];
  if (/^(0|[1-9]\d{0,14})$/.test(value)) return [option, Number(value)];
  const isSize = /(size|capacity|packet|limit|ram|mmap|length|stack)$/.test(name) && !/^\d+[kmgt]$/i.test(value);
  const bytes = isSize ? parseSize(value) : null;
  return [option, bytes === null ? value : Math.round(bytes)];
}

/** Whether the option only repeats what the cluster sets anyway, as `binlog_format = ROW` does. */
export function isClusterValue(option: string, value: unknown): boolean {
  const name = variableName(option).replace('master', 'source').replace('slave', 'replica');
  if (name === 'log_bin' && parseSwitch(value) === true) return true;
  const managed = [...PINNED, ...BOOT.filter((setting) => DURABILITY.has(setting.name))];
  const own = managed.find((setting) => setting.name === name)?.value;
  if (own === undefined) return false;
  if (own === 'ON' || own === 'OFF') return parseSwitch(value) === (own === 'ON');
  return String(parseSize(String(value)) ?? value).toLowerCase() === own.toLowerCase();
}
