import type { Command } from 'commander';
import { atLeastOne } from '../../program-flags.ts';
import type { ShardsConfigOptions, ShardsStatusOptions } from './shards.ts';

// Declares `phxsql shards`.

export function addShardsCommands(program: Command): void {
  const shards = program.command('shards').description('use several clusters as the shards of one database');
  const command = (name: string, description: string): Command =>
    shards
      .command(name)
      .description(description)
      .argument('<file>', 'the TOML file that lists the shards and the tables (docs/SCALING.md)')
      .option('--timeout <seconds>', 'how long to wait for each node', atLeastOne, 5)
      .option('--json', 'print JSON, for scripts');
  command('config', 'write the configuration of Apache ShardingSphere-Proxy for the shards')
    .requiredOption('--out <dir>', 'the directory for the files')
    .option('--engine-name <name>', 'the name of the engine in its XA transactions (default: the host name)')
    .addHelpText(
      'after',
      `
Each shard is listed with all of its current nodes, so run this again after adding or removing a node. The files
contain the password, and only their owner can read them. Engines that use the same shards need different names.

Example:
  phxsql shards config shards.toml --out engine/conf
`,
    )
    .action(async (file: string, flags: ShardsConfigOptions) =>
      (await import('./shards.ts')).writeEngineConfig(file, flags),
    );
  command('status', 'show the state of all shards in one table')
    .addHelpText(
      'after',
      `
Exit status: 0 if every shard accepts writes, 1 if one does not.

Example:
  phxsql shards status shards.toml
`,
    )
    .action(async (file: string, flags: ShardsStatusOptions) => (await import('./shards.ts')).showShards(file, flags));
}
