import { existsSync } from 'node:fs';
import { PhxError } from '../../../base/errors.ts';
import { type JoinConfig, type NodeConfig, readNodeConfig } from '../../../config/config.ts';
import { readLivePids } from '../../../observe/pids/pids-file.ts';
import type { StatusSource } from '../../../observe/status/status-collector.ts';
import type { ElectionRule, MemberKind } from '../../../proto/binlogsvr-types.ts';
import type { ClusterClient } from '../../cluster-client.ts';
import { warnIfGiven } from '../../ignored-flags.ts';
import { absoluteDir, existingCluster, nodeDirOf } from '../../local/cluster-dir.ts';
import { askNodeToStop, startNode } from '../../local/node-start.ts';
import { print, printJson, say } from '../../output.ts';
import { whereFlag } from '../../program-flags.ts';
import { requireKnown } from '../../status-source.ts';
import { confirmLongStatements } from '../node/long-statements.ts';
import { RemoteMembers } from './access.ts';
import { added, copied, elected, joined, maintained, noMember, removed, replaced, serving } from './goals.ts';
import { listText, memberList } from './list.ts';
import { beginNode, dropNode, finishNode, lockMembers, requireManager, unfinishedNode } from './one-machine.ts';
import { type Goal, type MemberAccess, type ReachOptions, reach } from './reach.ts';
import { memberIn, type Seen } from './seen.ts';

/** The `phxsql member`, `learner` and `maintenance` commands. */

export type MemberOptions = Readonly<{ dir: string; config?: string; json?: true; yes?: true; timeout: number }>;

export type AddOptions = MemberOptions & Readonly<{ kind?: MemberKind; election?: ElectionRule }>;

export type ReplaceOptions = AddOptions & Readonly<{ by?: number }>;

export type SetOptions = MemberOptions & Readonly<{ election: ElectionRule }>;

export type RemoveOptions = MemberOptions & Readonly<{ deleteData?: true }>;

/** `phxsql member list` */
export async function memberListed(cluster: ClusterClient, flags: MemberOptions): Promise<number> {
  const seen = await new RemoteMembers(cluster).poll();
  if (seen.members.length === 0) {
    requireKnown(seen.replies);
    const why = [...seen.replies.values()].map((reply) =>
      'error' in reply ? reply.error : 'the cluster has not been bootstrapped yet',
    );
    throw new PhxError('UNAVAILABLE', `No node can list the members: ${why.join('; ')}`, {
      hint: 'Run `phxsql status` to see the state of each node.',
    });
  }
  return await finish(flags, seen);
}

/** `phxsql member add` */
export async function memberAdd(cluster: ClusterClient, node: number | undefined, flags: AddOptions): Promise<number> {
  await using _turn = await cluster.takeTurn(`addition of ${node === undefined ? 'a node' : `node ${node}`}`);
  const seen =
    flags.config === undefined
      ? await addHere(cluster, node, flags)
      : await addRemote(cluster, node, flags, readNodeConfig(flags.config));
  return await finish(flags, seen);
}

/** `phxsql member replace` */
export async function memberReplace(cluster: ClusterClient, old: number, flags: ReplaceOptions): Promise<number> {
  await using _turn = await cluster.takeTurn(`replacement of node ${old}`);
  await confirmLongStatements(cluster, flags, old);
  const seen =
    flags.config === undefined
      ? await replaceHere(cluster, old, flags)
      : await replaceRemote(cluster, old, flags, readNodeConfig(flags.config));
  return await finish(flags, seen);
}

/** `phxsql member remove` */
export async function memberRemove(cluster: ClusterClient, node: number, flags: RemoveOptions): Promise<number> {
  await using _turn = await cluster.takeTurn(`removal of node ${node}`);
  await confirmLongStatements(cluster, flags, node);
  const seen =
    flags.config === undefined
      ? await removeHere(cluster, node, flags)
      : await removeRemote(cluster, node, flags, flags.config);
  return await finish(flags, seen);
}

