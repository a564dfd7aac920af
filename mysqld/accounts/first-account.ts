// The database and the user that a new cluster gets from the image's variables or from the chart's values.

import { quotedName } from '../../mysql/sql/quoted-name.ts';
import { sqlText } from '../sql-text.ts';

/** Either name may be ''. */
export type FirstAccount = Readonly<{ database: string; user: string; password: string }>;

/** With `userMayExist`, the statements can be repeated, and a user that exists gets the password. */
export function* firstAccountStatements(
  { database, user, password }: FirstAccount,
  { partialRevokes, userMayExist }: Readonly<{ partialRevokes: boolean; userMayExist: boolean }>,
): Generator<Readonly<{ about: 'database' | 'user'; sql: string }>> {
  if (database !== '') yield { about: 'database', sql: `CREATE DATABASE IF NOT EXISTS ${quotedName(database)}` };
  if (user === '') return;
  const account = `${sqlText(user)}@'%'`;
  for (const verb of userMayExist ? ['CREATE USER IF NOT EXISTS', 'ALTER USER'] : ['CREATE USER'])
    yield { about: 'user', sql: `${verb} ${account} IDENTIFIED BY ${sqlText(password)}` };
  // Without partial_revokes, the name in a GRANT is a pattern.
  const schema = partialRevokes ? database : database.replaceAll(/[_%\\]/g, '\\$&');
  if (database !== '') yield { about: 'database', sql: `GRANT ALL ON ${quotedName(schema)}.* TO ${account}` };
}
