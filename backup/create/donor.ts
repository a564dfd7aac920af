/** Chooses the node whose data a backup copies. */

import { delay } from '../../base/async.ts';
import { PhxError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { ruleHolds } from '../../base/rules.ts';
import { chooseDonor, type Donor, type DonorChoice, type PolledNode } from '../../mysqld/clone/clone-donor.ts';

const PROOF_MS_MAX = 5000;
const PROOF_POLL_MS = 250;

type DataFacts = Readonly<{
  /** The node has yet to be compared with the master (base/check/proof.ts). */
  isUnproved?: boolean | undefined;
  /** Names the node's present data (base/check/fault.ts). An older build does not say. */
  cloneId?: number | undefined;
}>;

export type BackupDonor = Donor & DataFacts;

export type DonorCandidate = PolledNode &
  DataFacts &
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
 * backup of the data that clients use is better than none. Stale nodes come last. An unproved replica counts only if no
 * trusted node with a proof serves, because it then has the best data that is left.
 */
function fitDonors(candidates: readonly DonorCandidate[]): readonly BackupDonor[] {
  const stale = new Set(candidates.filter(({ isStale }) => isStale).map(({ node }) => node));
  const hasProved = candidates.some((each) => !each.suspicion && !each.isUnproved && judge(each).donor !== null);
  return candidates
    .filter(({ suspicion, answer }) => !suspicion || answer?.agent?.role === 'master')
    .filter(({ isUnproved }) => !(isUnproved && hasProved && ruleHolds('backup-copies-proved-data')))
    .toSorted((a, b) => (b.answer?.executedIndex ?? 0) - (a.answer?.executedIndex ?? 0))
    .flatMap((candidate) => {
      const { donor } = judge(candidate);
      return donor === null ? [] : { ...donor, isUnproved: candidate.isUnproved, cloneId: candidate.cloneId };
    })
    .toSorted((a, b) => Number(stale.has(a.node)) - Number(stale.has(b.node)) || Number(a.master) - Number(b.master));
}

/**
 * Asks the nodes until a proof would not change the donor, or for a few seconds. `self` is the node that the backup runs
 * on, if that is chosen already.
 */
export async function awaitProof(
  ask: () => Promise<readonly DonorCandidate[]>,
  clock: Clock,
  self?: number,
): Promise<readonly DonorCandidate[]> {
  const deadline = clock.now() + PROOF_MS_MAX;
  for (;;) {
    const candidates = await ask();
    const replicas = fitDonors(candidates.map((each) => ({ ...each, isUnproved: false }))).filter(
      ({ master }) => !master,
    );
    const own = replicas.filter(({ node }) => node === self);
    const wanted = candidates.filter(({ node }) =>
      (own.length > 0 ? own : replicas).some((each) => each.node === node),
    );
    const waits = wanted.length > 0 && wanted.every(({ isUnproved }) => isUnproved);
    if (!waits || clock.now() >= deadline) return candidates;
    await delay(clock, PROOF_POLL_MS);
  }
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
 * its own only if no replica is healthy. A suspect or unproved replica fetches another node's too.
 * @throws PhxError UNAVAILABLE if `self` does not serve, or has to copy another node and cannot
 */
export function chooseBackupDonor(candidates: readonly DonorCandidate[], self: number): BackupDonor {
  const own = candidates.find(({ node }) => node === self);
  const { donor, refusal } = own === undefined ? { donor: null, refusal: `node ${self} is not a member` } : judge(own);
  if (own === undefined || donor === null) {
    throw new PhxError('UNAVAILABLE', `Cannot take a backup here: ${refusal}.`, {
      hint: 'Run the command on a node that `phxsql status` shows as a replica or as the master.',
    });
  }
  // This node's mysqld has to open the copy without upgrading it.
  const alike = candidates.filter((candidate) => versionOf(candidate) === versionOf(own)).map(({ node }) => node);
  const fit = fitDonors(candidates).filter(({ node }) => alike.includes(node));
  const best = fit.find(({ node, master }) => node === self && !master) ?? fit[0];
  if (best !== undefined) return best;
  const why = own.suspicion || 'it has not been compared since the last DDL';
  throw new PhxError('UNAVAILABLE', `Cannot take a backup of node ${self}, because ${why}.`, {
    hint: 'No trusted node with the same MySQL version is in service. Run the command on the master.',
  });
}
