import { delay } from '../../../base/async.ts';
import type { NodeId } from '../../../base/brands.ts';
import { differingFrom } from '../../../base/check/check-state.ts';
import { mayBeElected } from '../../../base/electable.ts';
import { PhxError, reasonOf } from '../../../base/errors.ts';
import { nodeList } from '../../../base/text/wording.ts';
import { keptDataAdvice } from '../../../observe/status/kept-data.ts';
import { type ClusterStatus, membersIn, type NodeState } from '../../../observe/status/status.ts';
import type { MemberStatus, NodeStatus } from '../../../proto/binlogsvr-types.ts';
import type { ClusterClient } from '../../cluster-client.ts';
import { report, say, worded } from '../../output.ts';
import { whereFlag } from '../../program-flags.ts';
import { requireNode, type Where } from '../../status-source.ts';
import { confirmLongStatements } from './long-statements.ts';

export type RepairOptions = Where & Readonly<{ from: number; json?: true; yes?: true }>;

const ASK_MS = 5_000;
const POLL_MS = 500;
const SWITCHOVER_MS = 60_000;
/** A clone may take hours. The command gives up only on a node that neither answers nor begins for this long. */
const WAIT_MS_MAX = 60_000;
/** A refusal may be temporary, for example while the donor is still becoming master. */
const REFUSED_MS_MAX = 10_000;
const AGAIN_HINT = 'You can run the command again. A clone that has begun goes on by itself.';
const NO_DONOR_HINT =
  'The node waits for its donor, and tries again by itself. To copy another node, run the command with another --from.';

type Step = Readonly<{ do: 'switch over' | 'clone'; node: number }>;

/**
 * A master cannot be re-cloned. If it is wrong, it first switches over, so that clients get the right data as soon as
 * possible. If no right node may be elected, a wrong one that may is repaired first.
 * @throws PhxError MEMBER_REFUSED
 */
export function nextStep(
  wrong: readonly number[],
  from: number,
  master: number,
  members: readonly MemberStatus[],
): Step {
  if (!wrong.includes(master)) return { do: 'clone', node: wrong[0] as number };
  const electable = members.filter((each) => each.node !== master && mayBeElected(each)).map(({ node }) => node);
  const right = electable.includes(from) ? from : electable.find((node) => !wrong.includes(node));
  if (right !== undefined) return { do: 'switch over', node: right };
  if (electable[0] !== undefined) return { do: 'clone', node: electable[0] };
  throw new PhxError('MEMBER_REFUSED', `Cannot repair node ${master}, the master: no other node may be elected.`, {
    hint: 'Check the election rules and maintenance with `phxsql members`.',
  });
}

export async function repair(cluster: ClusterClient, named: readonly number[], flags: RepairOptions): Promise<number> {
  const { from } = flags;
  await using _turn = await cluster.takeTurn(`repair from node ${from}`);
  // A former master serves no reads for a few seconds.
  const first = await cluster.until(
    () => cluster.status(ASK_MS),
    ({ nodes }) => requireNode(nodes, from).serving,
    REFUSED_MS_MAX,
    POLL_MS,
  );
  const wanted = wrongNodes(first, named, from, whereFlag(flags));
  if (named.length === 0) requireRepairable(first, wanted, from, whereFlag(flags));
  const left = [...wanted];
  while (left.length > 0) {
    const { status, replies } = await cluster.poll(ASK_MS);
    if (status.master === null) {
      throw new PhxError('NO_MASTER', `Cannot repair, because writes are stopped: ${status.writesStopped}`, {
        hint: AGAIN_HINT,
      });
    }
    requireUndamaged(status, from);
    const step = nextStep(left, from, status.master, membersIn(replies));
    if (step.do === 'clone') {
      await cloneOn(cluster, step.node, from);
      left.splice(left.indexOf(step.node), 1);
      continue;
    }
    await confirmLongStatements(cluster, flags);
    // The operator has chosen to replace the master's data, and so gives up any unlogged writes in it.
    const { result, reason } = await cluster.switchover(step.node, SWITCHOVER_MS, { force: true });
    if (result !== 'done') {
      throw new PhxError('MEMBER_REFUSED', `Cannot switch over to node ${step.node}: ${reason}`, { hint: AGAIN_HINT });
    }
  }
  const { unlogged } = requireNode(first.nodes, from);
  const hasSpread = unlogged !== undefined && othersWithData(first, from).every((node) => wanted.includes(node));
  if (hasSpread) await endUnloggedMark(cluster, requireNode(first.nodes, from), unlogged.foundAt);
  const done = `Repaired ${nodeList(wanted)} with the data of node ${from}.`;
  const nothing = `No node is known to differ from node ${from}. To re-clone a node all the same, name it.`;
  await report(flags.json, { from, repaired: wanted }, wanted.length === 0 ? nothing : done);
  return 0;
}

