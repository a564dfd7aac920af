import { delay } from '../../../base/async.ts';
import type { NodeId } from '../../../base/brands.ts';
import { PhxError } from '../../../base/errors.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { SURVIVORS_MAX } from '../../../binlogsvr/members/force-quorum.ts';
import { NodeClients } from '../../../node/status/node-clients.ts';
import type { Reply } from '../../../node/status/reply.ts';
import { StatusCollector } from '../../../node/status/status-collector.ts';
import type { MemberStatus } from '../../../proto/binlogsvr-types.ts';
import { absoluteDir, existingCluster } from '../../local/cluster-dir.ts';
import { RemoteMembers } from '../../member/access.ts';
import { removed } from '../../member/goals.ts';
import { listText, memberList } from '../../member/list.ts';
import { dropNode, lockMembers } from '../../member/one-machine.ts';
import { reach } from '../../member/reach.ts';
import { type Seen, statusIn } from '../../member/seen.ts';
import { print, printJson, say } from '../../output.ts';

import { sourceOf } from '../../status-source.ts';

export type ForceOptions = Readonly<{
  othersAreLostForEver?: true;
  json?: true;
  timeout: number;
  dir: string;
  config?: string;
}>;

const ASK_MS = 3_000;
const POLL_MS = 300;

/**
 * `phxsql force-quorum`: those who are left go on without the others, for ever.
 *
 *   look: no majority, the lost ones do not answer ─► each survivor notes it and begins anew ─► a master ─► the lost are removed by the log
 *
 * Where it stops after the survivors have noted it, `phxsql member remove` does the rest.
 */
export async function forceQuorum(survivors: readonly number[], flags: ForceOptions): Promise<void> {
  const source = sourceOf(flags);
  const deadline = systemClock.now() + flags.timeout * 1000;
  await using access = new RemoteMembers(source, systemClock);
  const seen = await access.look();
  const lost = plan(seen, survivors);
  for (const line of warnings(seen, survivors, lost)) say(line);
  if (!flags.othersAreLostForEver) {
    throw new PhxError('MEMBER_REFUSED', 'force quorum: not done', {
      hint: 'where all of that is true, give --others-are-lost-for-ever, too',
    });
  }
  await order(source, survivors, lost, seen.configVersion);
  await serving(source, survivors, deadline);
  let last: Seen = seen;
  for (const { node } of lost) {
    const hint = `the survivors serve; phxsql member remove ${node} does the rest`;
    last = await reach(removed(node, hint), { access, clock: systemClock, deadline, say });
    say(`node ${node} is removed: its store is refused for ever`);
    if (flags.config === undefined) await drop(absoluteDir(flags.dir), node);
  }
  if (flags.json) await printJson(memberList(last));
  else await print(listText(last));
  say('next: phxsql member add, until enough nodes vote; hosts that come back begin with an empty data_dir');
  process.exit(0);
}

/** Who is lost: the voters that are not to survive. @throws PhxError MEMBER_REFUSED */
export function plan(seen: Seen, survivors: readonly number[]): readonly MemberStatus[] {
  const refuse = (why: string, hint?: string): never => {
    throw new PhxError('MEMBER_REFUSED', `force quorum: ${why}`, hint === undefined ? {} : { hint });
  };
  const voters = seen.members.filter(({ kind }) => kind !== 'learner');
  if (voters.length === 0) {
    const empty = [...seen.replies.keys()].filter((node) => statusIn(seen, node)?.view.baseline === false);
    if (empty.length === 0) refuse('no node tells who belongs to the cluster');
    // Nothing is left that could be counted on: not who votes, nor what was acknowledged.
    refuse(
      `no node that answers has a log: ${empty.join(', ')}`,
      'if one node still has its store, start that one alone and name it. If all are lost, the data is still in their MySQLs: stop them, start a mysqld on a copy ' +
        'of mysql in data_dir, and load a dump of the one with the most in gtid_executed into a new cluster',
    );
  }
  if (survivors.length > SURVIVORS_MAX) refuse(`at most ${SURVIVORS_MAX} nodes may be named`);
  for (const node of survivors) {
    if (!voters.some((voter) => voter.node === node)) refuse(`node ${node} is no voter`);
    const status = statusIn(seen, node);
    if (status === null) refuse(`node ${node} does not answer: it has to run`);
    if (status?.view.quorum) refuse('there is a majority: nothing is to be forced');
  }
  const lost = voters.filter(({ node }) => !survivors.includes(node));
  if (lost.length === 0) refuse('nobody would be lost');
  for (const { node } of lost) {
    if (statusIn(seen, node) !== null)
      refuse(`node ${node} is not lost: it answers`, 'name it as a survivor, or stop it');
  }
  return lost;
}