/** `phxsql member set` */
export async function memberSet(cluster: ClusterClient, node: number, flags: SetOptions): Promise<number> {
  const { options } = begin(cluster, flags);
  const hint = again(`set ${node} --election ${flags.election}`, flags);
  return await finish(flags, await reach(elected(node, flags.election, hint), options));
}

/** `phxsql maintenance on|off` */
export async function setMaintenance(
  cluster: ClusterClient,
  node: number,
  flags: MemberOptions,
  on: boolean,
): Promise<number> {
  await using _turn = on ? await cluster.takeTurn(`start of maintenance on node ${node}`) : null;
  if (on) await confirmLongStatements(cluster, flags, node);
  const { options } = begin(cluster, flags);
  const hint = `Continue with \`phxsql maintenance ${on ? 'on' : 'off'} ${node}${whereFlag(flags)}\`.`;
  return await finish(flags, await reach(maintained(node, on, hint), options));
}

/** `phxsql learner add` */
export const learnerAdd: typeof memberAdd = (cluster, node, flags) =>
  memberAdd(cluster, node, { ...flags, kind: 'learner' });

/** `phxsql learner remove`: refuses any other kind of member. */
export async function learnerRemove(cluster: ClusterClient, node: number, flags: RemoveOptions): Promise<number> {
  const member = memberIn(await new RemoteMembers(cluster).poll(), node);
  if (member !== undefined && member.kind !== 'learner') {
    throw new PhxError('MEMBER_REFUSED', `Node ${node} is a ${member.kind}, not a learner.`, {
      hint: `Remove it with \`phxsql member remove ${node}${whereFlag(flags)}\`.`,
    });
  }
  return await memberRemove(cluster, node, flags);
}

/** Adds a node to the directory of a cluster on this machine. */
async function addHere(cluster: ClusterClient, wanted: number | undefined, flags: AddOptions): Promise<Seen> {
  const dir = absoluteDir(flags.dir);
  await using _lock = await lockMembers(dir);
  requireManager(dir);
  const asked = { kind: flags.kind ?? 'voter', election: flags.election ?? 'neutral' };
  const purpose = `add a ${asked.kind}`;
  const { node, join } = await beginNode(
    dir,
    wanted ?? continued(dir, purpose),
    asked,
    purpose,
    await takenIds(cluster),
    say,
  );
  const { options } = begin(cluster, flags, { self: node });
  const seen = await add(node, join, flags, again(`add ${node}`, flags), options);
  finishNode(dir, node);
  return seen;
}

function continued(dir: string, purpose: string): number | undefined {
  const node = unfinishedNode(dir, purpose);
  if (node !== undefined)
    say(`Continuing with node ${node}, which an earlier command has left unfinished. No other node is created.`);
  return node;
}

/** Adds the node of the configuration, starting it if necessary, or another node that is already running. */
async function addRemote(
  cluster: ClusterClient,
  wanted: number | undefined,
  flags: AddOptions,
  config: NodeConfig,
): Promise<Seen> {
  const node = wanted ?? config.node;
  const { options } = begin(cluster, flags);
  if (node !== config.node) {
    const join = { kind: flags.kind ?? 'voter', election: flags.election ?? 'neutral' };
    return add(node, join, flags, again(`add ${node}`, flags), options);
  }
  const join = requireJoin(config, flags);
  return add(node, join, flags, again('add', flags), { ...options, access: watching(options.access, config) });
}

async function add(
  node: number,
  join: JoinConfig,
  asked: AddOptions,
  hint: string,
  options: ReachOptions,
): Promise<Seen> {
  const steps: readonly Goal[] = [
    joined(node, hint),
    added(node, join.kind, join.election, hint),
    serving(node, join.kind, hint),
  ];
  let seen: Seen | null = null;
  for (const step of steps) seen = await reach(step, options);
  if (join.kind !== asked.kind) warnIfGiven(['--kind'], `on node ${node}, which was set up as a ${join.kind}`);
  if (join.kind !== 'voter') warnIfGiven(['--election'], `on a ${join.kind}`);
  else if (memberIn(seen as Seen, node)?.election !== asked.election) {
    warnIfGiven(['--election'], `on node ${node}, which was set up with another rule. Use \`phxsql member set\``);
  }
  say(`Node ${node} is now a ${join.kind} of the cluster.`);
  return seen as Seen;
}

