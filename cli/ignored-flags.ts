/** Warns of flags that were given and have no effect. They are not refused, because existing scripts may give them. */

import type { Command } from 'commander';
import { say } from './output.ts';
import { nameOf } from './program-common.ts';
import { takesSet } from './set-option.ts';

/** `flags` have no effect with any flag of `with`, or without the flag `without`, or else never. */
type Rule = Readonly<{ flags: readonly string[]; with?: readonly string[]; without?: string }>;

const ASKS_NO_NODE: Rule = { flags: ['--timeout'] };
const NAMES_ITS_TARGET: Rule = { flags: ['--dir', '--config'], with: ['--from'] };
const OF_EVERY_COMMAND: Rule = { flags: ['--dir'], with: ['--config'] };

/** These are the cases that the command line alone decides. For the others, a command calls warnIfGiven. */
export const IGNORED_FLAGS: Readonly<Record<string, readonly Rule[]>> = {
  'account replica set': [ASKS_NO_NODE],
  'backup create': [{ flags: ['--timeout'], with: ['--config', '--node'] }],
  'backup list': [ASKS_NO_NODE, NAMES_ITS_TARGET],
  'backup prune': [ASKS_NO_NODE, NAMES_ITS_TARGET],
  'backup verify': [ASKS_NO_NODE, NAMES_ITS_TARGET],
  'ca issue': [ASKS_NO_NODE, { flags: ['--host'], with: ['--admin'] }],
  'ca show': [ASKS_NO_NODE],
  chaos: [{ flags: ['--minutes', '--seed', '--faults', '--out', '--dir', '--config', '--timeout'], with: ['--check'] }],
  'cluster destroy': [ASKS_NO_NODE],
  'cluster start': [{ flags: ['--timeout', '--json'], without: '--detach' }],
  'cluster stop': [ASKS_NO_NODE],
  completion: [ASKS_NO_NODE],
  'config check': [ASKS_NO_NODE],
  'config example': [ASKS_NO_NODE],
  'config show': [ASKS_NO_NODE],
  init: [
    ASKS_NO_NODE,
    { flags: ['--out', '--cluster', '--data-dir', '--service-name', '--root-password-file'], without: '--hosts' },
    { flags: ['--datadir', '--binlog-index'], without: '--adopt' },
    { flags: ['--password-file'], without: '--follow' },
    { flags: ['--accept-differences'], without: '--logical' },
    { flags: ['--dir', '--config', '--port-offset'], with: ['--hosts'] },
    { flags: ['--settings', '--port-offset'], with: ['--config'] },
  ],
  'learner remove': [{ flags: ['--delete-data'], with: ['--config'] }],
  'log search': [
    NAMES_ITS_TARGET,
    { flags: ['--timeout'], with: ['--from'] },
    { flags: ['--key-file', '--allow-unencrypted'], without: '--from' },
  ],
  'member remove': [{ flags: ['--delete-data'], with: ['--config'] }],
  restore: [{ flags: ['--scratch', '--password-file', '--timeout', '--accept-differences'], without: '--table' }],
  sql: [{ flags: ['--read-only'], with: ['--direct'] }],
  verify: [{ flags: ['--restart', '--report-only'], with: ['--source'] }],
};

/** The flags on the command line, with their values as they were typed. */
const given = new Map<string, Set<string | undefined>>();
const ignored = new Set<string>();

/** Call this once all commands are declared. */
export function recordGivenFlags(program: Command): void {
  given.clear();
  ignored.clear();
  const record = (command: Command): void => {
    for (const option of command.options) {
      const flag = `--${option.name()}`;
      command.on(`option:${option.name()}`, (value?: string) => given.set(flag, new Set(given.get(flag)).add(value)));
    }
    command.commands.forEach(record);
  };
  record(program);
}

/** `when` completes the words "--flag has no effect". A flag gets at most one warning. */
export function warnIfGiven(flags: readonly string[], when: string): void {
  for (const flag of flags) {
    if (!given.has(flag) || ignored.has(flag)) continue;
    ignored.add(flag);
    say(`warning: ${flag} has no effect ${when}.`);
  }
}

export function warnOfIgnoredFlags(command: Command): void {
  const name = nameOf(command);
  // PHXSQL_CONFIG stands for --config.
  const counts = (flag: string): boolean =>
    !ignored.has(flag) && (given.has(flag) || command.getOptionValueSource(flag.slice(2)) === 'env');
  for (const rule of [...(IGNORED_FLAGS[name] ?? []), OF_EVERY_COMMAND]) {
    if (rule.with !== undefined) {
      for (const other of rule.with.filter(counts)) warnIfGiven(rule.flags, `with ${other}`);
    } else if (rule.without === undefined) warnIfGiven(rule.flags, `on phxsql ${name}`);
    else if (!counts(rule.without)) warnIfGiven(rule.flags, `without ${rule.without}`);
  }
  for (const { long = '' } of command.options.filter((option) => !takesSet(option))) {
    if ((given.get(long)?.size ?? 0) > 1)
      say(`warning: ${long} was given more than once, and only the last value counts.`);
  }
}
