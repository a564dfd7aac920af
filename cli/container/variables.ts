// Reads the environment variables of the official mysql image.

import { PhxError } from '../../base/errors.ts';
import { readText } from '../../node/config/secret-file.ts';

/** A value that was not given is ''. */
export type Variables = Readonly<{
  rootPassword: string;
  database: string;
  user: string;
  password: string;
  /** Whether the user has said what root's password is to be, as a single node requires. */
  choosesPassword: boolean;
  warnings: readonly string[];
}>;

const NAMES =
  /^MYSQL_((ROOT_PASSWORD|ROOT_HOST|DATABASE|USER|PASSWORD)(_FILE)?|(ALLOW_EMPTY|RANDOM_ROOT|ONETIME)_PASSWORD|INITDB_SKIP_TZINFO)$/;

/** Returns the names of those that are set. */
export const givenVariables = (env: NodeJS.ProcessEnv): readonly string[] =>
  Object.keys(env)
    .filter((name) => NAMES.test(name) && env[name])
    .sort();

/** @throws PhxError CONFIG_INVALID */
export function readVariables(env: NodeJS.ProcessEnv): Variables {
  const read = (name: string): string => {
    const file = env[`${name}_FILE`];
    if (!file) return env[name] ?? '';
    if (env[name]) throw new PhxError('CONFIG_INVALID', `Both ${name} and ${name}_FILE are set. Remove one of them.`);
    const text = readText(file).replace(/[\r\n]+$/, '');
    if (text === '') throw new PhxError('CONFIG_INVALID', `${name}_FILE names ${file}, which is empty.`);
    return text;
  };
  const ours = env['PHXSQL_ROOT_PASSWORD']?.trim() ?? '';
  const rootPassword = read('MYSQL_ROOT_PASSWORD') || ours;
  const [user, password] = [read('MYSQL_USER'), read('MYSQL_PASSWORD')];
  if (ours !== '' && ours !== rootPassword) {
    throw new PhxError('CONFIG_INVALID', 'MYSQL_ROOT_PASSWORD and PHXSQL_ROOT_PASSWORD differ. Remove one of them.');
  }
  if (/^\s|\s$|[\r\n]/.test(rootPassword)) {
    throw new PhxError('CONFIG_INVALID', "Root's password must be one line, without spaces at its ends.");
  }
  if (user === 'root') {
    throw new PhxError('CONFIG_INVALID', 'MYSQL_USER cannot be root. Remove it, and set MYSQL_ROOT_PASSWORD.');
  }
  const warnings: string[] = [];
  const unsupported = (name: string, instead: string): void =>
    void warnings.push(`${name} is not supported. ${instead}`);
  if (env['MYSQL_ALLOW_EMPTY_PASSWORD']) unsupported('MYSQL_ALLOW_EMPTY_PASSWORD', 'Root always has a password.');
  if (env['MYSQL_ONETIME_PASSWORD']) unsupported('MYSQL_ONETIME_PASSWORD', "Root's password does not expire.");
  if ((read('MYSQL_ROOT_HOST') || '%') !== '%') {
    unsupported('MYSQL_ROOT_HOST', 'Root can log in from every host that [proxy] allow_from admits.');
  }
  if ((user === '') !== (password === ''))
    warnings.push('No user is created without both MYSQL_USER and MYSQL_PASSWORD.');
  const isRandom = Boolean(env['MYSQL_RANDOM_ROOT_PASSWORD']);
  if (isRandom && rootPassword !== '')
    warnings.push('The given root password is ignored, because MYSQL_RANDOM_ROOT_PASSWORD is set.');
  return {
    rootPassword: isRandom ? '' : rootPassword,
    database: read('MYSQL_DATABASE'),
    user,
    password,
    choosesPassword: rootPassword !== '' || isRandom || Boolean(env['MYSQL_ALLOW_EMPTY_PASSWORD']),
    warnings,
  };
}
