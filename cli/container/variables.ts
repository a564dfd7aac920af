// Reads the environment variables of the official mysql image.

import { appendFileSync } from 'node:fs';
import { PhxError } from '../../base/errors.ts';
import { readText } from '../../base/system/text-file.ts';
import { NO_PASSWORD_LINE } from '../../base/text/secret-text.ts';

/** A value that was not given is ''. */
export type Variables = Readonly<{
  rootPassword: string;
  database: string;
  user: string;
  password: string;
  /** Whether the user has said what root's password is to be, as a single node requires. */
  choosesPassword: boolean;
  /** Root is to log in without a password. */
  hasEmptyPassword: boolean;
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
  if ((read('MYSQL_ROOT_HOST') || '%') !== '%') {
    throw new PhxError(
      'CONFIG_INVALID',
      'MYSQL_ROOT_HOST cannot limit root, because MySQL sees only the address of the proxy.',
      {
        hint: 'Remove it. To keep others out, set MYSQL_RANDOM_ROOT_PASSWORD and use `phxsql sql`, or set PHXSQL_PROXY_ALLOW_FROM.',
      },
    );
  }
  const warnings: string[] = [];
  if (env['MYSQL_ONETIME_PASSWORD']) {
    warnings.push(
      "MYSQL_ONETIME_PASSWORD is not supported, because the commands log in with root's password. Change it with `phxsql account admin set`.",
    );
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
    hasEmptyPassword: rootPassword === '' && !isRandom && Boolean(env['MYSQL_ALLOW_EMPTY_PASSWORD']),
    warnings,
  };
}

export const noteEmptyPassword = (passwordFile: string): void => appendFileSync(passwordFile, `${NO_PASSWORD_LINE}\n`);