async function removeHere(cluster: ClusterClient, node: number, flags: RemoveOptions): Promise<Seen> {
  const dir = absoluteDir(flags.dir);
  await using _lock = await lockMembers(dir);
  requireManager(dir);
  const { nodes, removed: gone } = existingCluster(dir);
  // An interrupted command may have left the data that it was to delete.
  const isLeft = flags.deleteData === true && gone.includes(node) && existsSync(nodeDirOf(dir, node));
  const isOurs = isLeft || nodes.some(({ id }) => id === node);
  const seen = await removeMember(cluster, node, flags, isOurs);
  if (!isOurs) {
    warnIfGiven(['--delete-data'], `on node ${node}, which has no directory in ${dir}`);
    return seen;
  }
  const deleted = flags.deleteData === true;
  await dropNode(dir, node, deleted, cluster);
  say(`Node ${node} was removed and stopped. Its data is ${deleted ? 'deleted' : `in ${nodeDirOf(dir, node)}`}.`);
  return seen;
}

async function removeRemote(cluster: ClusterClient, node: number, flags: RemoveOptions, file: string): Promise<Seen> {
  const own = readNodeConfig(file);
  const seen = await removeMember(
    cluster,
    node,
    flags,
    own.node === node && readLivePids(own.dataDir).supervisor !== null,
  );
  const stopping = own.node === node && askNodeToStop(own.dataDir);
  say(`Node ${node} was removed. ${stopping ? 'It is stopping.' : 'Stop it on its host.'}`);
  return seen;
}

/** `known` says that the node has a directory here, although it may never have become a member. */
async function removeMember(cluster: ClusterClient, node: number, flags: RemoveOptions, known: boolean): Promise<Seen> {
  const { access, options } = begin(cluster, flags);
  const before = await access.poll();
  if (!known && before.members.length > 0 && memberIn(before, node) === undefined) throw noMember(before, node);
  return reach(removed(node, again(`remove ${node}`, flags)), options);
}

async function replaceHere(cluster: ClusterClient, old: number, flags: ReplaceOptions): Promise<Seen> {
  const dir = absoluteDir(flags.dir);
  await using _lock = await lockMembers(dir);
  requireManager(dir);
  const purpose = `replace node ${old}`;
  const by = flags.by ?? continued(dir, purpose);
  const join = await joinInPlaceOf(cluster, old, by);
  const { node } = await beginNode(dir, by, join, purpose, await takenIds(cluster), say);
  const { options } = begin(cluster, flags, { self: node });
  const seen = await replace(old, node, join, again(`replace ${old} --by ${node}`, flags), options);
  if (existingCluster(dir).nodes.some(({ id }) => id === old)) {
    await dropNode(dir, old, false, cluster);
    say(`Node ${old} is stopped. Its data is in ${nodeDirOf(dir, old)}.`);
  }
  finishNode(dir, node);
  return seen;
}

async function replaceRemote(
  cluster: ClusterClient,
  old: number,
  flags: ReplaceOptions,
  config: NodeConfig,
): Promise<Seen> {
  const by = flags.by ?? config.node;
  const join = await joinInPlaceOf(cluster, old, by);
  const { options } = begin(cluster, flags);
  const hint = again(`replace ${old}${flags.by === undefined ? '' : ` --by ${by}`}`, flags);
  if (by !== config.node) return replace(old, by, join, hint, options);
  const own = requireJoin(config, flags);
  if (own.kind !== join.kind) {
    throw new PhxError('CONFIG_INVALID', `Node ${old} is a ${join.kind}, but ${config.file} describes a ${own.kind}.`, {
      hint: `Set kind = "${join.kind}" in its [join] table.`,
    });
  }
  return replace(old, by, join, hint, { ...options, access: watching(options.access, config) });
}

