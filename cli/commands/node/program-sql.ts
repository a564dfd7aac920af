import type { Command } from 'commander';
import { onCluster } from '../../on-cluster.ts';
import { nodeNumber, withWhere } from '../../program-flags.ts';

// Declares `phxsql sql`.

export function addSqlCommand(program: Command): void {
  withWhere(program.command('sql').description('open an SQL shell on the cluster, or run statements'))
    .argument('[args...]', 'the default database, and after -- any options for the mysql client')
    .option('-e, --execute <statements>', 'run these statements and exit')
    .option('--read-only', 'use the read-only port instead of the read-write port')
    .option('--node <id>', "connect through this node's port", nodeNumber)
    .option('--direct', "connect to the mysqld of that node itself, to see that node's rows")
    .option('-u, --user <name>', 'the MySQL account', 'root')
    .option('--password-file <file>', "read the password from this file (default: root's file, or ask)")
    .addHelpText(
      'after',
      `
It runs the mysql client that came with the server, or else the one in PATH. The password appears neither on the
command line nor in the environment. Your own option files are not read. The exit status is that of the client.

Examples:
  phxsql sql
  phxsql sql -e 'SELECT @@server_id'
  phxsql sql mysql --read-only -e 'SHOW TABLES' -- --batch
`,
    )
    .action(onCluster(async () => (await import('./sql.ts')).runSql));
}
