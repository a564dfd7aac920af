/** Chooses the node whose data a backup copies. */

import { PhxError } from '../../base/errors.ts';
import { chooseDonor, type Donor, type DonorChoice, type PolledNode } from '../../mysqld/clone/clone-donor.ts';

/** With `differs`, the background check has found that the node's data is not the master's. */
export type DonorCandidate = PolledNode & Readonly<{ differs?: boolean }>;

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

/** Returns the nodes with the master's data: first the replicas, with the freshest in front, and then the master. */
function fitDonors(candidates: readonly DonorCandidate[]): readonly Donor[] {
  return candidates
    .filter(({ differs }) => differs !== true)
    .toSorted((a, b) => (b.answer?.executedIndex ?? 0) - (a.answer?.executedIndex ?? 0))
    .flatMap((candidate) => judge(candidate).donor ?? [])
    .toSorted((a, b) => Number(a.master) - Number(b.master));
}

/** Chooses the node to run a backup on, where any of them could. @throws PhxError UNAVAILABLE */
export function chooseBackupNode(candidates: readonly DonorCandidate[]): number {
  const [best] = fitDonors(candidates);
  if (best !== undefined) return best.node;
  const why = candidates
    .map((candidate) => judge(candidate).refusal || `node ${candidate.node} differs from the master`)
    .join('; ');
  throw new PhxError('UNAVAILABLE', `No node can be backed up: ${why}.`, {
    hint: 'A backup is taken from a running cluster. Check `phxsql status`.',
  });
}

/**
 * The mysqld of node `self` makes the copy. A replica copies its own data. The master fetches a replica's, and copies
 * its own only if no replica is healthy. A replica that differs from the master fetches another node's too.
 * @throws PhxError UNAVAILABLE if `self` does not serve
 */
export function chooseBackupDonor(candidates: readonly DonorCandidate[], self: number): Donor {
  const own = candidates.find(({ node }) => node === self);
  const { donor, refusal } = own === undefined ? { donor: null, refusal: `node ${self} is not a member` } : judge(own);
  if (own === undefined || donor === null) {
    throw new PhxError('UNAVAILABLE', `Cannot take a backup here: ${refusal}.`, {
      hint: 'Run the command on a node that `phxsql status` shows as a replica or as the master.',
    });
  }
  if (!donor.master && own.differs !== true) return donor;
  // This node's mysqld has to open the copy without upgrading it.
  return fitDonors(candidates.filter((candidate) => versionOf(candidate) === versionOf(own)))[0] ?? donor;
}
