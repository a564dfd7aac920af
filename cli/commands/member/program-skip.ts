import type { Command } from 'commander';
import { onCluster } from '../../on-cluster.ts';
import { DEFAULT_DIR } from '../../program-flags.ts';

// Declares `phxsql skip-transaction`.

export function addSkipCommand(program: Command): void {
  program
    .command('skip-transaction')
    .description('give up a committed transaction that blocks the election of a master, or has stopped a standby')
    .argument('<gtid>', 'the transaction that phxsql status names, or a GTID set that includes it')
    .option('--discard-its-changes', 'confirm that its changes are lost on every node; without this nothing is done')
    .option('--json', 'print the result as JSON')
    .option('--dir <dir>', 'a cluster on this machine', DEFAULT_DIR)
    .option('--config <file>', 'or the configuration of one of its nodes')
    .addHelpText(
      'after',
      `
If no replica can apply a transaction, use this only if the master is gone and cannot be brought back. While there is a
master, the replicas are re-cloned from it and nothing is lost, so the command refuses. Every node applies an empty
transaction in place of the skipped one. If the former master returns, its data is set aside and it is re-cloned.

A standby cluster skips only the one transaction of its source at which it has stopped, and then follows again. All
changes of that transaction are left out, so read it in the source's binlog first. Later transactions that depend on it
may stop the standby again. phxsql promote lists what was skipped.

Example:
  phxsql skip-transaction 3e11fa47-71ca-11e1-9e33-c80aa9429562:23 --discard-its-changes
`,
    )
    .action(onCluster(async () => (await import('./skip-transaction.ts')).skipTransaction));
}
