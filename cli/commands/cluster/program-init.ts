/** Declares `phxsql init`. */

import type { Command } from 'commander';
import { parseHostList } from '../../../config/input/hosts.ts';
import { DEFAULT_DIR, portOffset } from '../../program-flags.ts';
import { SetOption } from '../../set-option.ts';
import type { InitOptions } from './init.ts';
import type { HostsOptions } from './init-hosts.ts';

type Flags = Omit<InitOptions, 'datadir'> &
  Omit<HostsOptions, 'hosts' | 'out'> &
  Readonly<{
    adopt?: true;
    datadir?: string;
    hosts?: readonly string[];
    out?: string;
    follow?: string;
    fromCopy?: string;
    passwordFile?: string;
    logical?: true;
    acceptDifferences?: true;
  }>;

export function addInitCommand(program: Command): void {
  program
    .command('init')
    .description(
      'prepare a cluster on several hosts, or begin one with the data of an existing MySQL server or of a snapshot',
    )
    .addOption(
      new SetOption(
        '--hosts <list>',
        'write a directory for each of these hosts (names or IP addresses, separated by commas)',
        parseHostList,
      ),
    )
    .option('--out <dir>', 'with --hosts: where to write the directories')
    .option('--cluster <name>', 'with --hosts: the name of the cluster (default: phxsql, or its present name)')
    .option('--data-dir <dir>', 'with --hosts: the data directory of each node on its host', '/var/lib/phxsql')
    .addOption(
      new SetOption(
        '--service-name <name>',
        'with --hosts: a name that clients connect to, for the certificates',
        parseHostList,
      ).default([]),
    )
    .option(
      '--root-password-file <file>',
      "with --hosts: a file with root's password (default: PHXSQL_ROOT_PASSWORD, or generate one)",
    )
    .option('--settings <file>', 'settings for every node (TOML tables, or a my.cnf); not with --config')
    .option('--adopt', 'make an existing MySQL server node 1 of a new cluster, with its data, without a dump')
    .option('--datadir <dir>', 'with --adopt: the data directory of the server, which must be stopped')
    .option('--binlog-index <file>', 'with --adopt: the index of its binlogs, if that is not in the data directory')
    .option('--follow <url>', 'copy a running server or cluster, and make a standby cluster that follows it')
    .option(
      '--logical',
      'with --follow: copy with SQL instead of CLONE, for a hosted server or one of the series before',
    )
    .option('--accept-differences', 'with --logical: use the copy even if it differs from the source')
    .option('--password-file <file>', "with --follow: a file with the account's password, or a PhxSQL source's secret")
    .option('--from-copy <dir>', 'make a cluster of its own from a snapshot of a node or of a cluster')
    .option('--dir <dir>', 'with --adopt, --follow or --from-copy: the cluster, on this machine', DEFAULT_DIR)
    .option(
      '--port-offset <n>',
      'with --adopt, --follow or --from-copy: added to every port of a cluster in DIR',
      portOffset,
    )
    .option('--config <file>', 'with --adopt, --follow or --from-copy: or the configuration of the first node')
    .option('--json', 'print the result as JSON')
    .addHelpText(
      'after',
      `
--hosts writes OUT/node-1, OUT/node-2 and so on, each with node.toml, the secret, root's password and certificates. Copy
each to /etc/phxsql on its host, and run phxsql node --config /etc/phxsql/node.toml there. OUT/ca is the certificate
authority: keep it safe, and copy it to no host. To add hosts, run the command again with them. It lists the files to copy
to the existing hosts, and the new ones join with phxsql member add. Each node sizes MySQL for all the memory of its host.
If it shares the host, give its part as memory in [server] with --settings.

--adopt moves the data directory; it does not copy it. It refuses, and leaves unchanged, a server that is running or was not
shut down cleanly, is a replica, or is of another MySQL series, and one with gtid_mode OFF, tables that are not InnoDB,
encrypted binlogs or prepared XA transactions. It revokes privileges that would bypass the log, such as SUPER, SHUTDOWN and
writes to the schema mysql. Further nodes join with phxsql member add.

--follow takes mysql://USER@HOST[:PORT], or phxsql://HOST1,HOST2,HOST3 with the read-write ports if they are not the usual
ones. Both end in ?ssl-ca=FILE, with a copy of the source's ca.pem, against which its certificate is checked. The source
keeps serving. The standby serves reads only, until phxsql promote. Further nodes join with phxsql member add.

A logical copy is compared with the snapshot that it was made from, so the source is read twice. If a table differs or cannot
be compared, the command fails and keeps the copy. The same command with --accept-differences then uses that copy, as long
as the source still has the binlog since. Without that flag it copies again. It opens nine connections to the source.

--from-copy takes a snapshot of a node's data_dir, of its folder mysql or mysql.set-aside-*, or of a one-machine cluster's
directory, of which it uses the node with the most transactions. It copies the data, and leaves the snapshot unchanged. The
new cluster has its own secret and certificates, and its scheduled events are paused until phxsql scheduler resume. Further
nodes join with phxsql member add.

Examples:
  phxsql init --hosts db1,db2,db3 --out ./prod --service-name db.example.com
  phxsql init --adopt --datadir /var/lib/mysql --dir /var/lib/phxsql
  phxsql init --adopt --datadir /var/lib/mysql --config /etc/phxsql/node.toml
  phxsql init --follow "mysql://mover@old?ssl-ca=old-ca.pem" --password-file mover.password
  phxsql init --follow "mysql://mover@old?ssl-ca=old-ca.pem" --password-file mover.password --logical
  phxsql init --from-copy ./snapshot --dir ./staging --port-offset 300
`,
    )
    .action(async (flags: Flags, command: Command) => {
      const { adopt, datadir, hosts, out, follow, fromCopy, passwordFile } = flags;
      if (flags.logical && follow === undefined) command.error('error: --logical needs --follow <url>');
      if (fromCopy !== undefined) {
        if (hosts !== undefined || adopt !== undefined || follow !== undefined)
          command.error('error: --from-copy cannot be given with --hosts, --adopt or --follow');
        else if (fromCopy === '') command.error('error: --from-copy needs a directory');
        else await (await import('./init-copy.ts')).initFromCopy({ ...flags, fromCopy });
      } else if (follow !== undefined) {
        if (hosts !== undefined || adopt !== undefined)
          command.error('error: give only one of --hosts, --adopt and --follow');
        else if (passwordFile === undefined) command.error('error: --follow needs --password-file <file>');
        else await (await import('../standby/init-follow.ts')).initFollow({ ...flags, follow, passwordFile });
      } else if (hosts !== undefined && adopt === undefined) {
        if (out === undefined || hosts.length === 0) command.error('error: --hosts needs hosts and --out <dir>');
        else await (await import('./init-hosts.ts')).initHosts({ ...flags, hosts, out });
      } else if (adopt !== undefined && hosts === undefined) {
        if (datadir === undefined) command.error('error: --adopt needs --datadir <dir>');
        else await (await import('./init.ts')).init({ ...flags, datadir });
      } else command.error('error: give --hosts or --adopt or --follow or --from-copy');
    });
}
