// Keeps a newer MySQL series from upgrading a node's data for good if objects would become unreadable, and warns of a
// MySQL that is older than the data.

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { PhxError, reasonOf } from '../../base/errors.ts';
import { isOlder, type MysqlInstall } from '../../base/mysql-install.ts';
import type { Logger } from '../../base/ports.ts';
import { writeAtomically } from '../../base/system/durable-file.ts';
import { countOf } from '../../base/text/wording.ts';
import { compareSeries, seriesOf } from '../../mysql/series.ts';
import { seriesOfFile, versionOfFile } from '../../mysqld/host/files/file-header.ts';
import { nodePaths } from '../../mysqld/host/files/node-paths.ts';
import type { NodeConfig } from '../config.ts';
import { bannerOf, judgeVersion } from './mysqld-probe.ts';

const NAMED_MAX = 20;
const OVERRIDE = 'To upgrade anyway, set `check_upgrade = false` under [server].';
const SKIPS_A_SERIES = /Cannot upgrade from \d+ to \d+/;

const passedFileOf = (dataDir: string): string => join(nodePaths(dataDir).runDir, 'upgrade-checked');

/** Records the outcome of the latest check for this version, so that the node does not repeat one that has passed. */
export function noteUpgradeCheck(dataDir: string, version: string, hasPassed: boolean): void {
  writeAtomically(passedFileOf(dataDir), hasPassed ? version : '', 'durable');
}

/**
 * A package may replace mysqld while its node runs. Only a start of the node tries the upgrade, and tells the other
 * nodes of the new series.
 *
 * @throws PhxError MYSQL_UNSUITABLE
 */
export async function requireUnchangedSeries(install: MysqlInstall): Promise<void> {
  const path = install.command.at(-1) ?? 'mysqld';
  const version = judgeVersion(path, await bannerOf(install));
  if (seriesOf(version) === seriesOf(install.version)) return;
  throw new PhxError(
    'MYSQL_UNSUITABLE',
    `mysqld is not started, because ${path} has changed from MySQL ${install.version} to ${version}.`,
    {
      hint: `Install MySQL ${seriesOf(install.version)} again. To upgrade instead, run \`phxsql node restart\`, or stop and start a cluster on one machine.`,
    },
  );
}

/**
 * A warning if a newer MySQL than `version` has last opened the data in `datadir`, and otherwise null. It is no refusal,
 * because a node votes even while its mysqld cannot start.
 */
export function olderThanDataWarning(datadir: string, version: string): string | null {
  const last = versionOfFile(join(datadir, 'mysql.ibd'));
  if (last === null || !isOlder(version, last)) return null;
  const outcome =
    seriesOf(version) === seriesOf(last)
      ? 'It lacks the fixes since then, and MySQL may refuse the downgrade.'
      : 'MySQL cannot open the data of a newer series.';
  return `MySQL ${version} is older than ${last}, which last opened the data. ${outcome} Install MySQL ${last} or a later ${seriesOf(last)}, or use an image that has it.`;
}

/** mysqld must not be running. @throws PhxError MYSQL_UNSUITABLE, and then the data is unchanged */
export async function requireSafeUpgrade(
  config: Pick<NodeConfig, 'dataDir' | 'mysqld' | 'server' | 'checksUpgrade'>,
  install: MysqlInstall,
  log: Logger,
): Promise<void> {
  const { dataDir, mysqld, server } = config;
  const { version } = install;
  const { datadir, tmpDir, unwanted } = nodePaths(dataDir);
  const old = seriesOfFile(join(datadir, 'mysql.ibd'));
  if (old === null || compareSeries(seriesOf(version), old) <= 0) return;
  const passed = passedFileOf(dataDir);
  const hasPassed = existsSync(passed) && readFileSync(passed, 'utf8') === version;
  if (hasPassed || !config.checksUpgrade || existsSync(unwanted)) return;

  log.event('mysqld', 'trying the upgrade of MySQL on a copy of the definitions', { from: old, to: version });
  const { unreadableAfterUpgrade } = await import('../../mysqld/host/offline/upgrade-trial.ts');
  const refusal = (why: string, next: string): PhxError =>
    new PhxError('MYSQL_UNSUITABLE', `The data was not upgraded to MySQL ${version}, because ${why}`, {
      hint: `Start the node with MySQL ${old} again, and ${next}. ${OVERRIDE}`,
    });
  const trial = { install, datadir, scratch: join(tmpDir, 'upgrade-trial'), mysqld, server };
  const unreadable = await unreadableAfterUpgrade(trial).catch((error: unknown) => {
    if (SKIPS_A_SERIES.test(reasonOf(error))) {
      throw new PhxError(
        'MYSQL_UNSUITABLE',
        `The data was not upgraded, because MySQL ${version} cannot open data of MySQL ${old}.`,
        {
          cause: error,
          hint: `Start the node with MySQL ${old} again. Then upgrade to each long-term series in turn (docs/UPGRADE.md).`,
        },
      );
    }
    throw refusal(
      `a trial on a copy of its definitions failed: ${reasonOf(error)}`,
      'stop it cleanly if it had crashed. Otherwise run `phxsql upgrade check` on it',
    );
  });
  if (unreadable.length > 0) {
    const names = unreadable.slice(0, NAMED_MAX).map(({ name, reason }) => `${name} (${reason})`);
    throw refusal(
      `${countOf(unreadable.length, 'object')} would become unreadable: ${names.join(', ')}.`,
      'change what is named',
    );
  }
  noteUpgradeCheck(dataDir, version, true);
}
