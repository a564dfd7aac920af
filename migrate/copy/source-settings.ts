/** The settings that decide what a server's expressions compute and its indexes find, and which DDL it accepts. */

import { normaliseSettingName } from '../../mysql/restrictions/mysql-settings.ts';
import type { UserSettings } from '../../mysqld/settings/my-cnf.ts';
import { EXPLICIT_DEFAULTS, optionOf, UNLOGGED_DEFAULTS } from '../../mysqld/settings/statement-settings.ts';

/**
 * MySQL's defaults of the options in which a copy should equal its source. Beside the unlogged ones, a copy needs two
 * to compute the source's rows again and to accept its definitions.
 */
const USUAL: ReadonlyMap<string, string> = new Map(
  Object.entries({ ...UNLOGGED_DEFAULTS, innodb_strict_mode: 'ON', lc_time_names: 'en_US' }).flatMap(([name, value]) =>
    value === null ? [] : [[optionOf(name), value] as const],
  ),
);

/** These also change what applications see, and a zone's name needs tables that a new node lacks, so they are not copied. */
const NOT_COPIED: readonly string[] = [optionOf('time_zone'), EXPLICIT_DEFAULTS];

type Variables = Readonly<Record<string, string>>;

/** Returns those of a server's options in which a copy should equal it. */
export const comparedSettings = (options: Variables): readonly [string, string][] =>
  Object.entries(options).filter(([name]) => USUAL.has(name));

/** Returns those that do not have their default among the source's global `variables`. */
export const unusualSettings = (variables: Variables): readonly [string, string][] =>
  Object.entries(variables).filter(
    ([name, value]) => !NOT_COPIED.includes(name) && comparable(USUAL.get(name) ?? value) !== comparable(value),
  );

const comparable = (value: unknown): string =>
  String(value)
    .toLowerCase()
    .replace(/^(on|true)$/, '1')
    .replace(/^(off|false)$/, '0');

/** Returns the source's values of those that differ on a node with this [mysqld] section, as `name = "value"`. */
export function differingSettings(variables: Variables, settings: UserSettings): readonly string[] {
  const given = new Map(Object.entries(settings).map(([name, value]) => [normaliseSettingName(name), value]));
  return Object.entries(variables)
    .map(([name, value]) => [optionOf(name), value] as const)
    .filter(([name, value]) => USUAL.has(name) && comparable(given.get(name) ?? USUAL.get(name)) !== comparable(value))
    .map(([name, value]) => `${name} = "${value}"`);
}
