import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { optionLines } from '../../../../cli/container/single-node.ts';
import { givenVariables, readVariables } from '../../../../cli/container/variables.ts';
import { parseOptionLine } from '../../../../config/input/option-file.ts';

test('each variable can come from a file, without its last line break', () => {
  using dir = mkdtempDisposableSync(join(tmpdir(), 'phxsql-variables-'));
  const env: NodeJS.ProcessEnv = {};
  for (const name of ['ROOT_PASSWORD', 'DATABASE', 'USER', 'PASSWORD']) {
    writeFileSync(join(dir.path, name), `# ${name}\n`);
    env[`MYSQL_${name}_FILE`] = join(dir.path, name);
  }
  expect(readVariables(env)).toEqual({
    rootPassword: '# ROOT_PASSWORD',
    hasEmptyPassword: false,
    database: '# DATABASE',
    user: '# USER',
    password: '# PASSWORD',
    choosesPassword: true,
    warnings: [],
  });
});

test.each([
  [{ MYSQL_USER: 'a', MYSQL_USER_FILE: '/b' }, /Both MYSQL_USER and MYSQL_USER_FILE/],
  [{ MYSQL_PASSWORD_FILE: '/no/such/file' }, /does not exist/],
  [{ MYSQL_ROOT_PASSWORD_FILE: '/dev/null' }, /is empty/],
  [{ MYSQL_ROOT_PASSWORD: 'a ' }, /without spaces/],
  [{ MYSQL_ROOT_PASSWORD: 'a', PHXSQL_ROOT_PASSWORD: 'b' }, /differ/],
  [{ MYSQL_USER: 'root' }, /cannot be root/],
])('%o is refused', (env, message) => {
  expect(() => readVariables(env)).toThrow(message);
});

test.each(['MYSQL_ONETIME_PASSWORD', 'MYSQL_USER', 'MYSQL_PASSWORD'])('%s alone gets a warning', (name) => {
  expect(readVariables({ [name]: 'yes' }).warnings).toEqual([expect.stringContaining(name)]);
});

test('root has no password only if none is given, and is never open to more hosts than was asked', () => {
  const env = { MYSQL_ALLOW_EMPTY_PASSWORD: '1' };
  expect(readVariables(env)).toMatchObject({ hasEmptyPassword: true, warnings: [] });
  expect(readVariables({ ...env, MYSQL_ROOT_PASSWORD: 'a' }).hasEmptyPassword).toBe(false);
  expect(() => readVariables({ MYSQL_ROOT_HOST: 'localhost' })).toThrow('cannot limit root');
});

test('empty variables, and those that Kubernetes sets for a Service named mysql, do not count', () => {
  expect(givenVariables({ MYSQL_USER: '', MYSQL_PORT: 'tcp://…', MYSQL_DATABASE: 'a' })).toEqual(['MYSQL_DATABASE']);
});

test("mysqld's arguments keep their values in an option file", () => {
  const value = 'SET @a = "#\\n"';
  expect(
    optionLines([`--init-connect=${value}`, '--sql-mode=', '--general-log'])
      .trim()
      .split('\n')
      .map(parseOptionLine),
  ).toEqual([
    { name: 'init-connect', value },
    { name: 'sql-mode', value: '' },
    { name: 'general-log', value: true },
  ]);
  expect(() => optionLines(['--max-connections', '5'])).toThrow(/--name=value/);
});
