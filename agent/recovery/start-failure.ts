/** Judges why mysqld did not start, from its own first error message. */

/**
 * A message that names an option, or something that only an option can supply. Some of these come only with existing
 * data, because the setting is fixed when a data directory is created. mysqld then starts with an empty directory,
 * and the data looks guilty although a copy of it would fail in the same way.
 */
const ABOUT_A_SETTING = new RegExp(
  [
    'unknown (variable|option)',
    'error while setting value',
    'lower_case_table_names',
    'innodb[_-](data[_-]file[_-]path|read[_-]only|undo[_-]tablespaces)',
    // A damaged file header gives the same message, with an impossible size.
    'uses page size (4096|8192|16384|32768|65536)\\b',
    '\\.cnf file',
    'read[- ]only mode',
    '\\s--(?!innodb[_-]force)[a-z]',
    'keyring',
  ].join('|'),
  'i',
);

export const refusesSetting = (complaint: string): boolean => ABOUT_A_SETTING.test(complaint);

/**
 * A message about the PID file or the socket. The trial with an empty data directory uses its own, so it would succeed
 * and make the data look guilty.
 */
const concernsRunFiles = (complaint: string): boolean =>
  /\bPID file|mysqld\.pid|unix socket|mysqld\.sock/i.test(complaint);

/** Whether mysqld did not start because it is older than the data. */
export const refusesDowngrade = (complaint: string): boolean =>
  /Cannot downgrade from|Downgrade is not supported/.test(complaint);

/**
 * Two failures with the same signature are the same failure. Page numbers, positions and GTIDs differ between copies.
 */
export const signatureOf = (complaint: string): string => complaint.replace(/[0-9a-f-]{36}|\d+/g, '#');

export type StartFailure = Readonly<{
  /** Nobody stopped or killed mysqld. */
  byItself: boolean;
  blames: 'setting' | 'runFiles' | 'data';
  signature: string;
  message: string;
}>;

export function blameOf(complaint: string): StartFailure['blames'] {
  if (refusesSetting(complaint)) return 'setting';
  return concernsRunFiles(complaint) ? 'runFiles' : 'data';
}
