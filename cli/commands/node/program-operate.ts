import type { Command } from 'commander';
import { DEFAULT_DIR, integer, nodeNumber } from '../../program-flags.ts';
import type { ForceOptions } from '../member/force-quorum.ts';
import type { RestartOptions } from './node-restart.ts';
import type { NodeStopOptions } from './node-stop.ts';
import type { SwitchoverOptions } from './switchover.ts';
import type { FinalizeOptions } from './upgrade.ts';

export function addSwitchoverCommand(program: Command): void {
  program
    .command('switchover')
    .description('make another node the master, as planned: its sessions are cut, nothing else is lost')
    .argument(
      '[node]',
      'the next master (default: a preferred node, else the freshest slave that may be elected)',
      nodeNumber,
    )
    .option('--json', 'print what came of it as JSON')
    .option('--timeout <seconds>', 'how long it may take before it is given up', integer, 10)
    .option('--dir <dir>', 'a cluster on this machine', DEFAULT_DIR)
    .option('--config <file>', 'or the configuration of one of its nodes')
    .addHelpText(
      'after',
      `
Nothing is closed before the next master is close behind; if a step fails the old one goes on as master.
The master carries it out: Ctrl-C ends the waiting, not the switchover.
Exit status: 0 done, 1 refused or undone (the master is the same), 3 nobody can tell yet (phxsql status will).

Examples:
  phxsql switchover
  phxsql switchover 2 --timeout 5
`,
    )
    .action(async (node: number | undefined, flags: SwitchoverOptions) =>
      (await import('./switchover.ts')).switchover(node ?? 0, flags),
    );
}

/** `node` is the command it belongs to; that has --config, too. */
export function addRestartCommand(node: Command): void {
  node
    .command('restart')
    .description('restart nodes of this machine, one after the other, the master after a switchover')
    .argument('[node]', 'which one (default: that of --config)', nodeNumber)
    .option('--all', 'all nodes, the master last')
    .option(
      '--new-data',
      "its MySQL takes another node's data; what it has is kept beside it, as with data that diverged",
    )
    .option('--timeout <seconds>', 'how long each may take to be healthy again', integer, 120)
    .option('--json', 'print which were restarted as JSON')
    .option('--dir <dir>', 'a cluster on this machine', DEFAULT_DIR)
    .option('--config <file>', 'or the configuration of the node')
    .addHelpText(
      'after',
      `
Refused where the others would be no majority. Whoever runs the nodes (phxsql cluster start, systemd) starts them again, with what
is installed by then. It may be broken off: the node that is under way comes back by itself, the others are left as they are.
With --new-data it returns when the copy is there (mind --timeout), and the data stays as it is where nobody else has it.

Examples:
  phxsql node restart 2
  phxsql node restart --all
  phxsql node restart 3 --new-data --timeout 3600
  phxsql node restart --config /etc/phxsql/node.toml
`,
    )
    .action(async (which: number | undefined, _: unknown, command: Command) => {
      const { restartNodes } = await import('./node-restart.ts');
      await restartNodes(which === undefined ? [] : [which], command.optsWithGlobals<RestartOptions>());
    });
}

export function addStartStopCommands(node: Command): void {
  const where = (command: Command): Command =>
    command
      .argument('[node]', 'which one, of a cluster on this machine', nodeNumber)
      .option('--timeout <seconds>', 'how long it may take', integer, 120)
      .option('--json', 'print what came of it as JSON')
      .option('--dir <dir>', 'a cluster on this machine', DEFAULT_DIR)
      .option('--config <file>', 'or the configuration of the node');
  where(node.command('stop').description('stop a node of this machine, the master after a switchover'))
    .option('--force', 'although the others would be no majority')
    .addHelpText(
      'after',
      `
It stays stopped until node start (or cluster start); under a service manager stop the service instead, which would start it again.

Examples:
  phxsql node stop 3
  phxsql node stop --config /etc/phxsql/node.toml
`,
    )
    .action(async (which: number | undefined, _: unknown, command: Command) =>
      (await import('./node-stop.ts')).stopNode(which, command.optsWithGlobals<NodeStopOptions>()),
    );
  where(node.command('start').description('start a node of this machine in the background'))
    .addHelpText('after', '\nExamples:\n  phxsql node start 3\n  phxsql node start --config /etc/phxsql/node.toml\n')
    .action(async (which: number | undefined, _: unknown, command: Command) =>
      (await import('./node-stop.ts')).startStopped(which, command.optsWithGlobals<NodeStopOptions>()),
    );
}

export function addForceCommand(program: Command): void {
  program
    .command('force-quorum')
    .description('a majority is lost for ever: go on with those that are left. Dangerous')
    .argument('<survivors...>', 'the one or two voters that are left', (text: string, before: number[] = []) => [
      ...before,
      nodeNumber(text),
    ])
    .option('--others-are-lost-for-ever', 'you have made sure that they never run again with their data')
    .option('--timeout <seconds>', 'how long to wait for a master and for the removals', integer, 120)
    .option('--dir <dir>', 'a cluster on this machine', DEFAULT_DIR)
    .option('--config <file>', 'or the configuration of one of its nodes')
    .option('--json', 'print the members as JSON when it is done')
    .addHelpText(
      'after',
      `
Only when the disks of the others are gone: while they may live, repair them, or wait. What they alone had acknowledged is lost; if they
run on somewhere there are two clusters. Of five voters with two left name both: what either of them has is kept. Without
--others-are-lost-for-ever it only says what it would do. It is refused while there is a majority, and while one of the others answers.

Example:
  phxsql force-quorum 1 --others-are-lost-for-ever
`,
    )
    .action(async (survivors: readonly number[], flags: ForceOptions) =>
      (await import('../member/force-quorum.ts')).forceQuorum(survivors, flags),
    );
}

export function addUpgradeCommand(program: Command): void {
  program
    .command('upgrade')
    .description('what belongs to upgrading the nodes one after the other')
    .command('finalize')
    .description('say that all nodes run their new version: from here on there is no way back')
    .option('--json', 'print what came of it as JSON')
    .option('--dir <dir>', 'a cluster on this machine', DEFAULT_DIR)
    .option('--config <file>', 'or the configuration of one of its nodes')
    .addHelpText(
      'after',
      `
While nodes run different series of MySQL (8.4 and 9.7) the newer ones are not elected as long as an older voter is alive: an older
MySQL cannot follow a newer one. Upgrade all (phxsql node restart), then finalize; it is refused until all members are connected
and have reached the same series.

Example:
  phxsql upgrade finalize
`,
    )
    .action(async (flags: FinalizeOptions) => (await import('./upgrade.ts')).finalizeUpgrade(flags));
}
