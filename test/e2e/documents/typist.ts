// Types the commands of the manual on simulated hosts.

import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, onTestFinished } from 'vitest';
import { Hosts } from '../../support/hosts.ts';
import { testMysqlInstall } from '../../support/mysqld.ts';
import type { Step } from './scripts.ts';

export const ROOT = fileURLToPath(new URL('../../../', import.meta.url));
export const IS_ROOT = process.getuid?.() === 0;
/** A file system that discards the blocks of each deleted file needs minutes for the npm packages of seven hosts. */
const REMOVAL_MS_MAX = 900_000;
const STEP_MS_MAX = 300_000;
/** The system-wide directories that the systemd unit and npm use on a separate host. */
export const OWN_INSTALL = {
  PHXSQL_CACHE: '/var/cache/phxsql',
  npm_config_prefix: '/var/lib/npm',
  PATH: `/var/lib/npm/bin:${process.env['PATH']}`,
};

/** Starts hosts, which are removed when the test ends. */
export async function startHosts(...names: readonly string[]) {
  const hosts = await Hosts.start(Object.fromEntries(names.map((name, i) => [name, `10.0.0.${i + 1}`])));
  onTestFinished(() => hosts[Symbol.dispose](), REMOVAL_MS_MAX);

  const copyToCache = (host: string, folder: string): void => {
    const cache = hosts.at(host, '/var/cache/phxsql');
    mkdirSync(cache, { recursive: true });
    execFileSync('cp', ['-a', folder, cache]);
  };

  /** A fresh checkout, without the files that npm or a test has left. */
  const checkout = (): string => {
    const folder = join(hosts.dir, 'checkout');
    const left = new Set(['node_modules', '.git', '.phxsql', 'dist'].map((each) => join(ROOT, each)));
    cpSync(ROOT, folder, { recursive: true, filter: (path) => !left.has(path) });
    return folder;
  };

  /** The variables that later commands find in their environment, for each place. */
  const exported = new Map<string, string>();

  async function type(host: string | null, folder: string, typed: readonly Step[]): Promise<void> {
    const place = host ?? 'this machine';
    for (const { command, input, until, meanwhile, codes, prints, timeoutMs = STEP_MS_MAX } of typed) {
      if (command.startsWith('export ')) exported.set(place, command);
      const lines = [exported.get(place) ?? '', command.replace('…', '*')];
      const began = Date.now();
      const options = {
        timeoutMs,
        env: host === null ? {} : OWN_INSTALL,
        ...(input === undefined ? {} : { input }),
        ...(until === undefined ? {} : { interruptAfter: until }),
        ...(meanwhile === undefined ? {} : { leaveAfter: meanwhile }),
      };
      // A timeout ends the test, because the killed command may leave servers behind that make the next steps fail.
      const { code, output } = await hosts.run(host, folder, lines.join('\n'), options);
      // The exit code of a command that was interrupted or left running means nothing.
      const awaited = until ?? meanwhile;
      const fine = awaited === undefined ? (codes ?? [0]).includes(code ?? -1) : awaited.test(output);
      const account = `${place}: ${command} (${Date.now() - began} ms)`;
      console.log(fine ? account : `${account} FAILED with ${code}: ${output.slice(-4000)}`);
      expect.soft(fine, account).toBe(true);
      if (prints !== undefined) expect.soft(output, account).toMatch(prints);
      if (process.env['PHXSQL_TEST_TRANSCRIPT']) console.log(output);
    }
  }

  // The hosts get this machine's MySQL, so that they need not each unpack their own.
  const { root } = testMysqlInstall();
  if (root !== null) for (const name of names) copyToCache(name, root);
  return { hosts, copyToCache, checkout, type };
}
