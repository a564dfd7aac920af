/**
 * The global variables that an applier needs.
 *
 * The binlog does not say that a session had innodb_strict_mode off, so a strict applier would refuse a table that the
 * master has created. A thread copies that variable only when it first uses it, so it stays off until a promotion.
 */

import { SET_PARTIAL_REVOKES } from '../accounts/partial-revokes.ts';
import type { UserSettings } from './my-cnf.ts';
import { leavesOn } from './statement-settings.ts';

/** These come before START REPLICA. */
export const APPLIER_SETTINGS: readonly string[] = ['SET GLOBAL innodb_strict_mode = OFF', SET_PARTIAL_REVOKES];

/** Gives a new master's clients what the [mysqld] section asks for. */
export function masterSettings(settings: UserSettings): readonly string[] {
  return [`SET GLOBAL innodb_strict_mode = ${leavesOn(settings, 'innodb_strict_mode') ? 'ON' : 'OFF'}`];
}
