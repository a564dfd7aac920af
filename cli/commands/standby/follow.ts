/** `phxsql follow`: gives a standby cluster another address, account or password for its source. */

import { PhxError } from '../../../base/errors.ts';
import { GivenSource } from '../../../migrate/source/given-source.ts';
import { newerVersionFaults, positionFaults } from '../../../migrate/source/source-faults.ts';
import { cannotFollow } from '../../../mysqld/host/offline/copy-source.ts';
import type { ClusterClient } from '../../cluster-client.ts';
import { report } from '../../output.ts';
import type { Where } from '../../status-source.ts';
import { notAStandby, StandbyClient } from './standby-client.ts';

export type FollowFlags = Where & Readonly<{ passwordFile: string; json?: true }>;

export async function follow(cluster: ClusterClient, url: string, flags: FollowFlags): Promise<number> {
  await using standby = await StandbyClient.open(cluster);
  const given = await GivenSource.examine(url, flags.passwordFile);
  const { executed, purged } = await given.position();
  const state = await standby.poll();
  if (state.source === null) throw notAStandby();
  if (state.source.promoting) throw new PhxError('MEMBER_REFUSED', 'Nothing was changed: a promotion is under way.');
  const faults = [
    ...newerVersionFaults(given.facts.variables['version'] ?? '', state.view.agent?.mysqlVersion ?? ''),
    ...given.binlogFaults,
    ...positionFaults(state.logged, executed, purged),
  ];
  if (faults.length > 0) throw cannotFollow(given.name, faults);
  const { ignoredTables, skipped, verifiedAt, differedAt } = state.source;
  const history = { skipped, verifiedAt, differedAt };
  if (!(await standby.change(state, given.encode(standby.security.clusterSecret, ignoredTables, history)))) {
    throw new PhxError('UNAVAILABLE', 'The cluster did not confirm the change.', { hint: 'Run the command again.' });
  }
  await report(flags.json, { source: given.name }, `The standby follows ${given.name} from now on.`);
  return 0;
}
