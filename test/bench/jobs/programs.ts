// Builds the command lines of the clients that the jobs use, and runs them.

import { once } from 'node:events';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { shellWord } from '../../../base/text/wording.ts';
import { testMysqlInstall } from '../../support/mysqld.ts';
import { Host } from '../hosts/host.ts';
import type { Endpoint } from '../rigs/rig.ts';

const RUN_MS_MAX = 1_800_000;

export const commandLine = (...words: readonly (string | number)[]): string =>
  words.map((word) => shellWord(String(word))).join(' ');

/** Returns the path of a script in clients/. */
export const clientScript = (name: string): string => join(import.meta.dirname, 'clients', name);

/** Returns the command line of a tool that came with the server. It logs in at `at`, without TLS. */
export function tool(name: `mysql${string}`, at: Endpoint, ...args: readonly string[]): string {
  const client = testMysqlInstall().client ?? ['mysql'];
  const login = [`--host=${at.host}`, `--port=${at.port}`, `--user=${at.user}`, `--password=${at.password}`];
  const plain = ['--ssl-mode=DISABLED', '--get-server-public-key'];
  return commandLine(
    ...client.with(-1, client.at(-1)!.replace(/mysql$/, name)),
    '--no-defaults',
    ...login,
    ...plain,
    ...args,
  );
}

/** Runs a script of bash, by default beside the clients, and returns its output. It throws if any command fails. */
export async function shell(script: string, host = new Host(), onStart = (_pid: number): void => {}): Promise<string> {
  const child = host.spawn(['bash', '-e', '-o', 'pipefail', '-c', script], {
    stdio: ['ignore', 'pipe', 'pipe'],
    timeout: RUN_MS_MAX,
  });
  onStart(child.pid ?? 0);
  const [stdout, stderr, [code]] = await Promise.all([text(child.stdout!), text(child.stderr!), once(child, 'exit')]);
  if (code !== 0) throw new Error(`A command ended with ${code}: ${stdout.slice(-1000)}${stderr.slice(-1000)}`);
  return stdout;
}
