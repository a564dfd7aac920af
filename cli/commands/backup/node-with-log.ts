// Chooses the node from which a command reads the log.

import type { LogOfNode } from '../../../backup/archive/archive-log.ts';
import { PhxError } from '../../../base/errors.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { clusterAt } from '../../cluster-client.ts';
import { whereFlag } from '../../program-flags.ts';
import type { Where } from '../../status-source.ts';

const ASK_MS = 5000;

/**
 * Returns a node whose log holds every commit that has been acknowledged so far, if there is one. Among such nodes it
 * prefers the one whose log reaches back furthest, and then a replica. @throws PhxError UNAVAILABLE
 */
export async function nodeWithTheLog(where: Where): Promise<LogOfNode & Readonly<{ isCurrent: boolean }>> {
  const cluster = clusterAt(where);
  await using clients = await cluster.members(ASK_MS);
  const answers = await clients.each(async (client, { host, dump }) => {
    // Without a majority there is no barrier, but what the node has is still worth archiving.
    const isCurrent = await client.barrier(clients.timeoutMs).then(Boolean, () => false);
    const { view } = await client.status(clients.timeoutMs);
    return { host, port: dump, security: cluster.source.security, view, isCurrent };
  });
  const size = (gtids: string): number => GtidSet.parse(gtids).count();
  const [best] = answers
    .flatMap((answer) => ('value' in answer && answer.value.view.membership?.kind !== 'witness' ? [answer.value] : []))
    .toSorted(
      (a, b) =>
        Number(b.isCurrent) - Number(a.isCurrent) ||
        (a.isCurrent ? 0 : size(b.view.gtidSet) - size(a.view.gtidSet)) ||
        size(a.view.purged) - size(b.view.purged) ||
        Number(a.view.node === a.view.master) - Number(b.view.node === b.view.master),
    );
  if (best !== undefined) return best;
  throw new PhxError('UNAVAILABLE', 'No node with a dump port is reachable.', {
    hint: `\`phxsql status${whereFlag(where)}\` shows why.`,
  });
}
