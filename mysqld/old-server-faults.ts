// Finds what would make the old server of a move get other data from the cluster's log, without stopping.

import { reasonOf } from '../base/errors.ts';
import { isMysqldServerId } from '../base/server-ids.ts';
import type { Fault } from './datadir/adoption.ts';
import type { Query } from './mysqld-admin.ts';
import { changesValues, optionOf, UNLOGGED_DEFAULTS } from './settings/statement-settings.ts';
import { sqlText } from './sql-text.ts';

/** These must have the master's values, as on a replica and in a restore. */
const EQUAL: readonly string[] = Object.keys(UNLOGGED_DEFAULTS).filter(changesValues);
/** A node has no choice about these. */
const FIXED: Readonly<Record<string, string>> = { default_storage_engine: 'InnoDB', replica_exec_mode: 'STRICT' };
const NAMES = [...EQUAL, ...Object.keys(FIXED), 'server_id', 'replica_skip_errors', 'system_time_zone'];
const VARIABLES_SQL = `SHOW GLOBAL VARIABLES WHERE Variable_name IN (${NAMES.map(sqlText).join(', ')})`;

/** SYSTEM can mean two zones, and one zone has several names, so the zones are compared by the times that they give. */
const INSTANTS = ['2000-01-15', '2000-07-15', '2026-01-15', '2026-03-20', '2026-07-15'];
const ZONE_SQL = `SELECT CONCAT_WS(',', ${INSTANTS.map((day) => `CONVERT_TZ('${day} 12:00', '+00:00', @@GLOBAL.time_zone)`).join(', ')}) AS times`;

/** Rules about schema mysql are those of a hosted service. */
const IS_FILTER = `FILTER_RULE <> '' AND NOT (FILTER_NAME LIKE '%IGNORE_TABLE' AND FILTER_RULE REGEXP '^(mysql[.][^,]+,?)+$')`;
const FILTERS_SQL = ['replication_applier_global_filters', 'replication_applier_filters']
  .map((table) => `SELECT FILTER_NAME AS name FROM performance_schema.${table} WHERE ${IS_FILTER}`)
  .join(' UNION ');

/** The settings of one server that matter here. */
export type Setup = Readonly<{ variables: Readonly<Record<string, string>>; zone: string }>;

export type Servers = Readonly<{
  master: Setup;
  oldServer: Query;
  /** Applications still write to the old server, so its settings are the right ones. */
  isOldServerInUse: boolean;
  /** The account of a hosted server may be unable to read something, which its owner must then check. */
  warn: (warning: string) => void;
}>;

/** @throws PhxError if the old server does not answer */
export async function oldServerFaults({
  master: ours,
  oldServer,
  isOldServerInUse,
  warn,
}: Servers): Promise<readonly Fault[]> {
  const theirs = await setupOf(oldServer);
  const filters = await oldServer(FILTERS_SQL).catch((error: unknown) => {
    warn(
      `Make sure that the old server has no replication filter, because that could not be checked. ${reasonOf(error)}`,
    );
    return [];
  });
  const { server_id: id, replica_skip_errors: skips = '' } = theirs.variables;
  const faults = differingSettings(ours, theirs).map((name) => settingFault(name, ours, theirs, isOldServerInUse));
  for (const [name, value] of Object.entries(FIXED)) {
    const has = theirs.variables[name] ?? value;
    if (has !== value) faults.push({ what: `it has ${name} = ${has}`, todo: `SET PERSIST ${name} = ${value}` });
  }
  if (isMysqldServerId(Number(id))) {
    const what = `its server_id ${id} can be that of a node, whose changes it would leave out`;
    faults.push({ what, todo: 'SET PERSIST server_id = 1, or another number outside 1001 to 1255' });
  }
  if (filters.length > 0) {
    const what = `it has the replication filter ${filters.map(({ name }) => name).join(', ')}`;
    faults.push({ what, todo: 'remove that with CHANGE REPLICATION FILTER, and from its options' });
  }
  if (!/^(OFF)?$/.test(skips)) faults.push({ what: 'it has replica_skip_errors', todo: 'restart it without that' });
  return faults;
}

export async function setupOf(query: Query): Promise<Setup> {
  const rows = await query(VARIABLES_SQL);
  const variables = Object.fromEntries(rows.map((row) => [String(row['Variable_name']), String(row['Value'] ?? '')]));
  return { variables, zone: String((await query(ZONE_SQL))[0]?.['times']) };
}

/** A variable that one of the two versions lacks has MySQL's default there. */
const settingOf = ({ variables }: Setup, name: string): string => variables[name] ?? UNLOGGED_DEFAULTS[name] ?? '';

const differingSettings = (ours: Setup, theirs: Setup): readonly string[] =>
  EQUAL.filter((name) =>
    name === 'time_zone' ? ours.zone !== theirs.zone : settingOf(ours, name) !== settingOf(theirs, name),
  );

function settingFault(name: string, ours: Setup, theirs: Setup, isOldServerInUse: boolean): Fault {
  const isSystemZone = (setup: Setup): boolean => name === 'time_zone' && settingOf(setup, name) === 'SYSTEM';
  const shown = (setup: Setup): string =>
    isSystemZone(setup) ? `SYSTEM (${settingOf(setup, 'system_time_zone')})` : sqlText(settingOf(setup, name));
  const what = `it has ${name} = ${shown(theirs)}, and the cluster has ${shown(ours)}`;
  const right = isOldServerInUse ? theirs : ours;
  const zone = settingOf(right, 'system_time_zone') === 'UTC' ? '+00:00' : null;
  const value = isSystemZone(right) ? zone : settingOf(right, name);
  if (value === null)
    return { what, todo: 'give both the same zone, by its name or through the TZ variable of their services' };
  if (isOldServerInUse) return { what, todo: `run \`phxsql config set ${optionOf(name)}=${value}\`` };
  const literal = /^\d+$/.test(value) ? value : sqlText(value);
  const isFixedAtStart = name.endsWith('_token_size');
  return { what, todo: isFixedAtStart ? `restart it with ${name} = ${value}` : `SET PERSIST ${name} = ${literal}` };
}
