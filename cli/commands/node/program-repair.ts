/** Declares the `phxsql repair` command. */
import type { Command } from 'commander';
import { onCluster } from '../../on-cluster.ts';
import { DEFAULT_DIR, nodeNumber } from '../../program-flags.ts';

export function addRepairCommand(program: Command): void {
  program
    .command('repair')
    .description('re-clone the nodes whose data differs from that of the node you choose')
    .argument(
      '[nodes...]',
      'the nodes to re-clone (default: all that the background check has found to differ)',
      (text: string, earlier: readonly number[] = []) => [...earlier, nodeNumber(text)],
    )
    .requiredOption('--from <node>', 'the node whose data is right', nodeNumber)
    .option('--json', 'print the result as JSON')
    .option('--dir <dir>', 'a cluster on this machine', DEFAULT_DIR)
    .option('--config <file>', 'or the configuration of one of its nodes')
    .addHelpText(
      'after',
      `
You can run it on any host. The nodes are re-cloned one after the other while the cluster serves, and each keeps its old
data in mysql.set-aside-<time>, unless [recovery] says to erase it. If the master is among them, it switches over first.
Only the node that you choose is copied. If it goes away, the command fails after a minute, and the node waits for it.
The majority can be wrong: if MySQL has replicated a statement wrongly, only the master of that time has the right data.
If the chosen node may hold writes that are not in the log, all other nodes are re-cloned, and its alarm then ends.

Examples:
  phxsql repair --from 1
  phxsql repair 3 --from 1
`,
    )
    .action(onCluster(async () => (await import('./repair.ts')).repair));
}
