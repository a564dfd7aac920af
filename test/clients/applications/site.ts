// What a real application gets for its installation, and what it offers to the test.

import { execFile, spawn } from 'node:child_process';
import { promisify } from 'node:util';
import { dyingWithUs } from '../../../base/system/run-command.ts';

/** `dir` is an empty folder. `mysql` is the command line of the mysql client for that port, without an account. */
export type Site = Readonly<{ dir: string; port: number; rootPassword: string; mysql: readonly string[] }>;

/** `use` stores something new through the application, and throws unless all that it has stored is still there. */
export type Installed = Disposable & Readonly<{ use: (word: string) => Promise<void> }>;

export async function runWith(argv: readonly string[], input: string | Buffer = '', env = {}): Promise<string> {
  const [program = '', ...args] = argv;
  const run = promisify(execFile)(program, args, { env: { ...process.env, ...env }, maxBuffer: 2 ** 28 });
  run.child.stdin?.on('error', () => {}).end(input);
  const { stdout } = await run.catch((error) => {
    throw new Error(`${error.message.slice(-2000)}${error.stdout?.slice(-3000)}`);
  });
  return stdout;
}

export const asRoot = ({ mysql, rootPassword }: Site, sql: string): Promise<string> =>
  runWith([...mysql, '-uroot', '-N'], sql, { MYSQL_PWD: rootPassword });

export function startServer(argv: readonly string[], env = {}): Disposable {
  const [program = '', ...args] = dyingWithUs(argv);
  const { pid } = spawn(program, args, { env: { ...process.env, ...env }, stdio: ['ignore', 1, 2], detached: true });
  return { [Symbol.dispose]: () => void process.kill(-pid!, 'SIGKILL') };
}
