/** Declares `phxsql init`. */
import type { Command } from 'commander';
import { parseHostList } from '../../../node/config/input/hosts.ts';
import { DEFAULT_DIR, portOffset } from '../../program-flags.ts';
import type { InitOptions } from './init.ts';
import type { HostsOptions } from './init-hosts.ts';

type Flags = Omit<InitOptions, 'datadir'> &
  Omit<HostsOptions, 'hosts' | 'out'> &
  Readonly<{ adopt?: true; datadir?: string; hosts?: readonly string[]; out?: string }>;

const collect = (name: string, names: readonly string[]): readonly string[] => [...names, ...parseHostList(name)];

export function addInitCommand(program: Command): void {
  program
    .command('init')
    .description(
      'prepare a cluster: configurations, secrets and certificates of several hosts, or an existing MySQL server as node 1',
    )
    .option(
      '--hosts <list>',
      'make a directory for each of these hosts (names or addresses, with commas between)',
      parseHostList,
    )
    .option('--out <dir>', 'with --hosts: where')
    .option('--cluster <name>', 'with --hosts: how the cluster is called (default: phxsql, or as it is called already)')
    .option('--data-dir <dir>', 'with --hosts: what a node keeps its data in, on its host', '/var/lib/phxsql')
    .option(
      '--service-name <name>',
      'with --hosts: a name clients dial, for the certificates; may be repeated',
      collect,
      [],
    )
    .option('--root-password-file <file>', "with --hosts: root's password; default: generated")
    .option('--settings <file>', 'with --hosts: settings for every node (TOML tables, or a my.cnf)')
    .option('--adopt', 'make an existing MySQL server node 1 of a new cluster, with its data, without a dump')
    .option('--datadir <dir>', 'with --adopt: its data directory; the server is stopped')
    .option('--binlog-index <file>', 'with --adopt: the index of its binlogs, if that is not in the data directory')
    .option('--dir <dir>', 'with --adopt: the cluster, on this machine', DEFAULT_DIR)
    .option('--port-offset <n>', 'with --adopt: added to every port of a cluster in DIR', portOffset)
    .option('--config <file>', 'with --adopt: or the configuration of the node it becomes')
    .option('--json', 'print what was made as JSON')
    .addHelpText(
      'after',
      `
--hosts makes OUT/node-1 and so on, each with node.toml, the secret, root's password and certificates: copy each to its host, as
/etc/phxsql, and run phxsql node --config /etc/phxsql/node.toml there. OUT/ca is the authority of the certificates: keep it, nobody
else needs it. Given again with more hosts it makes newcomers of those, which join with phxsql member add, and names what to copy to the others.

--adopt moves the data directory, it does not copy it. Refused, with what to do, and left as it was: a server that runs or was not
stopped in order, gtid_mode OFF, tables that are not InnoDB, encrypted binlogs, another MySQL series, prepared XA transactions, a
replica. What its accounts hold that would go around the log (SUPER, SHUTDOWN, writes on schema mysql, …) is taken from them.
Further nodes join with phxsql member add.

Examples:
  phxsql init --hosts db1,db2,db3 --out ./prod --service-name db.example.com
  phxsql init --adopt --datadir /var/lib/mysql --dir /var/lib/phxsql
  phxsql init --adopt --datadir /var/lib/mysql --config /etc/phxsql/node.toml
`,
    )
    .action(async (flags: Flags, command: Command) => {
      const { adopt, datadir, hosts, out } = flags;
      if (hosts !== undefined && adopt === undefined) {
        if (out === undefined || hosts.length === 0) command.error('error: --hosts needs hosts and --out <dir>');
        else await (await import('./init-hosts.ts')).initHosts({ ...flags, hosts, out });
      } else if (adopt !== undefined && hosts === undefined) {
        if (datadir === undefined) command.error('error: --adopt needs --datadir <dir>');
        else await (await import('./init.ts')).init({ ...flags, datadir });
      } else command.error('error: give --hosts or --adopt');
    });
}
