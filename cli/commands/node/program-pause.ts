/** Declares `phxsql pause` and `phxsql resume`. */
import { type Command, InvalidArgumentError } from 'commander';
import { parseDuration } from '../../../config/input/units.ts';
import { onCluster } from '../../on-cluster.ts';
import { atLeastOne, withWhere } from '../../program-flags.ts';

function duration(text: string): number {
  const ms = parseDuration(text);
  if (ms === null || ms < 1000) throw new InvalidArgumentError('Give a duration such as 90s, 30m, 2h or 1h30m.');
  return ms;
}

export function addPauseCommands(program: Command): void {
  const common = (command: Command): Command =>
    withWhere(command)
      .option('--timeout <seconds>', 'how long to keep trying', atLeastOne, 30)
      .option('--json', 'print the pause as JSON');
  common(program.command('pause').description('pause automatic failover'))
    .option('--for <duration>', 'resume by itself after this long, such as 30m or 2h', duration)
    .addHelpText(
      'after',
      `
While the cluster is paused, no other node takes over from the master, no mysqld is killed for being slow, and no node
is re-cloned by itself. If the master fails, writes stop until it is back or until you resume. A switchover still works.

Examples:
  phxsql pause --for 2h
  phxsql pause
`,
    )
    .action(onCluster(async () => (await import('./pause.ts')).setPause, true));
  common(program.command('resume').description('resume automatic failover'))
    .addHelpText('after', '\nIt needs a majority of the voters, but no master.\n\nExample:\n  phxsql resume\n')
    .action(onCluster(async () => (await import('./pause.ts')).setPause, false));
}
