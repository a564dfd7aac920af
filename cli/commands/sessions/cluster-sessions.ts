// Joins the process lists of all mysqlds with what the proxies of all nodes know about their clients.

import type { ProxySession } from '../../../base/messages/proxy-session.ts';
import { countOf } from '../../../base/text/wording.ts';
import type { Answered } from '../../../observe/status/node-clients.ts';
import type { AdminClient, MysqlSession } from '../../../proto/binlogsvr-types.ts';

/** One session on one mysqld, as `phxsql sessions --json` prints it. What is unknown or absent is null. */
export type ClusterSession = Readonly<{
  /** The node whose mysqld has the session, and its id there. */
  node: number;
  id: number;
  client: string | null;
  /** The node and the port that the client has connected to. 'mysql' is mysqld's own port or socket. */
  via: Readonly<{ node: number; port: ProxySession['port'] | 'mysql' }> | null;
  user: string | null;
  /** The address that mysqld sees. */
  host: string | null;
  database: string | null;
  transactionMs: number | null;
  command: string | null;
  /** How long the command has run, or the session has been idle. */
  seconds: number | null;
  state: string | null;
  statement: string | null;
  /** Why the statement-aware port sends none of the client's reads to a replica. */
  readsOnMaster: string | null;
  /** Why that port would close the client's connection at a change of master. */
  endsWithMaster: string | null;
}>;

/** A part of a node that has not listed all its sessions. */
export type Missing = Readonly<{ node: number; part: 'mysqld' | 'proxy'; reason: string }>;

export type SessionList = Readonly<{ sessions: readonly ClusterSession[]; missing: readonly Missing[] }>;

/** The part of NodeClients that is needed here. */
export interface SessionSources {
  readonly timeoutMs: number;
  each<T>(
    ask: (client: Pick<AdminClient, 'proxySessions' | 'processList'>, node: Readonly<{ id: number }>) => Promise<T>,
  ): Promise<readonly Answered<T>[]>;
}

const NOTHING_KNOWN = {
  client: null,
  via: null,
  user: null,
  host: null,
  database: null,
  transactionMs: null,
  command: null,
  seconds: null,
  state: null,
  statement: null,
  readsOnMaster: null,
  endsWithMaster: null,
} as const;

const keyOf = ({ node, id }: ClusterSession): string => `${node} ${id}`;

/** Lists the oldest transactions first, and idle sessions last. */
export async function listClusterSessions(nodes: SessionSources): Promise<SessionList> {
  // The mysqlds go first, so that the proxies already know every session that those list.
  const servers = await askMysqlds(nodes, () => true);
  const proxies = await askProxies(nodes);
  const origins = new Map(proxies.sessions.map((session) => [keyOf(session), session]));
  // A session that no proxy knows may just have ended. It must not pass for a direct connection.
  const inDoubt = new Set(servers.sessions.filter((session) => !origins.has(keyOf(session))).map(({ node }) => node));
  const again = await askMysqlds(nodes, (node) => inDoubt.has(node));
  const stillOpen = new Set(again.sessions.map(keyOf));
  const joined = servers.sessions.flatMap((session): ClusterSession[] => {
    const origin = origins.get(keyOf(session));
    if (origin !== undefined) {
      const { client, via, readsOnMaster, endsWithMaster } = origin;
      return [{ ...session, client, via, readsOnMaster, endsWithMaster }];
    }
    if (!stillOpen.has(keyOf(session))) return [];
    if (proxies.missing.length > 0) return [session];
    return [{ ...session, client: session.host, via: { node: session.node, port: 'mysql' } }];
  });
  const onSilentServers = proxies.sessions.filter((session) =>
    servers.missing.some(({ node }) => node === session.node),
  );
  return {
    sessions: [...joined, ...onSilentServers].sort(byUrgency),
    missing: [...servers.missing, ...again.missing, ...proxies.missing],
  };
}

/** Lists the sessions that the proxies know, without what only the mysqlds know. */
export async function askProxies(nodes: SessionSources): Promise<SessionList> {
  const answers = await nodes.each((client) => client.proxySessions({}, nodes.timeoutMs));
  const sessions: ClusterSession[] = [];
  const missing = failuresIn(answers, 'proxy');
  for (const { node, value } of answers.filter((answer) => 'value' in answer)) {
    for (const { server, connectionId, client, port, readsOnMaster, endsWithMaster } of value.sessions) {
      const tie = { readsOnMaster: readsOnMaster || null, endsWithMaster: endsWithMaster || null };
      sessions.push({ node: server, id: connectionId, ...NOTHING_KNOWN, client, via: { node, port }, ...tie });
    }
    if (value.silentWorkers > 0) {
      missing.push({ node, part: 'proxy', reason: `${countOf(value.silentWorkers, 'worker')} did not answer` });
    }
  }
  return { sessions, missing };
}

async function askMysqlds(nodes: SessionSources, isWanted: (node: number) => boolean): Promise<SessionList> {
  const answers = await nodes.each(async (client, { id }) => {
    const listed = isWanted(id) ? (await client.processList({}, nodes.timeoutMs)).sessions : [];
    return listed.map((session) => fromProcessList(id, session));
  });
  return {
    sessions: answers.flatMap((answer) => ('value' in answer ? answer.value : [])),
    missing: failuresIn(answers, 'mysqld'),
  };
}

function fromProcessList(node: number, session: MysqlSession): ClusterSession {
  return {
    node,
    id: session.connectionId,
    ...NOTHING_KNOWN,
    user: session.user,
    host: session.host,
    database: session.database || null,
    transactionMs: session.transactionMs < 0 ? null : session.transactionMs,
    command: session.command,
    seconds: session.seconds,
    state: session.state || null,
    statement: session.statement || null,
  };
}

function failuresIn(answers: readonly Answered<unknown>[], part: Missing['part']): Missing[] {
  return answers.flatMap((answer) => ('error' in answer ? { node: answer.node, part, reason: answer.error } : []));
}

function byUrgency(a: ClusterSession, b: ClusterSession): number {
  const busyMs = ({ transactionMs, statement, seconds }: ClusterSession): number =>
    transactionMs ?? (statement === null ? -1 : (seconds ?? 0) * 1000);
  return busyMs(b) - busyMs(a) || a.node - b.node || a.id - b.id;
}