async function replace(old: number, by: number, join: JoinConfig, hint: string, options: ReachOptions): Promise<Seen> {
  await reach(joined(by, hint), options);
  await reach(copied(old, by, join.kind, hint), options);
  await reach(replaced(old, by, hint), options);
  const catchesUp = `Node ${by} has taken the place of node ${old} already, and catches up by itself. ${hint}`;
  const seen = await reach(serving(by, join.kind, catchesUp), options);
  say(`Node ${by} has replaced node ${old}.`);
  return seen;
}

/**
 * The new node gets the kind and election rule of the old one. If the command is repeated, `by` may have them already.
 */
async function joinInPlaceOf(cluster: ClusterClient, old: number, by: number | undefined): Promise<JoinConfig> {
  const seen = await new RemoteMembers(cluster).poll();
  const member = memberIn(seen, old) ?? (by === undefined ? undefined : memberIn(seen, by));
  if (member !== undefined)
    return { kind: member.kind, election: member.kind === 'voter' ? member.election : 'neutral' };
  if (seen.members.length > 0) throw noMember(seen, old);
  throw new PhxError('UNAVAILABLE', `Cannot replace node ${old}: no member of the cluster answers.`, {
    hint: 'Run `phxsql status` to see the state of each node.',
  });
}

function requireJoin(config: NodeConfig, { kind, election }: AddOptions): JoinConfig {
  if (config.join === null) {
    throw new PhxError('CONFIG_INVALID', `Node ${config.node} is not a new node: ${config.file} has no [join] table.`, {
      hint: `Run this command on the new host. \`phxsql init --hosts NEW_HOST --out ./prod\` creates its files (docs/OPERATIONS.md, "Members"). If this node was removed from the cluster, stop it, move its data_dir aside, add the line [join] at the end of that file, and start it.`,
    });
  }
  const wrong =
    (kind ?? config.join.kind) !== config.join.kind || (election ?? config.join.election) !== config.join.election;
  if (!wrong) return config.join;
  throw new PhxError(
    'CONFIG_INVALID',
    `Cannot add node ${config.node}: --kind or --election contradicts [join] in ${config.file}.`,
    {
      hint: 'Change the file, or leave the flag out.',
    },
  );
}

/** Starts the node, and makes every poll of the members fail once the node has exited. */
function watching(access: MemberAccess, config: NodeConfig): MemberAccess {
  const { started, check } = startNode(config);
  say(
    `Node ${config.node} ${started ? 'is starting in the background' : 'is running'}, with its data in ${config.dataDir}.`,
  );
  return {
    poll: () => {
      check();
      return access.poll();
    },
    change: (node, change, timeoutMs) => access.change(node, change, timeoutMs),
  };
}

/** Returns the ids of all members, including those that joined from elsewhere and have no directory here. */
async function takenIds(cluster: ClusterClient): Promise<readonly number[]> {
  return (await new RemoteMembers(cluster).poll()).members.map(({ node }) => node);
}

/** The list of nodes is read again, because this command or another one may have changed it since. */
function begin(
  cluster: ClusterClient,
  flags: MemberOptions,
  own: Pick<StatusSource, 'self'> = {},
): { access: RemoteMembers; options: ReachOptions } {
  cluster.reopen(own);
  const access = new RemoteMembers(cluster);
  const deadline = cluster.clock.now() + flags.timeout * 1000;
  return { access, options: { access, clock: cluster.clock, deadline, say } };
}

function again(command: string, flags: MemberOptions): string {
  return `The finished steps are kept. Continue with \`phxsql member ${command}${whereFlag(flags)}\`.`;
}

async function finish({ json }: MemberOptions, seen: Seen): Promise<number> {
  if (json) await printJson(memberList(seen));
  else await print(listText(seen));
  return 0;
}
