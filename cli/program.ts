import { Command } from 'commander';
import { version } from '../node/entry.ts';
import type { StartOptions } from './commands/cluster/cluster-start.ts';
import { addChaosCommand } from './commands/cluster/program-chaos.ts';
import { addConfigCommands } from './commands/cluster/program-config.ts';
import { addInitCommand } from './commands/cluster/program-init.ts';
import { addMemberCommands } from './commands/member/program-member.ts';
import {
  addForceCommand,
  addRestartCommand,
  addStartStopCommands,
  addSwitchoverCommand,
  addUpgradeCommand,
} from './commands/node/program-operate.ts';
import { addSqlCommand } from './commands/node/program-sql.ts';
import { addObserveCommands } from './commands/observe/program-observe.ts';
import { addVerifyCommand } from './commands/observe/program-verify.ts';
import type { StatusOptions } from './commands/observe/status.ts';
import { addAccountCommands } from './commands/security/program-account.ts';
import { addCaCommands } from './commands/security/program-ca.ts';
import { addSecretCommands } from './commands/security/program-secret.ts';
import { setVerbose } from './output.ts';
import { addCompletionCommand } from './program-completion.ts';
import { DEFAULT_DIR, integer, portOffset } from './program-flags.ts';

/**
 * The commands and their flags. Each action loads its code when it is called, so that `status` does not wait for what only
 * a node needs.
 */
export async function run(argv: readonly string[]): Promise<void> {
  await buildProgram().parseAsync([...argv]);
}

export function buildProgram(): Command {
  const program = new Command('phxsql');
  program
    .description('A MySQL cluster on unmodified MySQL: a Paxos-replicated binlog, no acknowledged commit lost.')
    .version(version())
    .option('--verbose', 'with any command: also show internal terms and raw errors')
    .exitOverride()
    .showHelpAfterError('(phxsql --help tells more)')
    .addHelpText(
      'after',
      `
Examples:
  phxsql cluster start               three nodes on this machine, in ./.phxsql, until Ctrl-C
  phxsql cluster start --detach      the same in the background
  phxsql status                      who is master, and how every node is
  phxsql switchover                  another node becomes master
  phxsql node --config node.toml     one node of a cluster of several machines
  phxsql member add                  one more node, in ./.phxsql, while clients go on writing
  phxsql events --since 12h          what happened last night, and why
  phxsql doctor                      what is wrong, and what to do

Exit status of every command: 0 done · 1 refused, failed, or (status, master) no master · 2 usage · 3 not known for certain (switchover:
phxsql status tells; verify: not all nodes were compared) · 70 a bug of ours · 130 interrupted. Colours only on a terminal without NO_COLOR.

PHXSQL_CONFIG names the configuration of the node that commands are about which are given neither --config nor --dir.
`,
    );
  program.hook('preAction', (_, command) => {
    takeConfigFromEnvironment(command);
    const { verbose, json } = command.optsWithGlobals<{ verbose?: true; json?: true }>();
    setVerbose(verbose === true || json === true);
  });
  addClusterCommands(program);
  addNodeCommand(program);
  addStatusCommand(program, 'status');
  addSqlCommand(program);
  addObserveCommands(program);
  addSwitchoverCommand(program);
  addMemberCommands(program);
  addForceCommand(program);
  addConfigCommands(program);
  addUpgradeCommand(program);
  addInitCommand(program);
  addCaCommands(program);
  addAccountCommands(program);
  addSecretCommands(program);
  addVerifyCommand(program);
  addCompletionCommand(program);
  addChaosCommand(program);
  return program;
}

/** Where a machine has one node (a container, a host), its commands are about that one, unless they are told otherwise. */
function takeConfigFromEnvironment(command: Command): void {
  const file = process.env.PHXSQL_CONFIG;
  if (file === undefined || file === '' || command.name() === 'init') return;
  if (!command.options.some((option) => option.attributeName() === 'config')) return;
  if (command.getOptionValue('config') !== undefined || command.getOptionValueSource('dir') === 'cli') return;
  command.setOptionValueWithSource('config', file, 'env');
}

