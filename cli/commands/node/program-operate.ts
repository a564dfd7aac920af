import type { Command } from 'commander';
import { onCluster } from '../../on-cluster.ts';
import { DEFAULT_DIR, drainOption, integer, nodeNumber, withWhere } from '../../program-flags.ts';

/** Declares the commands that operate a running cluster: switchover, node restart, force-quorum and upgrade. */

export function addSwitchoverCommand(program: Command): void {
  program
    .command('switchover')
    .description('make another node the master; open transactions may finish first, and no commit is lost')
    .argument(
      '[node]',
      'the next master (default: a preferred node, or else the eligible replica with the least lag)',
      nodeNumber,
    )
    .option('--json', 'print the result as JSON')
    .addOption(drainOption())
    .option('--warm', "first read the indexes that the master caches into the next master's buffer pool")
    .option(
      '--force',
      'switch over even to a full disk, to a named node whose data differs, before the proof has ended, or if the master may hold writes that are not in the log; it keeps its data',
    )
    .option(
      '--timeout <seconds>',
      'give up after this long, not counting the warming and the drain (default: 10, and up to 2 minutes more for the proof)',
      integer,
    )
    .option('--dir <dir>', 'the directory of a cluster on this machine', DEFAULT_DIR)
    .option('--config <file>', "a node's configuration file, instead of --dir")
    .addHelpText(
      'after',
      `
Writes continue until the next master has nearly caught up, and has been compared in what the last DDL has changed.
Then new transactions wait, and open ones may finish.
Those that outlast --drain are ended and named. At a terminal, it asks first if a statement has run for over a second.
Without a terminal, it refuses to end a transaction of 20,000 changed rows or more, unless --yes or --force is given.
If a step fails, the old master stays the master.
Ctrl-C calls the switchover off until the drain has ended. --verbose shows how long each step took.
Exit status: 0 if it is done, 1 if it was refused or undone, 3 if the result is not known yet (see phxsql status).

Examples:
  phxsql switchover
  phxsql switchover 2 --timeout 5 --drain 3s
`,
    )
    .action(onCluster(async () => (await import('./switchover.ts')).switchover));
}

/** `node` is the parent command, which has its own --config flag. */
export function addRestartCommand(node: Command): void {
  node
    .command('restart')
    .description('restart nodes on this machine one at a time; a master switches over first')
    .argument('[node]', 'the node (default: that of --config)', nodeNumber)
    .option('--all', 'restart all nodes, the master last')
    .option('--new-data', "clone another node's data; the old data directory is set aside, as after a divergence")
    .option('--force', 'restart even if no node can take over, or a newer MySQL cannot read some objects')
    .option(
      '--timeout <seconds>',
      'how long to wait for each node to be healthy again, and then for its buffer pool',
      integer,
      120,
    )
    .option('--json', 'print the restarted nodes as JSON')
    .option('--dir <dir>', 'the directory of a cluster on this machine', DEFAULT_DIR)
    .option('--config <file>', "a node's configuration file, instead of --dir")
    .addHelpText(
      'after',
      `
It refuses if the other nodes would not be a majority. Whatever runs a node (phxsql cluster start, systemd) starts it
again, with the version that is installed by then. If you interrupt it, the current node comes back by itself and the
rest are left alone. With --new-data it returns when the clone is done, so give a long --timeout. A node keeps its data
if no other node has that data. If a majority would serve only with a node that is still recovering, it waits for that
node first, unless --force is given.

Examples:
  phxsql node restart 2
  phxsql node restart --all
  phxsql node restart 3 --new-data --timeout 3600
  phxsql node restart --config /etc/phxsql/node.toml
`,
    )
    .action(onCluster(async () => (await import('./node-restart.ts')).restartNodes));
}

