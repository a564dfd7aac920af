/**
 * The global variables that an applier needs.
 *
 * The binlog does not say that a session had innodb_strict_mode off, so a strict applier would refuse a table that the
 * master has created. A thread copies that variable only when it first uses it, so it stays off until a promotion.
 */

import { SET_PARTIAL_REVOKES } from '../accounts/partial-revokes.ts';
import type { UserSettings } from './my-cnf.ts';
import { normaliseSettingName } from './mysql-settings.ts';

/** These come before START REPLICA. */
export const APPLIER_SETTINGS: readonly string[] = ['SET GLOBAL innodb_strict_mode = OFF', SET_PARTIAL_REVOKES];

/** Gives a new master's clients what the [mysqld] section asks for. */
export function masterSettings(settings: UserSettings): readonly string[] {
  const [name = '', value = true] =
    Object.entries(settings).findLast(([each]) => normaliseSettingName(each) === 'innodb_strict_mode') ?? [];
  const strict = /^(?:0|off|false)$/i.test(String(value)) === /skip|disable/i.test(name);
  return [`SET GLOBAL innodb_strict_mode = ${strict ? 'ON' : 'OFF'}`];
}
