import type { Command } from 'commander';
import { DEFAULT_DIR, integer } from '../../program-flags.ts';
import type { ApplyOptions, ConfigOptions } from './config.ts';

export function addConfigCommands(program: Command): void {
  const config = program.command('config').description('the configuration of nodes: check, show, apply');
  const where = (command: Command): Command =>
    command
      .option('--dir <dir>', 'all nodes of a cluster on this machine', DEFAULT_DIR)
      .option('--config <file>', 'or one configuration file');
  const load = async () => import('./config.ts');
  where(config.command('check').description('read it and all it names, and say everything that is wrong'))
    .option('--json', 'as JSON')
    .addHelpText('after', '\nExample:\n  phxsql config check --config /etc/phxsql/node.toml\n')
    .action(async (flags: ConfigOptions) => (await load()).checkConfig(flags));
  where(config.command('show').description('every setting in effect, and where it comes from'))
    .option('--json', 'as JSON')
    .addHelpText(
      'after',
      '\nExamples:\n  phxsql config show\n  phxsql config show --config /etc/phxsql/node.toml --json\n',
    )
    .action(async (flags: ConfigOptions) => (await load()).showConfig(flags));
  config
    .command('example')
    .description('print a configuration with every setting, commented')
    .addHelpText('after', '\nExample:\n  phxsql config example > node.toml\n')
    .action(async () => (await load()).showExample());
  where(
    config
      .command('apply')
      .description('check what was edited, then restart the nodes of this machine one after the other'),
  )
    .option('--timeout <seconds>', 'how long each may take to be healthy again', integer, 120)
    .option('--json', 'print which were restarted as JSON')
    .addHelpText(
      'after',
      `
[mysqld] goes into my.cnf of each node as it starts; names the cluster depends on are refused, with the reason, before anything is
restarted. The master hands over before its turn. On several hosts run it on each, one after the other.
What all nodes must agree on ([lease]) cannot change one node at a time, and is refused: stop all nodes (phxsql cluster stop), edit
all files, start them again.

Examples:
  phxsql config apply
  phxsql config apply --config /etc/phxsql/node.toml
`,
    )
    .action(async (flags: ApplyOptions) => (await load()).applyConfig(flags));
}