/** Checks the nodes that the command has chosen by itself, before it replaces any data. @throws PhxError MEMBER_REFUSED */
export function requireRepairable(
  { nodes }: ClusterStatus,
  wanted: readonly number[],
  from: number,
  where: string,
): void {
  const marked = wanted.filter((id) => requireNode(nodes, id).unlogged !== undefined);
  if (marked.length > 0) {
    throw new PhxError(
      'MEMBER_REFUSED',
      `Cannot repair, because ${nodeList(marked)} may hold unlogged writes that node ${from} lacks.`,
      {
        hint: `To give them up, name the nodes: \`phxsql repair ${wanted.join(' ')} --from ${from}${where}\`. Those writes then remain only in mysql.set-aside-<time>.`,
      },
    );
  }
  const down = wanted.filter((id) => !requireNode(nodes, id).reachable);
  if (down.length > 0 && requireNode(nodes, from).unlogged !== undefined) {
    throw new PhxError(
      'MEMBER_REFUSED',
      `Cannot copy the writes of node ${from} to all nodes, because ${nodeList(down)} cannot be reached.`,
      {
        hint: `Start or remove ${nodeList(down)}, and run the command again. To re-clone only some nodes now, name them.`,
      },
    );
  }
}

const othersWithData = ({ nodes }: ClusterStatus, node: number): readonly number[] =>
  nodes.filter(({ id, kind, state }) => id !== node && kind !== 'witness' && state !== 'removed').map(({ id }) => id);

/** Ends the mark that a node had when all others began to clone it. @throws PhxError MEMBER_REFUSED */
async function endUnloggedMark(cluster: ClusterClient, node: NodeState, foundAt: string): Promise<void> {
  const { id } = node;
  await using client = cluster.node(node);
  await client.repair({ from: 0, spreadMark: Date.parse(foundAt) }, ASK_MS);
  for (
    const until = cluster.clock.now() + WAIT_MS_MAX;
    cluster.clock.now() < until;
    await delay(cluster.clock, POLL_MS)
  ) {
    const { serving, unlogged } = requireNode((await cluster.status(ASK_MS)).nodes, id);
    if (serving && unlogged === undefined) {
      return say(
        `All nodes now have the unlogged writes of node ${id}. Earlier backups, the archive and binlog clients lack them, so take a new backup.`,
      );
    }
    if (unlogged !== undefined && unlogged.foundAt !== foundAt) {
      throw new PhxError('MEMBER_REFUSED', `Node ${id} has found further unlogged writes during the repair.`, {
        hint: 'End the sessions that have turned sql_log_bin off, and run the command again.',
      });
    }
  }
  throw new PhxError('MEMBER_REFUSED', `All nodes have cloned node ${id}, but its alarm has not ended.`, {
    hint: 'Run `phxsql status` to see what it needs.',
  });
}

/** CLONE copies a damaged page like any other. @throws PhxError MEMBER_REFUSED */
function requireUndamaged({ damage = [] }: ClusterStatus, from: number): void {
  const found = damage.find(({ node, needsClone }) => node === from && needsClone);
  if (found === undefined) return;
  throw new PhxError(
    'MEMBER_REFUSED',
    `Cannot repair from node ${from}, because its damage would be copied: it cannot read ${found.table} (${found.why}).`,
    {
      hint: 'Choose another node. If only this one has the right rows, first dump the damaged table from another node, drop it, and load it again.',
    },
  );
}

