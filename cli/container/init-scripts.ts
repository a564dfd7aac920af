// Runs the files of /docker-entrypoint-initdb.d against a private server.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempDisposableSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PhxError } from '../../base/errors.ts';
import { optionFile } from '../commands/node/sql.ts';
import { fail } from '../exit.ts';
import { say } from '../output.ts';
import { SCRIPTS_DIR } from './places.ts';
import type { Variables } from './variables.ts';

const RUNNER = '/usr/libexec/phxsql/init-scripts.sh';
const SIGNALS = ['SIGINT', 'SIGTERM'] as const;
const AGAIN = 'No cluster was created. The next start begins with empty data, and runs all scripts again.';

export const initScripts = (): readonly string[] =>
  readdirSync(SCRIPTS_DIR)
    .filter((name) => !name.startsWith('.'))
    .sort()
    .map((name) => join(SCRIPTS_DIR, name));

export const stepIn = (stepFile: string): string => (existsSync(stepFile) ? readFileSync(stepFile, 'utf8') : '');

/** A container that was killed could not say so itself. */
export function reportUnfinishedStep(stepFile: string): void {
  const step = stepIn(stepFile);
  if (step !== '') say(`warning: ${step} did not finish at the last start, so this one begins with empty data.`);
}

/** @throws PhxError CONFIG_INVALID with the name of the script that failed */
export async function runInitScripts(socket: string, variables: Variables, stepFile: string): Promise<void> {
  // Every MySQL client reads $MYSQL_HOME/my.cnf, so a plain `mysql -u root -p…` in a script finds the server.
  using home = mkdtempDisposableSync(join(tmpdir(), 'phxsql-init-'));
  writeFileSync(join(home.path, 'my.cnf'), optionFile({ protocol: 'socket', socket }));
  writeFileSync(join(home.path, 'root.cnf'), optionFile({ user: 'root', password: variables.rootPassword }));
  const env = {
    // Without a locale, the client would read the scripts as latin1.
    LANG: 'C.UTF-8',
    ...process.env,
    MYSQL_ROOT_PASSWORD: variables.rootPassword,
    MYSQL_DATABASE: variables.database,
    MYSQL_USER: variables.user,
    MYSQL_PASSWORD: variables.password,
    MYSQL_HOME: home.path,
    MYSQL_HOST: 'localhost',
    SOCKET: socket,
    PHXSQL_STEP_FILE: stepFile,
  };
  const failure = (what: string): PhxError =>
    new PhxError('CONFIG_INVALID', `${stepIn(stepFile) || RUNNER} ${what}.`, { hint: AGAIN });
  const interrupted = (): void => fail(failure('was interrupted'));
  for (const signal of SIGNALS) process.on(signal, interrupted);
  const shell = spawn('bash', [RUNNER, ...initScripts()], { env, cwd: '/', stdio: ['ignore', 1, 2] });
  const [code, signal] = await once(shell, 'exit');
  for (const each of SIGNALS) process.off(each, interrupted);
  if (code !== 0) throw failure(`failed with ${signal ?? `status ${code}`}`);
  if (stepIn(stepFile) !== '') throw failure('called exit, which only an executable script may do');
}
