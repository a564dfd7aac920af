// Chooses the node for a command that has neither --config nor --dir.

import { existsSync } from 'node:fs';
import type { Command } from 'commander';
import { nameOf } from './program-common.ts';
import { DEFAULT_DIR } from './program-flags.ts';

/** The packages and the Ansible role put a node's configuration here. */
const INSTALLED_CONFIG = '/etc/phxsql/node.toml';

/** PHXSQL_CONFIG comes first, then a cluster in the default directory, and then the node that is installed. */
export function takeDefaultConfig(command: Command, installed: string = INSTALLED_CONFIG): void {
  if (command.name() === 'init' || !command.options.some((option) => option.attributeName() === 'config')) return;
  if (command.getOptionValue('config') !== undefined || command.getOptionValueSource('dir') === 'cli') return;
  const isInstalled = needsCluster(command) && !existsSync(DEFAULT_DIR) && existsSync(installed);
  const file = process.env.PHXSQL_CONFIG || (isInstalled ? installed : '');
  if (file !== '') command.setOptionValueWithSource('config', file, 'env');
}

/** The other commands also work without a cluster, and must not turn to the installed node unasked. */
function needsCluster(command: Command): boolean {
  const { from, into, dryRun } = command.opts<{ from?: unknown; into?: string; dryRun?: true }>();
  const name = nameOf(command);
  if (name === 'restore') return into !== undefined;
  if (name === 'import') return dryRun !== true;
  return name === 'repair' || (from === undefined && name !== 'chaos');
}