function warnings(seen: Seen, survivors: readonly number[], lost: readonly MemberStatus[]): readonly string[] {
  const names = (nodes: readonly number[]): string => `node${nodes.length > 1 ? 's' : ''} ${nodes.join(', ')}`;
  const gone = lost.map(({ node }) => node);
  const upTo = Math.max(...survivors.map((node) => statusIn(seen, node)?.view.chosenIndex ?? 0));
  return [
    `${names(survivors)} will go on without ${names(gone)}, for ever.`,
    `- Commits that were acknowledged by ${names(gone)} alone are lost. What is known here ends at instance ${upTo}.`,
    `- Were ${names(gone)} still running somewhere, clients could write there, too: two clusters, which nothing can bring together again.`,
    `- ${names(gone)} may come back only with an empty data directory, as new nodes.`,
  ];
}

async function order(
  source: ReturnType<typeof sourceOf>,
  survivors: readonly number[],
  lost: readonly MemberStatus[],
  configVersion: number,
): Promise<void> {
  await using clients = await NodeClients.open(source, systemClock, ASK_MS);
  const stores = lost.map(({ node, storeId }) => ({ node, storeId }));
  for (const node of survivors) {
    const refusal = await clients.get(node)?.forceQuorum(stores, configVersion, ASK_MS);
    if (refusal !== '') {
      throw new PhxError('MEMBER_REFUSED', `force quorum: node ${node}: ${refusal ?? 'not reached'}`, {
        hint: 'phxsql status; while there is no master, give the same command again: who counts without the lost ones already goes on so',
      });
    }
    say(`node ${node} counts without them`);
  }
}

async function serving(
  source: ReturnType<typeof sourceOf>,
  survivors: readonly number[],
  deadline: number,
): Promise<void> {
  const collector = new StatusCollector(source, systemClock);
  for (let said = ''; ; ) {
    const { status, replies } = await collector.look();
    // The lost ones still are members: what status would say is that no majority is up.
    const master = survivors.find((node) => serves(replies.get(node as NodeId)));
    if (master !== undefined) {
      say(`node ${master} is master of epoch ${status.epoch}`);
      return await collector.close();
    }
    const why = status.nodes
      .filter(({ id }) => survivors.includes(id))
      .map(({ id, reason }) => `node ${id}: ${reason}`)
      .join('; ');
    if (why !== said) say(`waiting for a master: ${why}`);
    said = why;
    if (systemClock.now() >= deadline) {
      throw new PhxError('TIMEOUT', `force quorum: no master yet: ${said}`, {
        hint: 'the survivors go on trying; phxsql status tells, and when there is a master phxsql member remove does the rest',
      });
    }
    await delay(systemClock, POLL_MS);
  }
}

function serves(reply: Reply | undefined): boolean {
  if (reply === undefined || 'error' in reply) return false;
  const { view } = reply.status;
  const holds = view.open && view.master === view.node && view.leaseRemainingMs > 0 && view.quorum;
  return holds && view.agentAlive && view.agent?.servingWrites === true && view.agent.epoch === view.epoch;
}

async function drop(dir: string, node: number): Promise<void> {
  await using _lock = await lockMembers(dir);
  if (existingCluster(dir).nodes.some(({ id }) => id === node)) await dropNode(dir, node, false, systemClock);
}
