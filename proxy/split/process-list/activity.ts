// Finds out where the sessions of the statement-aware port come from, and what they do on the replicas, through any node.

import { withDeadline } from '../../../base/async.ts';
import { PhxError } from '../../../base/errors.ts';
import { SESSION_ATTRIBUTE } from '../../../base/messages/proxy-session.ts';
import { RESULT_ROWS_MAX } from '../../../mysql/protocol/result-reader.ts';
import type { Backend } from '../../routing/view.ts';
import { CLIENT_ATTRIBUTE } from '../login/greet.ts';
import type { ServersHost } from '../servers/host.ts';

/** The columns of the process list that say what a session does. */
export type Activity = Readonly<{ command: string; seconds: number; state: string | null; info: string | null }>;

/** What the master's process list lacks, by the ids there. A host is a client's address and TCP port. */
export type Additions = Readonly<{ hosts: ReadonlyMap<number, string>; activities: ReadonlyMap<number, Activity> }>;

export const SLEEP = 'Sleep';

/** `key` is the same for all connections of one client. It includes the user, because anybody can send the attribute. */
type Connection = Readonly<{ id: number; key: string; activity: Activity }>;

/** An operator may need the process list most while a replica hangs. */
const REPLICA_MS_MAX = 1000;

/** A join would search all threads once for each session. */
const attributeSql = (name: string): string => `SELECT PROCESSLIST_ID, ATTR_VALUE
  FROM performance_schema.session_connect_attrs WHERE ATTR_NAME = '${name}' LIMIT ${RESULT_ROWS_MAX}`;
const THREADS_SQL = `SELECT PROCESSLIST_ID, PROCESSLIST_USER, PROCESSLIST_COMMAND, PROCESSLIST_TIME, PROCESSLIST_STATE,
  PROCESSLIST_INFO FROM performance_schema.threads WHERE PROCESSLIST_USER IS NOT NULL LIMIT ${RESULT_ROWS_MAX}`;

/** It asks as the port's own account, so a client must get only the entries for the rows that MySQL shows it. */
export async function askAdditions(host: ServersHost, master: Backend): Promise<Additions> {
  const [rows, activities] = await Promise.all([
    host.accounts.query(master, attributeSql(CLIENT_ATTRIBUTE), 'slow').catch(unanswered),
    askActivity(host, master),
  ]);
  const addresses = (rows ?? []).filter(([, text]) => /^[\da-f.:]{1,51}$/i.test(text ?? ''));
  return { hosts: new Map(addresses.map(([id, text]) => [Number(id), text ?? ''])), activities };
}

/** While a replica does not answer, any session may be at work there, and none counts as idle. */
async function askActivity(host: ServersHost, master: Backend): Promise<ReadonlyMap<number, Activity>> {
  const replicas = host.view.replicas.filter(({ node }) => node !== master.node);
  if (replicas.length === 0) return new Map();
  const [onMaster, ...onReplicas] = await Promise.all([
    connectionsOn(host, master).catch(unanswered),
    ...replicas.map((replica) =>
      withDeadline(host.clock, REPLICA_MS_MAX, 'list the sessions', connectionsOn(host, replica)).catch(unanswered),
    ),
  ]);
  const silent = replicas.find((_, i) => onReplicas[i] === null);
  const unknown = silent && {
    command: SLEEP,
    seconds: 0,
    state: `unknown: node ${silent.node} did not answer`,
    info: null,
  };
  const byKey = new Map<string, Activity>();
  for (const { key, activity } of onReplicas.flatMap((connections) => connections ?? []))
    byKey.set(key, busier(activity, byKey.get(key)));
  const byId = new Map<number, Activity>();
  for (const { id, key } of onMaster ?? []) {
    const activity = unknown === undefined ? byKey.get(key) : busier(unknown, byKey.get(key));
    if (activity !== undefined) byId.set(id, activity);
  }
  return byId;
}

/** Of two connections of one client, returns the one that runs a command, or else the one that was used last. */
export function busier(a: Activity, b: Activity | undefined): Activity {
  if (b === undefined || a.command !== SLEEP) return a;
  return b.command !== SLEEP || b.seconds < a.seconds ? b : a;
}

/** Returns null if the server does not let the port ask. */
async function connectionsOn({ accounts }: ServersHost, server: Backend): Promise<readonly Connection[] | null> {
  const [attributes, threads] = await Promise.all(
    [attributeSql(SESSION_ATTRIBUTE), THREADS_SQL].map((sql) => accounts.query(server, sql, 'slow')),
  );
  if (!attributes || !threads) return null;
  const sessionIds = new Map(attributes.map(([id, sessionId]) => [id, sessionId]));
  return threads.flatMap(([id, user, command, seconds, state = null, info = null]) => {
    if (!sessionIds.has(id) || !command) return [];
    const doing = command === SLEEP ? { state: null, info: null } : { state, info };
    return {
      id: Number(id),
      key: `${sessionIds.get(id)} ${user}`,
      activity: { command, seconds: Number(seconds), ...doing },
    };
  });
}

export function unanswered(error: unknown): null {
  if (error instanceof PhxError) return null;
  throw error;
}