function addClusterCommands(program: Command): void {
  const cluster = program.command('cluster').description('a whole cluster on this machine');
  cluster
    .command('start')
    .description('start the cluster in DIR; the first time, make it')
    .option('--nodes <n>', 'number of nodes, 3 or 5 (default: 3, or what the cluster in DIR has)', integer)
    .option('--dir <dir>', 'where the cluster keeps everything', DEFAULT_DIR)
    .option('--detach', 'return when it serves writes and all nodes are up; it goes on in the background')
    .option('--port-offset <n>', 'added to every port', portOffset)
    .option('--settings <file>', 'of a new cluster: tables for the configuration of every node (TOML)')
    .option('--timeout <seconds>', 'with --detach: how long to wait until it is up', integer, 120)
    .option('--json', 'with --detach: print the status as JSON when it is up')
    .addHelpText(
      'after',
      `
Ports of the first node: RW 54321, RO 54322, statement-aware 54323, dump 6000, RPC 17000, mysqld 11111, HTTP 18080; each further node adds 10.
root's password is taken from PHXSQL_ROOT_PASSWORD when the cluster is made, or generated, and kept in DIR/root.password.
Another start in the same DIR resumes it with all its data. --settings may hold any table of docs/CONFIG.md but [[nodes]],
[join] and [tls]; later each node's own DIR/node-N/node.toml is edited.

Examples:
  phxsql cluster start
  phxsql cluster start --nodes 5 --dir /var/tmp/five --port-offset 1000 --detach
  PHXSQL_ROOT_PASSWORD=secret phxsql cluster start --detach
`,
    )
    .action(async (flags: StartOptions) => (await import('./commands/cluster/cluster-start.ts')).clusterStart(flags));
  addStatusCommand(cluster, 'cluster status');
  cluster
    .command('stop')
    .description('stop the cluster in DIR; its data stays')
    .option('--dir <dir>', 'the cluster', DEFAULT_DIR)
    .option('--json', 'print whether it ran as JSON')
    .addHelpText('after', '\nExample:\n  phxsql cluster stop --dir /var/tmp/five\n')
    .action(async (flags: { dir: string; json?: true }) =>
      (await import('./commands/cluster/cluster-stop.ts')).clusterStop(flags),
    );
  cluster
    .command('destroy')
    .description('end the cluster in DIR at once and remove DIR with all data')
    .option('--dir <dir>', 'the cluster', DEFAULT_DIR)
    .option('--yes', 'do not ask')
    .option('--json', 'print what was destroyed as JSON')
    .addHelpText('after', '\nExample:\n  phxsql cluster destroy --yes\n')
    .action(async (flags: { dir: string; yes?: true; json?: true }) =>
      (await import('./commands/cluster/cluster-stop.ts')).clusterDestroy(flags),
    );
}

function addNodeCommand(program: Command): void {
  const node = program
    .command('node')
    .description('run one node: its MySQL server, log store, agent and proxies')
    .option('--config <file>', 'its configuration (TOML)')
    .addHelpText(
      'after',
      `
Runs in the foreground, logs JSON lines to stdout (to a terminal: for people), reads its configuration again on SIGHUP, ends in order on SIGTERM or SIGINT and at once on a second one.

Examples:
  phxsql node --config /etc/phxsql/node.toml
  phxsql node --config ./.phxsql/node-1/node.toml
`,
    )
    .action(async ({ config }: { config?: string }, command: Command) => {
      if (config === undefined) command.error("error: required option '--config <file>' not specified");
      await (await import('./commands/node/node.ts')).runNode(config);
    });
  addRestartCommand(node);
  addStartStopCommands(node);
}

/** `name` is the command as it is typed: it exists both on its own and under `cluster`. */
function addStatusCommand(parent: Command, name: string): void {
  parent
    .command('status')
    .description('show the state of the cluster; exit status 0 if it has a master')
    .option('--json', 'as JSON, for scripts')
    .option('--last-failover', 'instead: where the time went in the last change of master')
    .option('--dir <dir>', 'a cluster on this machine', DEFAULT_DIR)
    .option('--config <file>', 'or the configuration of one of its nodes')
    .option('--timeout <seconds>', 'how long a node has for its answer', integer)
    .addHelpText(
      'after',
      `
Without --timeout it answers within 2 s whatever is down; a node that takes longer counts as down, which on a very busy
machine says little.

Examples:
  phxsql ${name}
  phxsql ${name} --json | jq .master
  phxsql ${name} --last-failover
`,
    )
    .action(async (flags: StatusOptions) => (await import('./commands/observe/status.ts')).showStatus(flags));
}
