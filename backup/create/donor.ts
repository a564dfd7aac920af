/** Chooses the node whose data a backup copies. */

import { PhxError } from '../../base/errors.ts';
import { chooseDonor, type Donor, type DonorChoice, type PolledNode } from '../../mysqld/clone/clone-donor.ts';

export type DonorCandidate = PolledNode &
  Readonly<{
    /** Why the node's data is not trusted (base/check/trust.ts). It is '' or absent for a trusted node. */
    suspicion?: string;
    /** The node is cut off, or has not made up for an absence yet. */
    isStale?: boolean;
  }>;

/** A node in maintenance is never used, because `phxsql verify` may have found its data wrong. */
function judge(candidate: PolledNode): Pick<DonorChoice, 'donor' | 'refusal'> {
  if (candidate.answer?.maintenance === true)
    return { donor: null, refusal: `node ${candidate.node} is in maintenance` };
  return chooseDonor({
    polled: [candidate],
    mysqlVersion: versionOf(candidate),
    purged: '',
    holdsData: false,
    failures: new Map(),
  });
}

const versionOf = ({ answer }: PolledNode): string => answer?.agent?.mysqlVersion ?? '';

/**
 * Returns the trusted replicas, with the freshest in front, and then the master. A suspect master counts too, because a
 * backup of the data that clients use is better than none. Stale nodes come last.
 */
function fitDonors(candidates: readonly DonorCandidate[]): readonly Donor[] {
  const stale = new Set(candidates.filter(({ isStale }) => isStale).map(({ node }) => node));
  return candidates
    .filter(({ suspicion, answer }) => !suspicion || answer?.agent?.role === 'master')
    .toSorted((a, b) => (b.answer?.executedIndex ?? 0) - (a.answer?.executedIndex ?? 0))
    .flatMap((candidate) => judge(candidate).donor ?? [])
    .toSorted((a, b) => Number(stale.has(a.node)) - Number(stale.has(b.node)) || Number(a.master) - Number(b.master));
}

/** Chooses the node to run a backup on, where any of them could. @throws PhxError UNAVAILABLE */
export function chooseBackupNode(candidates: readonly DonorCandidate[]): number {
  const [best] = fitDonors(candidates);
  if (best !== undefined) return best.node;
  const why = candidates
    .map((candidate) => judge(candidate).refusal || `node ${candidate.node} is suspect, because ${candidate.suspicion}`)
    .join('; ');
  throw new PhxError('UNAVAILABLE', `No node can be backed up: ${why}.`, {
    hint: 'A backup is taken from a running cluster. Check `phxsql status`.',
  });
}

/**
 * The mysqld of node `self` makes the copy. A replica copies its own data. The master fetches a replica's, and copies
 * its own only if no replica is healthy. A suspect replica fetches another node's too.
 * @throws PhxError UNAVAILABLE if `self` does not serve, or is suspect and cannot copy another node
 */
export function chooseBackupDonor(candidates: readonly DonorCandidate[], self: number): Donor {
  const own = candidates.find(({ node }) => node === self);
  const { donor, refusal } = own === undefined ? { donor: null, refusal: `node ${self} is not a member` } : judge(own);
  if (own === undefined || donor === null) {
    throw new PhxError('UNAVAILABLE', `Cannot take a backup here: ${refusal}.`, {
      hint: 'Run the command on a node that `phxsql status` shows as a replica or as the master.',
    });
  }
  if (!donor.master && !own.suspicion) return donor;
  // This node's mysqld has to open the copy without upgrading it.
  const [best] = fitDonors(candidates.filter((candidate) => versionOf(candidate) === versionOf(own)));
  if (best !== undefined) return best;
  throw new PhxError('UNAVAILABLE', `Cannot take a backup of node ${self}, because ${own.suspicion}.`, {
    hint: 'No trusted node with the same MySQL version is in service. Run the command on the master.',
  });
}
