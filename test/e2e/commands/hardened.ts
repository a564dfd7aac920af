// What the tests on hardened servers share.

import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { TestCluster } from '../../support/cluster.ts';

export const CONFIG = `
[chaos]
allow = true
[server]
components = ["validate_password"]
[mysqld]
require_secure_transport = "ON"
password_history = 3
password_require_current = "ON"
default_password_lifetime = 90
"loose_validate_password.policy" = "MEDIUM"
"loose_validate_password.length" = 16
`;
/** A command that goes on after a refused login reports it in such words. The last are about the policy's settings. */
const REFUSAL =
  /insecure transport|Access denied|policy requirements|cannot tell whether|could not be checked|has no effect until/i;
/** These need a second site or a lost majority, so hardened-sites.full.test.ts runs them. */
export const ELSEWHERE = [
  ...['init', 'follow', 'promote', 'force-quorum', 'keep-history', 'not-a-copy', 'skip-transaction'],
  ...['swap', 'demote', 'way-back resume', 'way-back end'],
];

/** Runs a command, which must succeed without a refused login. It returns false after a failure, and the test goes on. */
export async function typeOn(cluster: TestCluster, words: readonly string[]): Promise<boolean> {
  const isAboutCluster = !words.includes('--dir') && !words.includes('--config') && words[0] !== 'shards';
  const { code, text } = await cluster.exit(isAboutCluster ? [...words, '--dir', cluster.dir] : words, true);
  expect.soft(code, `${words.join(' ')}\n${text}`).toBe(0);
  expect.soft(text, words.join(' ')).not.toMatch(REFUSAL);
  return code === 0;
}

/**
 * Starts a stopped cluster, and leaves it at the start of step 2 of `secret rotate`: commands use the new secret, and
 * MySQL has the old passwords.
 */
export async function startInRotation(cluster: TestCluster, start = () => startAll(cluster)): Promise<void> {
  const file = join(cluster.dir, 'cluster.secret');
  if (!existsSync(`${file}.next`))
    writeFileSync(`${file}.next`, `${randomBytes(32).toString('hex')}\n`, { mode: 0o600 });
  const next = readFileSync(`${file}.next`, 'utf8');
  const old = readFileSync(file, 'utf8').replace(next, '');
  writeFileSync(file, old + next);
  await start();
  writeFileSync(file, next + old);
}

async function startAll(cluster: TestCluster): Promise<void> {
  const { code, text } = await cluster.exit(['cluster', 'start', '--detach', '--dir', cluster.dir], true);
  expect(code, text).toBe(0);
  expect(text).not.toMatch(REFUSAL);
  await cluster.healthy();
}
