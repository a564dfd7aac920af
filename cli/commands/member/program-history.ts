// Declares `phxsql keep-history` and `phxsql not-a-copy`.

import type { Command } from 'commander';
import { onCluster } from '../../on-cluster.ts';
import { atLeastOne, DEFAULT_DIR, nodeNumber } from '../../program-flags.ts';

export function addHistoryCommands(program: Command): void {
  program
    .command('keep-history')
    .description('choose the history to go on with, if phxsql status says that the nodes have different ones')
    .argument('<node>', 'a node that has the history to keep', nodeNumber)
    .option('--yes', 'confirm that the other histories leave the cluster; without this nothing is done')
    .option('--timeout <seconds>', 'how long to wait for a master', atLeastOne, 300)
    .option('--json', 'print the result as JSON')
    .option('--dir <dir>', 'a cluster on this machine', DEFAULT_DIR)
    .option('--config <file>', 'or the configuration of one of its nodes')
    .addHelpText(
      'after',
      `
Nodes get different histories if some of them start without their disks, or from an older snapshot. Each node with
another history renames its MySQL data and its log, restarts, and fetches the chosen history. Nothing is deleted, so its
disk needs room for both. If the chosen history has no majority, every voter must be running.

You can repeat the command after an interruption. It also ends the alarm about a history that no node has any more.

Example:
  phxsql keep-history 1 --yes
`,
    )
    .action(onCluster(async () => (await import('./keep-history.ts')).keepHistory));
  program
    .command('not-a-copy')
    .description('let nodes that take themselves for copies go on as the cluster, after their original has stopped')
    .option('--yes', 'confirm that the original will never run again; without this nothing is done')
    .option('--timeout <seconds>', 'how long to wait for a majority', atLeastOne, 120)
    .option('--json', 'print the result as JSON')
    .option('--dir <dir>', 'a cluster on this machine', DEFAULT_DIR)
    .option('--config <file>', 'or the configuration of one of its nodes')
    .addHelpText(
      'after',
      `
A node that has moved stands still if it finds an original running, even after that has stopped. This command ends
that on every node that answers. The nodes keep their data and their votes, and the cluster keeps its identity. It is
refused while an original answers. To run a copy beside its original, use phxsql init --from-copy instead.

Example:
  phxsql not-a-copy --yes
`,
    )
    .action(onCluster(async () => (await import('./not-a-copy.ts')).notACopy));
}
