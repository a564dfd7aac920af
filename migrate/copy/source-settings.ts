/** The settings that decide what a server's expressions compute and its indexes find, and which DDL it accepts. */

import { PhxError } from '../../base/errors.ts';
import { normaliseSettingName } from '../../mysql/restrictions/mysql-settings.ts';
import type { UserSettings } from '../../mysqld/settings/my-cnf.ts';
import { optionOf, UNLOGGED_DEFAULTS } from '../../mysqld/settings/statement-settings.ts';

/**
 * MySQL's defaults of the options in which a copy should equal its source. Beside the unlogged ones, a copy needs two
 * to compute the source's rows again and to accept its definitions.
 */
const USUAL: ReadonlyMap<string, string> = new Map(
  Object.entries({ ...UNLOGGED_DEFAULTS, innodb_strict_mode: 'ON', lc_time_names: 'en_US' }).flatMap(([name, value]) =>
    value === null ? [] : [[optionOf(name), value] as const],
  ),
);

/** The name of a zone needs tables that a new node may lack, so only an offset is taken over. */
const TIME_ZONE = optionOf('time_zone');

type Variables = Readonly<Record<string, string>>;

/** Returns those of a server's options in which a copy should equal it. */
export const comparedSettings = (options: Variables): readonly [string, string][] =>
  Object.entries(options).filter(([name]) => USUAL.has(name));

/** Returns those that a new node can take over and that do not have their default among the source's `variables`. */
export const unusualSettings = (variables: Variables): readonly [string, string][] =>
  differingSettings(variables, {}).filter(([name, value]) => name !== TIME_ZONE || /^[+-]/.test(value));

const comparable = (value: unknown): string =>
  String(value)
    .toLowerCase()
    .replace(/^utc$/, '+00:00')
    .replace(/^(on|true)$/, '1')
    .replace(/^(off|false)$/, '0');

/** Returns the source's values of those that differ on a node with this [mysqld] section. */
function differingSettings(variables: Variables, settings: UserSettings): readonly [string, string][] {
  const given = normalised(settings);
  return Object.entries(variables)
    .map(([name, value]): [string, string] => [optionOf(name), value])
    .map(([name, value]): [string, string] => [name, name === TIME_ZONE && value === 'UTC' ? '+00:00' : value])
    .filter(([name, value]) => USUAL.has(name) && comparable(given.get(name) ?? USUAL.get(name)) !== comparable(value));
}

const normalised = (settings: UserSettings): ReadonlyMap<string, unknown> =>
  new Map(Object.entries(settings).map(([name, value]) => [normaliseSettingName(name), value]));

const listed = (settings: readonly [string, string][]): string =>
  settings.map(([name, value]) => `${name} = "${value}"`).join(', ');

/**
 * Lets a copy of `origin` have other settings than that only if its [mysqld] section has chosen them.
 * @throws PhxError CONFIG_INVALID
 */
export function requireChosenSettings(
  origin: string,
  variables: Variables,
  settings: UserSettings,
  warn: (line: string) => void,
): void {
  const differing = differingSettings(variables, settings);
  const unset = differing.filter(([name]) => !normalised(settings).has(name));
  if (unset.length > 0) {
    const why = 'so generated columns, FULLTEXT searches or DDL would give other results with the defaults';
    throw new PhxError('CONFIG_INVALID', `${origin} has ${listed(unset)}, ${why}.`, {
      hint: 'Set that under [mysqld], in the configuration or in a file for --settings. If you want another value, set that one.',
    });
  }
  if (differing.length === 0) return;
  warn(
    `warning: generated columns, FULLTEXT searches or DDL may work differently, unless [mysqld] has ${listed(differing)}.`,
  );
}
