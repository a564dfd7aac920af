/** Chooses the node whose data a backup copies. */
import { chooseDonor, type Donor, type DonorChoice, type NodeLook } from '../../agent/recovery/clone-donor.ts';
import { PhxError } from '../../base/errors.ts';
import type { Collected } from '../../node/status/status-collector.ts';

/** With `differs`, the background check has found that the node's data is not the master's. */
type Look = NodeLook & Readonly<{ differs?: boolean }>;

export function looksOf({ nodes, replies }: Collected): readonly Look[] {
  return nodes.map(({ id: node, host, mysql: port }) => {
    const reply = replies.get(node) ?? { error: 'it was not asked' };
    if ('error' in reply) return { node, host, port, answer: null, error: reply.error };
    const { view, executedIndex } = reply.status;
    const agent = view.agentAlive ? view.agent : null;
    const maintenance = view.membership?.maintenance === true;
    const answer = { agent, logSet: view.gtidSet, executedIndex, maintenance };
    return { node, host, port, answer, error: '', differs: view.differing?.includes(node) === true };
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

/** Returns the nodes with the master's data: first the replicas, with the freshest in front, and then the master. */
function fitDonors(looks: readonly Look[]): readonly Donor[] {
  return looks
    .filter(({ differs }) => differs !== true)
    .toSorted((a, b) => (b.answer?.executedIndex ?? 0) - (a.answer?.executedIndex ?? 0))
    .flatMap((look) => judge(look).donor ?? [])
    .toSorted((a, b) => Number(a.master) - Number(b.master));
}

/** Chooses the node to run a backup on, where any of them could. @throws PhxError UNAVAILABLE */
export function chooseBackupNode(looks: readonly Look[]): number {
  const [best] = fitDonors(looks);
  if (best !== undefined) return best.node;
  const why = looks.map((look) => judge(look).refusal || `node ${look.node} differs from the master`).join('; ');
  throw new PhxError('UNAVAILABLE', `No node can be backed up: ${why}.`, {
    hint: 'A backup is taken from a running cluster. Check `phxsql status`.',
  });
}

/**
 * The mysqld of node `self` makes the copy. A replica copies its own data. The master fetches a replica's, and copies
 * its own only if no replica is healthy. A replica that differs from the master fetches another node's too.
 * @throws PhxError UNAVAILABLE if `self` does not serve
 */
export function chooseBackupDonor(looks: readonly Look[], self: number): Donor {
  const own = looks.find(({ node }) => node === self);
  const { donor, refusal } = own === undefined ? { donor: null, refusal: `node ${self} is not a member` } : judge(own);
  if (own === undefined || donor === null) {
    throw new PhxError('UNAVAILABLE', `Cannot take a backup here: ${refusal}.`, {
      hint: 'Run the command on a node that `phxsql status` shows as a replica or as the master.',
    });
  }
  if (!donor.master && own.differs !== true) return donor;
  // This node's mysqld has to open the copy without upgrading it.
  return fitDonors(looks.filter((look) => versionOf(look) === versionOf(own)))[0] ?? donor;
}
