/** Chooses the node whose data a backup copies. */
import { chooseDonor, type Donor, type DonorChoice, type NodeLook } from '../../agent/recovery/clone-donor.ts';
import { PhxError } from '../../base/errors.ts';
import type { Collected } from '../../node/status/status-collector.ts';

export function looksOf({ nodes, replies }: Collected): readonly NodeLook[] {
  return nodes.map(({ id: node, host, mysql: port }) => {
    const reply = replies.get(node) ?? { error: 'it was not asked' };
    if ('error' in reply) return { node, host, port, answer: null, error: reply.error };
    const { view, executedIndex } = reply.status;
    const agent = view.agentAlive ? view.agent : null;
    const maintenance = view.membership?.maintenance === true;
    return { node, host, port, answer: { agent, logSet: view.gtidSet, executedIndex, maintenance }, error: '' };
  });
}

/** A node in maintenance is never used, because `phxsql verify` may have found its data wrong. */
function judge(look: NodeLook): Pick<DonorChoice, 'donor' | 'refusal'> {
  if (look.answer?.maintenance === true) return { donor: null, refusal: `node ${look.node} is in maintenance` };
  return chooseDonor({
    looks: [look],
    mysqlVersion: versionOf(look),
    purged: '',
    holdsData: false,
    failures: new Map(),
  });
}

const versionOf = ({ answer }: NodeLook): string => answer?.agent?.mysqlVersion ?? '';

/** Returns the nodes that can be copied: first the replicas, with the freshest in front, and then the master. */
function fitDonors(looks: readonly NodeLook[]): readonly Donor[] {
  return looks
    .toSorted((a, b) => (b.answer?.executedIndex ?? 0) - (a.answer?.executedIndex ?? 0))
    .flatMap((look) => judge(look).donor ?? [])
    .toSorted((a, b) => Number(a.master) - Number(b.master));
}

/** Chooses the node to run a backup on, where any of them could. @throws PhxError UNAVAILABLE */
export function chooseBackupNode(looks: readonly NodeLook[]): number {
  const [best] = fitDonors(looks);
  if (best !== undefined) return best.node;
  const why = looks.map((look) => judge(look).refusal).join('; ');
  throw new PhxError('UNAVAILABLE', `No node can be backed up: ${why}.`, {
    hint: 'A backup is taken from a running cluster. Check `phxsql status`.',
  });
}

/**
 * The mysqld of node `self` makes the copy. A replica copies its own data. The master fetches a replica's, and copies
 * its own only if no replica is healthy.
 * @throws PhxError UNAVAILABLE if `self` does not serve
 */
export function chooseBackupDonor(looks: readonly NodeLook[], self: number): Donor {
  const own = looks.find(({ node }) => node === self);
  const { donor, refusal } = own === undefined ? { donor: null, refusal: `node ${self} is not a member` } : judge(own);
  if (own === undefined || donor === null) {
    throw new PhxError('UNAVAILABLE', `Cannot take a backup here: ${refusal}.`, {
      hint: 'Run the command on a node that `phxsql status` shows as a replica or as the master.',
    });
  }
  if (!donor.master) return donor;
  // This node's mysqld has to open the copy without upgrading it.
  return fitDonors(looks.filter((look) => versionOf(look) === versionOf(own)))[0] ?? donor;
}
