/** `phxsql skip-transaction` on a standby cluster: gives up the source's transaction at which the standby has stopped. */

import { delay } from '../../../base/async.ts';
import { PhxError } from '../../../base/errors.ts';
import type { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { encodeSource, skippedOf } from '../../../mysqld/standby-source.ts';
import type { ClusterClient } from '../../cluster-client.ts';
import { say } from '../../output.ts';
import { notAStandby, StandbyClient, type StandbyState } from './standby-client.ts';

const POLL_MS = 100;
/** This allows for a failover after the request. */
const SKIP_MS_MAX = 120_000;

/** Once the log has the request, every master carries it out by itself. Running this again only waits for that. */
export async function skipOnStandby(cluster: ClusterClient, gtids: GtidSet, isConfirmed: boolean): Promise<void> {
  await using standby = await StandbyClient.open(cluster);
  const deadline = cluster.clock.now() + SKIP_MS_MAX;
  for (; cluster.clock.now() < deadline; await delay(cluster.clock, POLL_MS)) {
    const state = await standby.poll();
    const { source, following, logged } = state;
    if (source === null) throw notAStandby();
    const skipped = skippedOf(source);
    if (!gtids.isEmpty && gtids.isSubsetOf(skipped)) {
      // The master's report comes later than the commit, and `phxsql promote` would refuse until then.
      if (gtids.isSubsetOf(logged) && following?.stoppedAt !== gtids.toString()) return;
      continue;
    }
    requireStoppedAt(gtids, state);
    say(`The standby has stopped: ${following?.error}`);
    if (!isConfirmed) {
      throw refusal(
        `the standby would lack all changes of ${gtids}`,
        'If it can do without them, run the command again with --discard-its-changes.',
      );
    }
    if (await standby.change(state, encodeSource({ ...source, skipped: skipped.union(gtids).toString() }))) continue;
    throw new PhxError('UNAVAILABLE', 'The cluster did not confirm the request.', { hint: 'Run the command again.' });
  }
  throw new PhxError('TIMEOUT', `The standby has not skipped ${gtids} yet.`, {
    hint: 'It will do so when it next stops there. `phxsql status` shows whether it reaches its source.',
  });
}

function requireStoppedAt(gtids: GtidSet, { source, following, logged }: StandbyState): void {
  const stoppedAt = following?.stoppedAt ?? '';
  if (source?.promoting) throw refusal('a promotion is under way', 'Run `phxsql promote` to wait for its end.');
  if (stoppedAt === '' || logged.contains(stoppedAt)) {
    throw refusal(
      "the standby's master names no transaction at which it has stopped",
      '`phxsql status` shows its state.',
    );
  }
  if (gtids.count() !== 1 || !gtids.contains(stoppedAt)) {
    throw refusal(`the standby has stopped at ${stoppedAt}`, 'Name only that transaction.');
  }
}

const refusal = (why: string, hint: string): PhxError =>
  new PhxError('MEMBER_REFUSED', `Nothing was skipped: ${why}.`, { hint });
