/**
 * Decides whether a mysqld can do a restore. It must not be older than the backup or than any master whose transactions
 * it replays. If the cluster was upgraded after the backup, the newer mysqld upgrades the copy, as it did on a replica.
 */

import { PhxError } from '../../base/errors.ts';
import type { MysqlInstall } from '../../base/mysql-install.ts';
import { formatGtid } from '../../mysql/gtid/gtid.ts';
import { compareSeries, seriesOf } from '../../mysql/series.ts';
import { versionFault } from '../../mysqld/datadir/adoption.ts';
import type { ReplayPlan, Stretch } from '../archive/plan.ts';
import type { Manifest } from '../manifest.ts';

type Replay = Pick<ReplayPlan, 'stretches'> & Readonly<{ backup: Pick<Manifest, 'id' | 'mysqlVersion'> }>;

/** Returns the places at which the restore meets a newer series than all before. */
function upgradesIn({ backup, stretches }: Replay): readonly Stretch[] {
  const upgrades: Stretch[] = [];
  for (const stretch of stretches) {
    const newest = upgrades.at(-1)?.series ?? seriesOf(backup.mysqlVersion);
    if (compareSeries(stretch.series, newest) > 0) upgrades.push(stretch);
  }
  return upgrades;
}

const until = ({ first }: Stretch): string => `--before-gtid ${formatGtid(first)}`;

/** Returns a sentence that says how far a mysqld of the backup's own series gets. */
export function reachOfOldMysql(replay: Replay): string {
  const [next] = upgradesIn(replay);
  return `MySQL ${seriesOf(replay.backup.mysqlVersion)} restores ${next === undefined ? 'all of it' : `it with ${until(next)}`}.`;
}

/** Returns true if the mysqld will upgrade the backup's data to its own series. @throws PhxError MYSQL_UNSUITABLE */
export function requireMysqlFor(replay: Replay, { version }: Pick<MysqlInstall, 'version'>): boolean {
  const { id, mysqlVersion } = replay.backup;
  const [next, later] = upgradesIn(replay);
  if (next === undefined) {
    if (versionFault(mysqlVersion, version) === null) return false;
    throw new PhxError(
      'MYSQL_UNSUITABLE',
      `Backup ${id} is of MySQL ${mysqlVersion}, but the mysqld here is ${version}.`,
      {
        hint: `Set PHXSQL_MYSQLD to MySQL ${mysqlVersion} or a later version of that series. Upgrade after the restore.`,
      },
    );
  }
  if (later === undefined && seriesOf(version) === next.series) return true;
  const reaches = [
    reachOfOldMysql(replay),
    later === undefined
      ? `MySQL ${next.series} restores all of it, if it can read the backup's tables.`
      : `MySQL ${next.series} restores it with ${until(later)}. Anything later needs a newer backup.`,
  ];
  const what = `Backup ${id} is of MySQL ${mysqlVersion}, and the cluster was upgraded after it, but the mysqld here is ${version}.`;
  throw new PhxError('MYSQL_UNSUITABLE', what, { hint: `${reaches.join(' ')} Choose one with PHXSQL_MYSQLD.` });
}
