/** Finds out whether a standby's source gets its transactions from other servers, and whether they still reach it. */

import { PhxError } from '../../base/errors.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { SourceSession } from '../../mysqld/host/connections/source-session.ts';
import { type Row, sqlErrno } from '../../mysqld/mysqld-admin.ts';
import type { Obstacle } from '../../mysqld/site-rules.ts';

const ER_TABLEACCESS_DENIED = 1142;
/** A receiver that has timed out shows that within this time. */
const TIMEOUT_SHOWS_MS = 2_000;
const MEMBERS = 'performance_schema.replication_group_members';
const CONNECTIONS = 'performance_schema.replication_connection_status';

export type Upstream = Readonly<{
  /** Other servers take writes for the source, so making it read-only stops nothing. */
  isReplica: boolean;
  /** Why it would not hear of those writes, or null. */
  doubt: Obstacle | null;
  /** The transactions that it has received, whether it has applied them or not. */
  received: GtidSet;
  /** Its receivers' positions, which also move within a large transaction. */
  readPositions: string;
  /** For this long, its receivers cannot tell a lost source from an idle one. */
  noticeMs: number;
}>;

const NO_UPSTREAM: Upstream = {
  isReplica: false,
  doubt: null,
  received: GtidSet.EMPTY,
  readPositions: '',
  noticeMs: 0,
};

const FOLLOW_PRIMARY = 'point the standby at the primary with `phxsql follow`';
const FORCE = '--force promotes the cluster with what it has.';

export function mergeUpstreams(all: readonly Upstream[]): Upstream {
  return all.reduce(
    (a, b) => ({
      isReplica: a.isReplica || b.isReplica,
      doubt: a.doubt ?? b.doubt,
      received: a.received.union(b.received),
      readPositions: `${a.readPositions}${b.readPositions}`,
      noticeMs: Math.max(a.noticeMs, b.noticeMs),
    }),
    NO_UPSTREAM,
  );
}

/** One current node is enough, because the GTIDs of all are joined. A node of an older release cannot tell. */
export async function upstreamOfCluster(sessions: readonly SourceSession[]): Promise<Upstream> {
  const answers = await Promise.all(sessions.map((session) => variableOf(session, 'phxsql_log_is_current')));
  if (answers.some((answer) => answer !== 'OFF')) return NO_UPSTREAM;
  const why = 'the nodes of the source that answer are cut off from its majority, or behind it';
  const hint = `Bring back the other nodes of the source, or name them with \`phxsql follow\`. ${FORCE}`;
  return { ...NO_UPSTREAM, doubt: [why, hint] };
}

export const isInGroup = async (session: SourceSession): Promise<boolean> =>
  Boolean(await variableOf(session, 'group_replication_group_name'));

/** SHOW REPLICA STATUS leaves out the channels of Group Replication. */
export async function upstreamOfServer(session: SourceSession): Promise<Upstream> {
  const channels = await session.query('SHOW REPLICA STATUS');
  const timeoutMs = channels.length === 0 ? 0 : 1000 * Number(await variableOf(session, 'replica_net_timeout'));
  const group = (await isInGroup(session)) ? [await upstreamOfGroup(session)] : [];
  return mergeUpstreams([...group, ...channels.map((channel) => upstreamOfChannel(channel, timeoutMs))]);
}

function upstreamOfChannel(channel: Row, timeoutMs: number): Upstream {
  const doubt = (fault: string): Obstacle => [
    `the source is a replica of ${channel['Source_Host']}:${channel['Source_Port']}, and its ${fault}`,
    `Get its replication running, or ${FOLLOW_PRIMARY}. If it needs nothing more from that server, run STOP REPLICA and RESET REPLICA ALL on it. ${FORCE}`,
  ];
  const ofApplier = channel['Replica_SQL_Running'] === 'Yes' ? null : doubt('applier is stopped');
  const ofReceiver = channel['Replica_IO_Running'] === 'Yes' ? null : doubt('receiver is not connected');
  return {
    isReplica: true,
    doubt: ofApplier ?? ofReceiver,
    received: gtidsIn(channel['Retrieved_Gtid_Set']),
    readPositions: `${channel['Source_Log_File']}:${channel['Read_Source_Log_Pos']} `,
    noticeMs: timeoutMs + TIMEOUT_SHOWS_MS,
  };
}

async function upstreamOfGroup(session: SourceSession): Promise<Upstream> {
  try {
    const members = await session.query(
      `SELECT MEMBER_ID = @@server_uuid AS own, MEMBER_STATE AS state, MEMBER_ROLE AS role FROM ${MEMBERS}`,
    );
    const [applier] = await session.query(
      `SELECT RECEIVED_TRANSACTION_SET AS received FROM ${CONNECTIONS} WHERE CHANNEL_NAME = 'group_replication_applier'`,
    );
    return { ...placeInGroup(members), received: gtidsIn(applier?.['received']) };
  } catch (error) {
    if (!(error instanceof PhxError) || sqlErrno(error.cause) !== ER_TABLEACCESS_DENIED) throw error;
    const why = 'the source uses Group Replication, and the account may not read the state of the group';
    const hint = `On the primary, grant it SELECT on ${MEMBERS} and on ${CONNECTIONS}.`;
    return { ...NO_UPSTREAM, isReplica: true, doubt: [why, hint] };
  }
}

function placeInGroup(members: readonly Row[]): Upstream {
  const own = members.find((member) => Number(member['own']) === 1);
  const reachable = members.filter((member) => member['state'] !== 'UNREACHABLE');
  if (own?.['state'] !== 'ONLINE' || reachable.length * 2 <= members.length) {
    const why = 'the source uses Group Replication, and is not online in a majority of its group';
    const hint = `Bring it back into the group, or ${FOLLOW_PRIMARY}. ${FORCE}`;
    return { ...NO_UPSTREAM, isReplica: true, doubt: [why, hint] };
  }
  const isSolePrimary = members.every((member) => (member['role'] === 'PRIMARY') === (member === own));
  return { ...NO_UPSTREAM, isReplica: !isSolePrimary };
}

/** Returns null if the server has no such variable. */
async function variableOf(session: SourceSession, name: string): Promise<string | null> {
  const [row] = await session.query(`SHOW GLOBAL VARIABLES LIKE '${name}'`);
  return row === undefined ? null : String(row['Value'] ?? '');
}

const gtidsIn = (value: unknown): GtidSet => GtidSet.parse(String(value ?? '').replaceAll(/\s/g, ''));
