// Asks another site about its role: a cluster at its dump port, and a MySQL server with SQL.

import { PhxError } from '../../../base/errors.ts';
import type { Security } from '../../../base/topology.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import type { Row } from '../../mysqld-admin.ts';
import { parseSiteFacts, SITE_VARIABLE, type SiteFacts } from '../../site-facts.ts';
import { copyFactsOf } from '../../site-rules.ts';
import type { Source } from '../../standby-source.ts';
import { unsealPassword } from './sealed-password.ts';
import { SourceSession } from './source-session.ts';

const ERROR_CHARS_MAX = 500;
const WORKER_ERROR_SQL = `SELECT LAST_ERROR_MESSAGE AS Last_SQL_Error
  FROM performance_schema.replication_applier_status_by_worker WHERE LAST_ERROR_NUMBER <> 0 LIMIT 1`;

/** Opens a session to each address of the site that answers. @throws PhxError if none does */
export function openSite(source: Source, security: Security): Promise<[SourceSession, ...SourceSession[]]> {
  const { password } = unsealPassword(source.sealedPassword, security);
  return SourceSession.openAll(source.addresses, { ...source, password });
}

/** @throws PhxError MYSQL_DOWN */
export const askSite = (site: Source, session: SourceSession): Promise<SiteFacts | null> =>
  site.kind === 'mysql' ? askServer(site, session) : askCluster(session);

/** Returns null for a cluster that has not moved to log version 4. @throws PhxError MYSQL_DOWN */
export async function askCluster(session: SourceSession): Promise<SiteFacts | null> {
  const [row] = await session.query(`SHOW GLOBAL VARIABLES LIKE '${SITE_VARIABLE}'`);
  return row === undefined ? null : parseSiteFacts(String(row['Value']));
}

/** Returns the answer of the master, or else that of the node which is furthest. @throws PhxError if none answers */
export async function askSiteAt(site: Source, sessions: readonly SourceSession[]): Promise<SiteFacts | null> {
  const answers = await Promise.allSettled(sessions.map((session) => askSite(site, session)));
  const known = answers.flatMap((each) => (each.status === 'fulfilled' ? [each.value] : []));
  if (known.length === 0) throw (answers[0] as PromiseRejectedResult).reason;
  const rank = (facts: SiteFacts): number => 2 * Number(facts.master !== null) + Number(facts.isCurrent);
  const sorted = known.filter((facts) => facts !== null);
  return sorted.sort((a, b) => rank(b) - rank(a) || b.history.index - a.history.index)[0] ?? null;
}

/** Does the same on connections of its own. */
export async function askSiteOnce(site: Source, security: Security): Promise<SiteFacts | null> {
  using opened = new DisposableStack();
  const sessions = (await openSite(site, security)).map((each) => opened.use(each));
  return await askSiteAt(site, sessions);
}

/** What is known about the server's data is in the cluster's record of it. */
async function askServer(site: Source, session: SourceSession): Promise<SiteFacts> {
  const channel = await channelOf(session);
  const [row] = await session.query('SELECT @@GLOBAL.server_uuid AS uuid, @@GLOBAL.read_only AS readOnly');
  if (row === undefined) throw new PhxError('MYSQL_DOWN', 'The server does not give its server_uuid.');
  const isReadOnly = Number(row['readOnly']) === 1;
  return {
    history: { id: String(row['uuid']), since: 0, marks: [], index: 0 },
    lastTransaction: 0,
    isCurrent: true,
    executed: (await session.gtids('executed')).toString(),
    isStandby: isReadOnly,
    demotions: 0,
    demotion: null,
    upkeep: '',
    ...copyFactsOf(site, GtidSet.parse(site.sharedSkips ?? '')),
    master: {
      follows: null,
      fault: isReadOnly ? channelFault(channel) : 'it has read_only = OFF, so clients can write there',
      lagMs: 1000 * Number(channel?.['Seconds_Behind_Source'] ?? 0),
    },
  };
}

function channelFault(channel: Row | undefined): string {
  if (channel === undefined) return 'it is not set up as a replica';
  const error = (column: string): string => {
    const text = String(channel[column] ?? '').replaceAll(/\s+/g, ' ');
    return text === '' ? '' : `: ${text.replace(/ This was attempt .*? attempts\./, '').slice(0, ERROR_CHARS_MAX)}`;
  };
  if (channel['Replica_SQL_Running'] !== 'Yes') return `its applier has stopped${error('Last_SQL_Error')}`;
  return channel['Replica_IO_Running'] === 'Yes' ? '' : `its receiver is not connected${error('Last_IO_Error')}`;
}

/** SHOW REPLICA STATUS only says that a worker has failed. A hosted service may not show the worker's own error. */
async function channelOf(session: SourceSession): Promise<Row | undefined> {
  const [channel] = await session.query('SHOW REPLICA STATUS');
  if (!channel?.['Last_SQL_Error']) return channel;
  const [worker] = await session.query(WORKER_ERROR_SQL).catch(() => []);
  return { ...channel, ...worker };
}
