/** Says what a snapshot's data needs of a mysqld: its version, and the settings that carry over to the new cluster. */
import { join } from 'node:path';
import { PhxError } from '../../base/errors.ts';
import { variableName } from '../../config/input/option-names.ts';
import { fixedSettingsIn } from '../../config/mysqld/fixed-settings.ts';
import { readSettingsRecord } from '../../config/mysqld/last-good.ts';
import { versionFault } from '../../mysqld/datadir/adoption.ts';
import { seriesOfFile } from '../../mysqld/host/files/file-header.ts';
import { dataVersion } from '../../mysqld/host/offline/adopt-datadir.ts';
import { comparedSettings } from '../copy/source-settings.ts';
import type { FoundData } from './find-data.ts';

export type DataSettings = Readonly<{
  /** The data cannot be opened without these. One that neither the files nor the node's record tell is missing. */
  fixed: Readonly<Record<string, string>>;
  /** These decide what its generated columns compute and its FULLTEXT indexes find. */
  inherited: Readonly<Record<string, string>>;
}>;

/** partial_revokes is not among them, because the data itself decides it (mysqld/accounts/partial-revokes.ts). */
export function settingsOf({ datadir, nodeDir }: FoundData): DataSettings {
  const record = nodeDir === null ? null : readSettingsRecord(nodeDir);
  const variables = Object.entries(record?.running ?? {}).map(([name, value]) => [
    variableName(name),
    typeof value === 'boolean' ? (value ? 'ON' : 'OFF') : String(value),
  ]);
  return {
    fixed: fixedSettingsIn(datadir, record?.good?.settings ?? null),
    inherited: Object.fromEntries(comparedSettings(Object.fromEntries(variables))),
  };
}

/** A mysqld of another series would upgrade the data, or refuse it. @throws PhxError MYSQL_UNSUITABLE */
export async function requireMysqlOf({ datadir }: FoundData, running: string): Promise<void> {
  // Data that came from a CLONE has no record of its version, but its files state the series.
  const [recorded, series] = [await dataVersion(datadir), seriesOfFile(join(datadir, 'mysql.ibd'))];
  const version = series === null || recorded.startsWith(`${series}.`) ? recorded : series;
  const fault = versionFault(version, running);
  if (fault === null) return;
  throw new PhxError('MYSQL_UNSUITABLE', `Cannot use ${datadir}: ${fault.what}.`, {
    hint: `Set PHXSQL_MYSQLD to MySQL ${version} or a later version of that series. Upgrade the new cluster afterwards.`,
  });
}
