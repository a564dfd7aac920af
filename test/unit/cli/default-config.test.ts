// Tests which configuration a command takes without --config and --dir.

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command } from 'commander';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { takeDefaultConfig } from '../../../cli/default-config.ts';

const START = process.cwd();
let home = '';

beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), 'phx-default-config-'));
  process.chdir(home);
  writeFileSync('installed.toml', '');
  vi.stubEnv('PHXSQL_CONFIG', '');
});
afterEach(() => {
  process.chdir(START);
  vi.unstubAllEnvs();
  rmSync(home, { recursive: true });
});

function configOf(line: string) {
  const [name, ...args] = line.split(' ');
  const command = new Command(name);
  for (const flag of ['config', 'dir', 'from', 'into']) command.option(`--${flag} <value>`);
  takeDefaultConfig(command.parse(args, { from: 'user' }), 'installed.toml');
  return command.getOptionValue('config');
}

it.each([
  ['doctor', 'installed.toml'],
  ['repair --from 1', 'installed.toml'],
  ['restore --from /backups --into shop.old', 'installed.toml'],
  ['restore --from /backups', undefined],
  ['init', undefined],
  ['doctor --dir other', undefined],
  ['doctor --config mine.toml', 'mine.toml'],
])('%s takes %s', (line, file) => expect(configOf(line)).toBe(file));

it('prefers a cluster in the default directory, and the variable to that', () => {
  mkdirSync('.phxsql');
  expect(configOf('doctor')).toBeUndefined();
  vi.stubEnv('PHXSQL_CONFIG', 'named.toml');
  expect(configOf('doctor')).toBe('named.toml');
});
