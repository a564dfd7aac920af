// Names the tables whose expressions depend on a session setting. `status` names only those of the time zone.

import type { Query } from '../../../mysqld/mysqld-admin.ts';
import { findDependent, namesOf } from '../../../mysqld/objects/session-dependence.ts';
import { type Finding, ok, warning } from './finding.ts';

export async function judgeSessionSettings(query: Query): Promise<Finding> {
  const found = (await findDependent(query)).filter(({ setting }) => setting !== 'time_zone');
  if (found.length === 0)
    return ok('expressions', 0, 'no stored expression depends on a setting that the binlog lacks');
  const named = [...Map.groupBy(found, ({ setting }) => setting)].map(
    ([setting, own]) => `${setting} in ${namesOf(own)}`,
  );
  return warning(
    'expressions',
    0,
    `stored values, checks or indexes depend on a setting that the binlog does not record: ${named.join('; ')}`,
    'That is safe as long as no session changes the setting. Otherwise the replicas compute other values, so let the application compute them.',
  );
}