/** @throws PhxError CONFIG_INVALID, UNAVAILABLE */
function wrongNodes(status: ClusterStatus, named: readonly number[], from: number, where: string): readonly number[] {
  const { nodes, check } = status;
  if (named.includes(from)) throw new PhxError('CONFIG_INVALID', `Node ${from} cannot be repaired from itself.`);
  for (const id of [from, ...named]) {
    if (requireNode(nodes, id).kind === 'witness') {
      throw new PhxError('CONFIG_INVALID', `Node ${id} is a witness, which has no data.`);
    }
  }
  const donor = requireNode(nodes, from);
  if (!donor.serving) {
    const hint = keptDataAdvice(donor, status, where) ?? 'Run `phxsql status` to see what it needs.';
    throw new PhxError('UNAVAILABLE', `Cannot repair from node ${from}, which does not serve: ${donor.reason}`, {
      hint,
    });
  }
  if (named.length > 0) return [...new Set(named)];
  if (donor.unlogged !== undefined) return othersWithData(status, from);
  const unknown = check?.differences.find(({ groups }) => !groups.flat().includes(from));
  if (unknown !== undefined) {
    throw new PhxError('UNAVAILABLE', `Node ${from} has not been compared in ${unknown.table} yet.`, {
      hint: 'Choose a node that the alarm names, or name the nodes to repair.',
    });
  }
  return differingFrom(check?.differences ?? [], from);
}

/** Orders the re-clone until it begins, and waits until the node serves again. @throws PhxError */
async function cloneOn(cluster: ClusterClient, node: number, from: number): Promise<void> {
  const { clock } = cluster;
  const fail = (why: string, hint = AGAIN_HINT): PhxError =>
    new PhxError('MEMBER_REFUSED', `Cannot repair node ${node}: ${why}`, { hint });
  let cloneBefore: number | null = null;
  let orderId = 0;
  let orderedAt = Number.NEGATIVE_INFINITY;
  let movedAt: number = clock.now();
  let said = '';
  for (; ; await delay(clock, POLL_MS)) {
    const { nodes, replies } = await cluster.ask(ASK_MS);
    const reply = replies.get(node as NodeId) ?? { error: 'it is no longer a member' };
    const status: NodeStatus | null = 'status' in reply ? reply.status : null;
    const agent = status?.view.agentAlive ? status.view.agent : null;
    const { cloneId = 0, donor = 0, refusal = '', waitsFor = '', orderId: takenId = 0 } = agent?.reclone ?? {};
    if (agent !== null) cloneBefore ??= cloneId;
    const isTaken = orderId !== 0 && takenId === orderId;
    const isRefused = isTaken && refusal !== '';
    // A clone of another node that was in progress before this command does not count.
    if (cloneId !== 0 && donor !== from && orderId === 0) cloneBefore = cloneId;
    const hasCloned = cloneId !== 0 && cloneId !== cloneBefore;
    if (hasCloned && agent?.servingReads) {
      if (donor === from) return;
      throw fail(`it has cloned node ${donor} instead of node ${from}`);
    }
    const isCloning = agent !== null && agent.cloneBase !== '' && waitsFor === '';
    if (agent !== null && (isCloning || (agent.role === 'recovering' && waitsFor === '' && !isRefused))) {
      movedAt = clock.now();
      if (agent.reason !== said) say(worded(`node ${node}: ${agent.reason}`));
      said = agent.reason;
    }
    if (clock.now() - movedAt > (isRefused ? REFUSED_MS_MAX : WAIT_MS_MAX)) {
      const why = 'error' in reply ? reply.error : isRefused ? refusal : (agent?.reason ?? 'its agent does not report');
      throw fail(why, waitsFor === 'donor' ? NO_DONOR_HINT : AGAIN_HINT);
    }
    const hasBegun = hasCloned || isCloning || (isTaken && !isRefused);
    if (agent === null || hasBegun || clock.now() - orderedAt < (isRefused ? 2_000 : REFUSED_MS_MAX)) continue;
    await cluster.confirmTurn();
    await using client = cluster.node(requireNode(nodes, node));
    orderedAt = clock.now();
    orderId = await client.repair({ from, spreadMark: 0 }, ASK_MS).then(
      ({ id }) => id,
      (error: unknown) => {
        if (error instanceof PhxError && error.retryable) return orderId;
        throw fail(reasonOf(error));
      },
    );
  }
}
