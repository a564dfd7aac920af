import { PhxError } from '../../../base/errors.ts';
import { FINALIZED_ALREADY } from '../../../binlogsvr/core/lease/mysql-series.ts';
import { isStillChecking, upgradeObjection } from '../../../observe/status/upgrade-status.ts';
import { type ClusterClient, FAILOVER_MS_MAX, type Polled, refused } from '../../cluster-client.ts';
import { print, printJson, worded } from '../../output.ts';
import { requireKnown, type Where } from '../../status-source.ts';

export type FinalizeOptions = Where & Readonly<{ force?: true; json?: true }>;

const FINALIZE_MS_MAX = 10_000;
const AGAIN_MS = 500;

/** `phxsql upgrade finalize`: exits 1 if it was refused. @throws PhxError NO_MASTER, TIMEOUT */
export async function finalizeUpgrade(cluster: ClusterClient, flags: FinalizeOptions): Promise<number> {
  const deadline = cluster.clock.now() + FAILOVER_MS_MAX;
  const { accepted, mayBeStored, reason } = await cluster.propose(async (asked) => {
    const without = (polled: Polled): PhxError => (asked.length > 0 ? unknown('there is no master') : noMaster(polled));
    // The node that was upgraded last opens all its objects once, and has usually only just begun.
    const { node, replies } = await cluster.until(
      () => cluster.master(FINALIZE_MS_MAX, without, deadline - cluster.clock.now()),
      (polled) => flags.force || !isStillChecking(polled.replies),
      cluster.source.patienceMs ?? 0,
      AGAIN_MS,
    );
    const objection = flags.force ? null : upgradeObjection(replies);
    if (objection !== null) return refused(`${objection}; --force finalizes it all the same`);
    return { node, call: (client) => client.finalizeUpgrade({}, FINALIZE_MS_MAX) };
  }, FAILOVER_MS_MAX);
  const wasDone = reason.startsWith(FINALIZED_ALREADY);
  const finalized = accepted || wasDone;
  // The next master may refuse a second call for another reason, also if the first one was stored.
  if (!finalized && mayBeStored) throw unknown(reason);
  if (flags.json) await printJson({ finalized, reason });
  else if (wasDone) await print(`Nothing is left to do, because the upgrade is ${reason}`);
  else await print(worded(`The upgrade is ${accepted ? '' : 'not '}finalized: ${reason}`));
  return finalized ? 0 : 1;
}

const unknown = (reason: string): PhxError =>
  new PhxError('TIMEOUT', `It is not known whether the upgrade is finalized: ${reason}`, {
    hint: 'It is safe to run the command again.',
  });

function noMaster({ replies }: Polled): PhxError {
  requireKnown(replies);
  return new PhxError('NO_MASTER', 'Cannot finalize the upgrade, because there is no master.', {
    hint: 'Run `phxsql status` to see why.',
  });
}
