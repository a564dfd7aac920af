/** Spares the snapshots of CDC accounts that block the applier, as long as a failover could do without this node. */
import { CDC_ROLE } from '../../base/accounts.ts';
import { hasOtherCandidate } from '../../base/other-candidate.ts';
import { ruleHolds } from '../../base/rules.ts';
import type { TaskContext } from '../context.ts';
import type { Blocker } from './applier-guard.ts';

const READERS_SQL = `SELECT TO_USER AS user FROM mysql.role_edges WHERE FROM_USER = '${CDC_ROLE}' AND FROM_HOST = '%'`;
const READERS_MS_MAX = 1000;
/** After a switchover, the former master needs a moment to become a replica. A snapshot is spared meanwhile. */
export const GRACE_MS = 10_000;

/** A snapshot can take hours, and would have to start again. */
export class SnapshotReaders {
  #otherCandidateAt = Number.NEGATIVE_INFINITY;

  /** Returns the blockers that may be killed. */
  async without(
    { options, views, admin, clock }: TaskContext,
    blockers: readonly Blocker[],
  ): Promise<readonly Blocker[]> {
    if (blockers.length === 0 || options.healthyReplicas === undefined) return blockers;
    const electable = (views.view?.members ?? [])
      .filter(({ kind, election, maintenance }) => kind === 'voter' && election !== 'never' && !maintenance)
      .map(({ node }) => node);
    if (hasOtherCandidate(options.self.id, options.healthyReplicas(), electable)) this.#otherCandidateAt = clock.now();
    else if (views.view?.open !== true || clock.now() - this.#otherCandidateAt > GRACE_MS) {
      if (ruleHolds('snapshot-yields-to-the-last-candidate')) return blockers;
    }
    const [rows = []] = await admin.runInBackground([READERS_SQL], READERS_MS_MAX).catch(() => []);
    const readers = new Set(rows.map((row) => String(row['user'])));
    return blockers.filter(({ user }) => !readers.has(user));
  }
}
