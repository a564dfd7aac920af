/** Finds the accounts that have come from a source without a password, because this MySQL lacks their plugin. */

import { sqlText } from '../sql-text.ts';

/** What MySQL stores for its locked accounts. No password has this hash. */
export const NO_PASSWORD = '$A$005$THISISACOMBINATIONOFINVALIDSALTANDPASSWORDTHATMUSTNEVERBRBEUSED';

/** Such an account is not locked, so it works as soon as it gets a new password. */
export const WITHOUT_PASSWORD = `'caching_sha2_password' AS '${NO_PASSWORD}'`;

export const LOST_PASSWORDS_SQL = `SELECT /*+ SET_VAR(lock_wait_timeout = 1) */ CONCAT(QUOTE(User), '@', QUOTE(Host)) AS name
  FROM mysql.user WHERE account_locked = 'N' AND authentication_string = ${sqlText(NO_PASSWORD)} ORDER BY User, Host`;

export const NEW_PASSWORD_SQL = "ALTER USER … IDENTIFIED WITH caching_sha2_password BY '…' ACCOUNT UNLOCK";

/** A message names this many accounts and counts the rest. */
const NAMED_MAX = 10;

export const accountList = (names: readonly string[]): string =>
  names.slice(0, NAMED_MAX).join(', ') + (names.length > NAMED_MAX ? ` and ${names.length - NAMED_MAX} more` : '');

/** Returns the warning, or ''. */
export function lostPasswordsWarning(names: readonly string[], isStandby: boolean): string {
  if (names.length === 0) return '';
  const where = isStandby ? ' on the source' : '';
  return `nobody can log in as ${accountList(names)}, because this MySQL lacks the authentication plugin that the source had for them; run ${NEW_PASSWORD_SQL} for each${where}, or lock those that nobody uses`;
}