export function addStartStopCommands(node: Command): void {
  const where = (command: Command, seconds = 120): Command =>
    command
      .argument('[node]', 'the node (default: that of --config)', nodeNumber)
      .option('--timeout <seconds>', 'how long to wait', integer, seconds)
      .option('--json', 'print the result as JSON')
      .option('--dir <dir>', 'the directory of a cluster on this machine', DEFAULT_DIR)
      .option('--config <file>', "a node's configuration file, instead of --dir");
  where(node.command('stop').description('stop a node on this machine; a master switches over first'), 600)
    .option('--force', 'stop it even if the other nodes are not a majority, or none can take over')
    .addHelpText(
      'after',
      `
The node stays stopped until phxsql node start or phxsql cluster start. If a service manager runs the node, stop the
service instead, because the manager would start the node again. Like a restart, it waits for a node that is recovering.

Examples:
  phxsql node stop 3
  phxsql node stop --config /etc/phxsql/node.toml
`,
    )
    .action(onCluster(async () => (await import('./node-stop.ts')).stopNode));
  where(node.command('start').description('start a node on this machine in the background'))
    .addHelpText(
      'after',
      '\nIt returns when the node is healthy, or as soon as it runs if too many other voters are stopped for a majority.\n\nExamples:\n  phxsql node start 3\n  phxsql node start --config /etc/phxsql/node.toml\n',
    )
    .action(onCluster(async () => (await import('./node-stop.ts')).startStopped));
}

export function addForceCommand(program: Command): void {
  program
    .command('force-quorum')
    .description('dangerous: continue with the surviving voters after a majority is lost for good')
    .argument('<survivors...>', 'the one or two voters that are left', (text: string, before: number[] = []) => [
      ...before,
      nodeNumber(text),
    ])
    .option('--others-are-lost-for-ever', 'confirm that the other voters will never run again with their data')
    .option('--timeout <seconds>', 'how long to wait for a master and for the removals', integer, 120)
    .option('--dir <dir>', 'the directory of a cluster on this machine', DEFAULT_DIR)
    .option('--config <file>', "a node's configuration file, instead of --dir")
    .option('--json', 'print the members as JSON when it is done')
    .addHelpText(
      'after',
      `
Use this only when the disks of the other voters are gone. If they might come back, repair them or wait. Commits that
only they had acknowledged are lost, and if they are still running somewhere there will be two clusters. If two of five
voters are left, name both, so that what either has is kept. Without --others-are-lost-for-ever the command only says
what it would do. It refuses while there is a majority, and while one of the other voters answers.

Example:
  phxsql force-quorum 1 --others-are-lost-for-ever
`,
    )
    .action(onCluster(async () => (await import('../member/force-quorum.ts')).forceQuorum));
}

export function addUpgradeCommand(program: Command): void {
  const upgrade = program.command('upgrade').description('check and finish a rolling upgrade');
  withWhere(
    upgrade.command('check').description('find out whether the data will work on another MySQL; nothing is changed'),
  )
    .requiredOption('--mysqld <path>', 'the new mysqld, or the folder that it is unpacked in')
    .option('--json', 'print the result as JSON')
    .addHelpText(
      'after',
      `
Run it on a node. It loads the definitions and accounts, but no rows, into a scratch server of the node's MySQL, upgrades
that with the new mysqld, and opens every table, view and stored program. It also reports the settings and authentication
plugins that the new version lacks. Exit status: 0 if all is well, 1 if it is not.

Example:
  phxsql upgrade check --mysqld "$new_mysqld"
`,
    )
    .action(onCluster(async () => (await import('./upgrade-check.ts')).checkUpgrade));
  upgrade
    .command('finalize')
    .option('--force', 'finalize even if a node cannot read some objects')
    .description('declare that all nodes run the new MySQL series; this cannot be undone')
    .option('--json', 'print the result as JSON')
    .option('--dir <dir>', 'the directory of a cluster on this machine', DEFAULT_DIR)
    .option('--config <file>', "a node's configuration file, instead of --dir")
    .addHelpText(
      'after',
      `
An older MySQL cannot replicate from a newer one. So while nodes run different MySQL series, such as 8.4 and 9.7, the
newer ones cannot become master as long as an older voter is alive. Upgrade every node with phxsql node restart, then
finalize. The command refuses until all members are connected and run the same series. It waits up to --timeout for
nodes that are still checking their tables after the upgrade, and up to a minute for a failover or
a change of members.

Example:
  phxsql upgrade finalize
`,
    )
    .action(onCluster(async () => (await import('./upgrade.ts')).finalizeUpgrade));
}
