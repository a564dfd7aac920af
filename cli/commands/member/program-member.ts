import { type Command, Option } from 'commander';
import { onCluster } from '../../on-cluster.ts';
import { DEFAULT_DIR, integer, nodeNumber } from '../../program-flags.ts';

/** Declares the commands that change the members of a cluster. */

export function addMemberCommands(program: Command): void {
  const member = program.command('member').description('list, add, remove and replace the nodes of the cluster');
  const common = (command: Command): Command =>
    command
      .option('--dir <dir>', 'the directory of a cluster on this machine', DEFAULT_DIR)
      .option('--config <file>', 'the configuration file of a member or of the new node, instead of --dir')
      .option('--timeout <seconds>', 'how long to keep trying', integer, 600)
      .option('--json', 'print the members as JSON when it is done');
  const kind = (): Option =>
    new Option('--kind <kind>', 'a voter has MySQL and a vote, a learner has no vote, a witness has no MySQL').choices([
      ...['voter', 'learner', 'witness'],
    ]);
  const election = (): Option =>
    new Option(
      '--election <rule>',
      'prefer: it gets the first chance to become master; never: it cannot become master',
    ).choices([...['prefer', 'neutral', 'never']]);
  const load = async () => import('./member.ts');
  common(program.command('members').description('the same as member list'))
    .addHelpText('after', '\nExample:\n  phxsql members --json\n')
    .action(onCluster(async () => (await load()).memberListed));
  const maintenance = program.command('maintenance').description('take a node out of service while it keeps its vote');
  for (const on of [true, false]) {
    const name = on ? 'on' : 'off';
    common(
      maintenance
        .command(name)
        .description(
          on
            ? 'keep a node from becoming master and from serving reads; a master switches over first'
            : 'put a node back into service',
        )
        .argument('<node>', 'the node', nodeNumber),
    )
      .addHelpText(
        'after',
        `\nThe setting is stored in the replicated log, so it survives restarts. When maintenance begins, the node's readers are\ndisconnected after a few seconds.\n\nExample:\n  phxsql maintenance ${name} 3\n`,
      )
      .action(onCluster(async () => (await load()).setMaintenance, on));
  }
  const learner = program.command('learner').description('add and remove replicas that have no vote');
  common(
    learner
      .command('add')
      .description('the same as member add --kind learner')
      .argument('[node]', 'a node that is already running', nodeNumber),
  )
    .addHelpText('after', '\nExamples:\n  phxsql learner add\n  phxsql learner add --config /etc/phxsql/node.toml\n')
    .action(onCluster(async () => (await load()).learnerAdd));
  common(
    learner
      .command('remove')
      .description('remove a learner')
      .argument('<node>', 'the node', nodeNumber)
      .option('--delete-data', 'with --dir: also delete its directory'),
  )
    .addHelpText('after', '\nExample:\n  phxsql learner remove 4\n')
    .action(onCluster(async () => (await load()).learnerRemove));
  common(member.command('list').description('list the members, whether they vote, and how far behind they are'))
    .addHelpText('after', '\nExamples:\n  phxsql member list\n  phxsql member list --json | jq .members\n')
    .action(onCluster(async () => (await load()).memberListed));
  common(
    member
      .command('add')
      .description('add a node, and wait until it has caught up and votes')
      .argument('[node]', 'a node that is already running', nodeNumber),
  )
    .addOption(kind())
    .addOption(election())
    .addHelpText(
      'after',
      `
For a cluster on this machine, it creates the next node in DIR and starts it. On a new host, give --config FILE: it
starts that node in the background unless it is running. FILE needs a [join] table, and its [[nodes]] must list the new
node and some existing members.

Examples:
  phxsql member add
  phxsql member add --kind witness
  phxsql member add --config /etc/phxsql/node.toml
`,
    )
    .action(onCluster(async () => (await load()).memberAdd));
  common(
    member
      .command('remove')
      .description('remove a node; a master switches over first')
      .argument('<node>', 'the node', nodeNumber)
      .option('--delete-data', 'with --dir: also delete its directory'),
  )
    .addHelpText('after', '\nExamples:\n  phxsql member remove 4\n  phxsql member remove 4 --delete-data\n')
    .action(onCluster(async () => (await load()).memberRemove));
  common(
    member
      .command('replace')
      .description('replace a member with a new node')
      .argument('<node>', 'the node that leaves', nodeNumber)
      .option('--by <id>', 'the new node, if it is already running', nodeNumber),
  )
    .addHelpText(
      'after',
      '\nThe new node is created and started as with `member add`. On several hosts, run this on the new host.\n\nExamples:\n  phxsql member replace 3\n  phxsql member replace 3 --config /etc/phxsql/node.toml\n',
    )
    .action(onCluster(async () => (await load()).memberReplace));
  common(
    member
      .command('set')
      .description('change the election rule of a member')
      .argument('<node>', 'the node', nodeNumber)
      .addOption(election().makeOptionMandatory()),
  )
    .addHelpText('after', '\nExample:\n  phxsql member set 3 --election never\n')
    .action(onCluster(async () => (await load()).memberSet));
}
