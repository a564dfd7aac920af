/**
 * Finds the unsafe values among mysqld's options. Validation refuses them. Earlier releases accepted them, so a node that
 * finds one starts without it and warns.
 */

import { normaliseSettingName, refusalOf } from '../../mysql/restrictions/mysql-settings.ts';
import { SAFE_VALUES } from '../../mysql/restrictions/safe-values.ts';
import type { UserSettings, UserSettingValue } from '../../mysqld/settings/my-cnf.ts';
import { variableName } from '../input/option-names.ts';

export type UnsafeSetting = Readonly<{ name: string; reason: string }>;

export function unsafeSettings(settings: UserSettings): readonly UnsafeSetting[] {
  return Object.entries(settings).flatMap(([name, value]) => {
    const reason = dangerOf(name, value);
    return reason === null ? [] : [{ name, reason }];
  });
}

/** The warning about an unsafe line of a node's file. */
export const ignoredLine = ({ name, reason }: UnsafeSetting): string =>
  `mysqld.${name} is ignored (${reason}). Remove it from [mysqld] or from the included file.`;

export function withoutUnsafe(settings: UserSettings): UserSettings {
  return Object.fromEntries(Object.entries(settings).filter(([name, value]) => dangerOf(name, value) === null));
}

function dangerOf(option: string, value: UserSettingValue): string | null {
  // A plugin's options, and so InnoDB's, have a second name that begins with `plugin_`.
  const given = normaliseSettingName(option);
  const name = given.replace(/^plugin_/, '');
  const rule = SAFE_VALUES.get(name);
  if (rule === undefined) return name === given ? null : refusalOf(name, '');
  const [safe, reason] = rule;
  const prefix = /^(skip|disable|enable|maximum)_/.exec(variableName(option))?.[1];
  const texts = [value].flat().map((each) => (typeof each === 'boolean' ? (each ? 'ON' : 'OFF') : String(each)));
  // After skip_, disable_ and enable_, mysqld only asks whether the value is "0".
  const read = (text: string): string =>
    prefix === undefined || prefix === 'maximum' ? text : String(Number((text === '0') !== (prefix === 'enable')));
  return texts.every((text) => safe.test(read(text))) ? null : reason;
}
