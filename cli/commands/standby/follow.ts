/** `phxsql follow`: gives a standby cluster another address, account or password for its source. */

import { PhxError } from '../../../base/errors.ts';
import type { Security } from '../../../base/topology.ts';
import { GivenSource } from '../../../migrate/source/given-source.ts';
import {
  newerVersionFaults,
  olderStandbyFaults,
  olderStandbyWarning,
  positionFaults,
} from '../../../migrate/source/source-faults.ts';
import { SourceWatch } from '../../../migrate/source/source-watch.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import type { Fault } from '../../../mysqld/datadir/adoption.ts';
import { cannotFollow } from '../../../mysqld/host/offline/copy-source.ts';
import { sourceHistoryIn } from '../../../mysqld/site-facts.ts';
import { historyFault } from '../../../mysqld/site-rules.ts';
import { pastOf, type Source, sourceIn } from '../../../mysqld/standby-source.ts';
import type { ClusterClient } from '../../cluster-client.ts';
import { report, say } from '../../output.ts';
import type { Where } from '../../status-source.ts';
import { notAStandby, StandbyClient, type StandbyState } from './standby-client.ts';

export type FollowFlags = Where & Readonly<{ passwordFile: string; json?: true }>;

export async function follow(cluster: ClusterClient, url: string, flags: FollowFlags): Promise<number> {
  await using standby = await StandbyClient.open(cluster);
  const given = await GivenSource.examine(url, flags.passwordFile);
  const { executed, purged } = await given.position();
  const state = await standby.poll();
  if (state.source === null) throw notAStandby();
  if (state.source.promoting) throw new PhxError('MEMBER_REFUSED', 'Nothing was changed: a promotion is under way.');
  const versions = [given.facts.variables['version'] ?? '', state.view.agent?.mysqlVersion ?? ''] as const;
  const { ignoredTables, passedOver } = state.source;
  const to = given.encode(standby.security.clusterSecret, ignoredTables, pastOf(state.source));
  const faults = [
    ...(given.kind === 'phxsql' ? olderStandbyFaults : newerVersionFaults)(...versions),
    ...(await forkFaults(state, sourceIn({ source: to }) as Source, standby.security)),
    ...given.binlogFaults,
    ...positionFaults(state.logged.union(GtidSet.parse(passedOver ?? '')), executed, purged),
  ];
  if (faults.length > 0) throw cannotFollow(given.name, faults);
  for (const warning of olderStandbyWarning(...versions)) say(warning);
  if (!(await standby.change(state, to))) {
    throw new PhxError('UNAVAILABLE', 'The cluster did not confirm the change.', { hint: 'Run the command again.' });
  }
  await report(flags.json, { source: given.name }, `The standby follows ${given.name} from now on.`);
  return 0;
}

/** The standby forgets the history of its former source. The operator chooses another cluster, but not a fork of that one. */
async function forkFaults({ view }: StandbyState, source: Source, security: Security): Promise<readonly Fault[]> {
  const known = sourceHistoryIn(view);
  if (known === null || source.kind !== 'phxsql') return [];
  using watch = await SourceWatch.open(source, security);
  const { site } = await watch.position();
  const isFork = site?.history.id === known.history.id && historyFault(known.history, site) !== '';
  const what = 'it has gone back to an earlier state, and lacks transactions that this cluster has';
  return isFork ? [{ what, todo: 'see "Writes that only one site has" in docs/MOVE-BACK.md' }] : [];
}
