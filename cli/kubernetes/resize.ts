// Brings a cluster to the size that its chart asks for, one voter at a time.

import { delay } from '../../base/async.ts';
import { ownSuspicion } from '../../base/check/trust.ts';
import { PhxError } from '../../base/errors.ts';
import { POD_NODES_MAX } from '../../observe/status/size-status.ts';
import { wantedVotersIn } from '../../observe/status/status.ts';
import { added, joined, removed, serving } from '../commands/member/goals.ts';
import { type MemberAccess, type ReachOptions, reach } from '../commands/member/reach.ts';
import { isSettled, memberIn, type Seen, statusIn, unfinished } from '../commands/member/seen.ts';
import { idsUpTo } from './release.ts';

/** A node may be unhealthy for a moment, for example just after a switchover. */
const HEALTHY_MS_MAX = 20_000;
const LOOK_MS = 300;
const HINT = 'The finished steps are kept. Run the same `helm upgrade` again to continue.';

export async function storeSize(size: number, options: ReachOptions): Promise<void> {
  const missing = ({ replies }: Seen): string => (wantedVotersIn(replies) === size ? '' : 'storing it in the log');
  const change = { change: 'setWantedVoters', voters: size } as const;
  await reach({ what: `the size of ${size} voters`, change, hint: HINT, missing }, options);
}

/**
 * Stores the size, and removes the nodes beyond it. Each request is sent only while all nodes that stay are healthy.
 * @throws PhxError MEMBER_REFUSED
 */
export async function shrink(size: number, options: ReachOptions): Promise<void> {
  const { access, say } = options;
  const missing = (seen: Seen): string => (isSettled(seen) ? '' : 'waiting for a majority of the voters');
  const settled = (): Promise<Seen> => reach({ what: 'the members', change: null, hint: HINT, missing }, options);
  // The log keeps its size if the very first removal has to be refused.
  if (nextToLeave(await settled(), size) !== null) await requireHealthy(size, options);
  await storeSize(size, options);
  const guarded = guardedBy(access, async () => requireSize(await requireHealthy(size, options), size));
  for (;;) {
    const node = nextToLeave(await settled(), size);
    if (node === null) return;
    await reach(removed(node, HINT), { ...options, access: guarded });
    say(`Node ${node} was removed.`);
  }
}

/** Gives the nodes up to `size` their votes. A new node gets its vote only when its MySQL has the data. */
export async function grow(size: number, options: ReachOptions): Promise<void> {
  const { access, say } = options;
  const guarded = guardedBy(access, async () => requireSize(await access.poll(), size));
  for (const node of idsUpTo(size)) {
    const { missing, ...joins } = joined(node, HINT);
    // A pod with the volume of a removed node starts afresh by itself.
    const returns = (seen: Seen): string => {
      requireSize(seen, size);
      return statusIn(seen, node)?.view.membership?.kind === 'removed' ? 'it sets its old data aside' : missing(seen);
    };
    if (memberIn(await reach({ ...joins, missing: returns }, options), node)?.kind === 'voter') continue;
    await reach(serving(node, 'learner', HINT), options);
    await reach(added(node, 'voter', 'neutral', HINT), { ...options, access: guarded });
    await reach(serving(node, 'voter', HINT), options);
    say(`Node ${node} is a voter now.`);
  }
}

/** Nodes that are down go first. The master goes last, so that its role moves only once. */
function nextToLeave(seen: Seen, size: number): number | null {
  const rank = (node: number): number => {
    const view = statusIn(seen, node)?.view;
    return view === undefined ? 0 : view.open && view.master === node ? 2 : 1;
  };
  const leaving = seen.members.map(({ node }) => node).filter((node) => node > size && node <= POD_NODES_MAX);
  return leaving.toSorted((a, b) => rank(a) - rank(b) || b - a)[0] ?? null;
}

/** Waits a little for nodes 1 to `size` to be healthy, and returns what is still wrong with them. */
export async function healthOf(
  size: number,
  { access, clock }: ReachOptions,
): Promise<Readonly<{ seen: Seen; faults: readonly string[] }>> {
  for (const end = clock.now() + HEALTHY_MS_MAX; ; await delay(clock, LOOK_MS)) {
    const seen = await access.poll();
    const faults = idsUpTo(size).flatMap((node) => {
      const fault = faultOf(seen, node);
      return fault === '' ? [] : [`node ${node}: ${fault}`];
    });
    if (faults.length === 0 || clock.now() >= end) return { seen, faults };
  }
}

async function requireHealthy(size: number, options: ReachOptions): Promise<Seen> {
  const { seen, faults } = await healthOf(size, options);
  if (faults.length === 0) return seen;
  throw new PhxError('MEMBER_REFUSED', `No voter is removed while the others are unhealthy (${faults.join('; ')}).`, {
    hint: 'Run `phxsql status` in a pod, mend what it reports, and run `helm upgrade` again.',
  });
}

function faultOf(seen: Seen, node: number): string {
  const view = statusIn(seen, node)?.view;
  const suspicion = view === undefined ? '' : ownSuspicion(view);
  if (suspicion !== '') return suspicion;
  if (view?.quorum === false) return 'it sees no majority';
  return unfinished(seen, node, 'voter');
}

/** The job of an earlier upgrade must not undo the work of a later one. */
function requireSize(seen: Seen, size: number): void {
  const wanted = wantedVotersIn(seen.replies);
  // Without the leader's answer the size may be an old one. No change can be made then either.
  if (wanted === size || !isSettled(seen)) return;
  throw new PhxError('MEMBER_REFUSED', `The wanted size is now ${wanted} and no longer ${size}, so this job ends.`);
}

/**
 * Runs `check` before each request. Its error is thrown by the next look, because reach() would take an error of a
 * request for the node's answer.
 */
function guardedBy(access: MemberAccess, check: () => Promise<void>): MemberAccess {
  let failure: unknown = null;
  return {
    poll: () => (failure === null ? access.poll() : Promise.reject(failure)),
    change: async (node, change, timeoutMs) => {
      await check().catch((error: unknown) => {
        failure = error;
        throw new PhxError('BUSY', 'the request was not sent');
      });
      return access.change(node, change, timeoutMs);
    },
  };
}
