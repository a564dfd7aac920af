import type { Command } from 'commander';
import { DEFAULT_DIR } from '../../program-flags.ts';
import type { SkipOptions } from './skip-transaction.ts';

// Declares `phxsql skip-transaction`.

export function addSkipCommand(program: Command): void {
  program
    .command('skip-transaction')
    .description('give up a committed transaction that no replica can apply, so that a master can be elected')
    .argument('<gtid>', 'the transaction that phxsql status names, or a GTID set that includes it')
    .option('--discard-its-changes', 'confirm that its changes are lost on every node; without this nothing is done')
    .option('--json', 'print the result as JSON')
    .option('--dir <dir>', 'a cluster on this machine', DEFAULT_DIR)
    .option('--config <file>', 'or the configuration of one of its nodes')
    .addHelpText(
      'after',
      `
Use this only if the master is gone and cannot be brought back. While there is a master, the replicas are re-cloned
from it and nothing is lost, so the command refuses. Every node applies an empty transaction in place of the skipped
one. If the former master returns, its data is set aside and it is re-cloned.

Example:
  phxsql skip-transaction 3e11fa47-71ca-11e1-9e33-c80aa9429562:23 --discard-its-changes
`,
    )
    .action(async (gtid: string, flags: SkipOptions) =>
      (await import('./skip-transaction.ts')).skipTransaction(gtid, flags),
    );
}
