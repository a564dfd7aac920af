// The first part of `phxsql switchover --warm`.

import { nodeId } from '../../../base/brands.ts';
import { PhxError, reasonOf } from '../../../base/errors.ts';
import { electableIn } from '../../../proto/view-members.ts';
import type { ClusterClient, Polled } from '../../cluster-client.ts';
import { say } from '../../output.ts';
import { openPoolSession } from './pool-session.ts';
import { warmPool } from './warm-pool.ts';

const ASK_MS_MAX = 5_000;
const OPENING_MS_MAX = 30_000;
const WARM_MS_MAX = 600_000;

/**
 * Warms node `to`, or the best successor if that is 0, and returns the node that should take over.
 * @throws PhxError MEMBER_REFUSED
 */
export async function warmSuccessor(cluster: ClusterClient, to: number): Promise<number> {
  const { status, chosen } = await awaitChoice(cluster, to);
  // The switchover itself says what is wrong with these.
  if (status.master === null || status.master === to) return to;
  const { nodes } = await cluster.ask(ASK_MS_MAX);
  const [master, successor] = [status.master, chosen].map((wanted) => nodes.find(({ id }) => id === wanted));
  if (master === undefined || successor === undefined) {
    const who = to === 0 ? 'No node is' : `Node ${to} is not`;
    throw new PhxError('MEMBER_REFUSED', `${who} a healthy replica that may become master.`, {
      hint: 'Run `phxsql status` to see the state of each node.',
    });
  }
  say(`Warming the buffer pool of node ${successor.id}. Node ${master.id} stays the master meanwhile.`);
  try {
    using from = await openPoolSession(master, cluster.source.security, WARM_MS_MAX);
    using into = await openPoolSession(successor, cluster.source.security, WARM_MS_MAX + ASK_MS_MAX);
    await warmPool(from.query, into.query, WARM_MS_MAX, say);
  } catch (error) {
    throw new PhxError('MEMBER_REFUSED', `Cannot warm node ${successor.id}: ${reasonOf(error)}.`, {
      hint: 'Without --warm, the switchover goes ahead with the buffer pool as it is.',
    });
  }
  return successor.id;
}

/** `isOpening` means that the node which is wanted runs, but takes no readers yet. */
type Choice = Readonly<{ status: Polled['status']; chosen: number | undefined; isOpening: boolean }>;

/** A node that was master a moment ago admits no session for a few seconds. */
export function awaitChoice(cluster: ClusterClient, to: number): Promise<Choice> {
  const look = async (): Promise<Choice> => choose(await cluster.poll(ASK_MS_MAX), to);
  return cluster.until(look, ({ isOpening }) => !isOpening, OPENING_MS_MAX);
}

function choose({ status, replies }: Polled, to: number): Choice {
  const own = status.master === null ? undefined : replies.get(nodeId(status.master));
  const { successors = [], view } = own !== undefined && 'status' in own ? own.status : {};
  const electable = electableIn(view ?? {}).flatMap(({ node }) => status.nodes.filter(({ id }) => id === node));
  // The master's ranking leaves out a replica that lags, but that one has the time of the warming to catch up.
  const able = electable.filter(({ state, serving }) => state === 'slave' && serving);
  const chosen =
    to === 0
      ? (successors[0] ?? able.find(({ suspect }) => suspect === undefined)?.id)
      : able.find(({ id }) => id === to)?.id;
  const isOpening = electable.some(
    ({ id, state, serving }) => id === (to || chosen || id) && !serving && ['slave', 'recovering'].includes(state),
  );
  return { status, chosen, isOpening };
}
