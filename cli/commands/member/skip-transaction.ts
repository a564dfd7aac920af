/** `phxsql skip-transaction`: records in the log that the cluster gives up a transaction that it cannot apply. */
import { PhxError } from '../../../base/errors.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { type StoppedAppliers, stoppedAppliers } from '../../../observe/status/applier-status.ts';
import type { NodeClients } from '../../../observe/status/node-clients.ts';
import type { View } from '../../../proto/binlogsvr-types.ts';
import type { ClusterClient } from '../../cluster-client.ts';
import { print, printJson, say } from '../../output.ts';
import { skipOnStandby } from '../standby/skip.ts';

export type SkipOptions = Readonly<{ discardItsChanges?: true; json?: true; dir: string; config?: string }>;

const ASK_MS = 3_000;
const SKIP_MS = 15_000;

export async function skipTransaction(cluster: ClusterClient, text: string, flags: SkipOptions): Promise<number> {
  const gtids = GtidSet.parse(text);
  await using clients = await cluster.members(ASK_MS);
  const answers = await clients.each((client) => client.status(clients.timeoutMs));
  const views = answers.flatMap((answer) => ('value' in answer ? [answer.value.view] : []));
  if (views.some((view) => view.source && hasMaster(view))) {
    await skipOnStandby(cluster, gtids, flags.discardItsChanges === true);
    return await finish(gtids, flags, 'Run phxsql verify --source to see whether the standby differs from its source.');
  }
  const { what, nodes } = blockerIn(gtids, views);
  say(what);
  if (!flags.discardItsChanges) {
    throw new PhxError('MEMBER_REFUSED', `Nothing was skipped. Skipping loses the committed changes of ${gtids}.`, {
      hint: 'Bring the former master back if you can. Otherwise run the command again with --discard-its-changes.',
    });
  }
  const voters = views.filter(({ voting }) => voting);
  const rank = ({ node, quorum }: View): number => (quorum ? 0 : 2) + (nodes.includes(node) ? 0 : 1);
  await store(
    clients,
    voters.sort((a, b) => rank(a) - rank(b)),
    gtids,
  );
  return await finish(gtids, flags, 'Run phxsql status to see the new master, or the next transaction that blocks.');
}

const hasMaster = ({ open, takeoverDue }: View): boolean => open && !takeoverDue;

async function finish(gtids: GtidSet, flags: SkipOptions, next: string): Promise<number> {
  if (flags.json) await printJson({ skipped: gtids.toString() });
  else await print(`Skipped ${gtids}. ${next}`);
  return 0;
}

/** Asks one voter after the other, because a voter whose disk hangs reports its status but stores nothing. */
async function store(clients: NodeClients, voters: readonly View[], gtids: GtidSet): Promise<void> {
  let refusal = 'no voting node answers';
  let unanswered: PhxError | null = null;
  for (const { node, epoch } of voters) {
    try {
      const outcome = await clients.get(node)?.skipTransactions({ gtids: gtids.toString(), epoch }, SKIP_MS);
      if (outcome?.accepted) return;
      refusal = outcome?.reason ?? refusal;
      break;
    } catch (error) {
      if (!(error instanceof PhxError) || !error.retryable) throw error;
      unanswered = error;
    }
  }
  // A call without an answer may have skipped the transactions.
  throw unanswered ?? new PhxError('MEMBER_REFUSED', `Nothing was skipped: ${refusal}.`);
}

/** Returns the stopped appliers that skipping `gtids` would free. @throws PhxError MEMBER_REFUSED */
export function blockerIn(gtids: GtidSet, views: readonly View[]): StoppedAppliers {
  const refuse = (why: string, hint: string): never => {
    throw new PhxError('MEMBER_REFUSED', `Nothing was skipped: ${why}.`, { hint });
  };
  const master = views.find(hasMaster)?.master;
  if (master !== undefined) {
    refuse(`node ${master} is master`, 'Replicas that cannot apply a transaction are re-cloned from the master.');
  }
  const blockers = stoppedAppliers(views).filter(({ blocksElection }) => blocksElection);
  const blocker = blockers.find(({ error }) => gtids.contains(error.gtid));
  if (blocker !== undefined) {
    // A node that has executed a skipped transaction must be re-cloned, and then no node might be left as a donor.
    for (const { node, agent, skipped } of views) {
      const applied = GtidSet.parse(agent?.gtidExecuted ?? '').subtract(GtidSet.parse(skipped));
      const executed = gtids.subtract(gtids.subtract(applied));
      if (executed.isEmpty) continue;
      refuse(`node ${node} has already executed ${executed}`, `Name only transactions from ${blocker.error.gtid} on.`);
    }
    return blocker;
  }
  const other = blockers[0]?.error.gtid;
  return refuse(
    `'${gtids}' does not block the election`,
    other === undefined
      ? 'Run phxsql status to see what each node waits for.'
      : `The blocking transaction is ${other}.`,
  );
}
