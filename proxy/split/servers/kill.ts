/**
 * Carries out KILL for sessions of the statement-aware port and the read-only port.
 *
 * A client cancels a statement by sending KILL with the id from its greeting, on a second connection. A server's own id
 * would mean somebody else on a replica or on the next master. So the port hands out ids that no server has, and gives
 * each of the client's server sessions that id as a connection attribute. Any worker on any node can then find those
 * sessions, and it kills them with the privileges of the account that asked.
 */

import { PhxError } from '../../../base/errors.ts';
import { isSessionId, READER_ATTRIBUTE, SESSION_ATTRIBUTE } from '../../../base/messages/proxy-session.ts';
import { encodeErr } from '../../../mysql/protocol/result.ts';
import type { Backend } from '../../routing/view.ts';
import type { BackendSession } from '../connections/backend-session.ts';
import { literal, select } from '../connections/own-sql.ts';
import { type OwnAnswer, QUERY_INTERRUPTED, ServerRefused } from '../connections/server-connection.ts';
import { killCall } from '../equivalents/administration.ts';
import { isRefusedByProcedure, NOT_OWNER } from '../equivalents/find.ts';

export const sessionAttribute = (id: number): Readonly<Record<string, string>> => ({ [SESSION_ATTRIBUTE]: String(id) });

/** The answer to a KILL by which a session hits itself. */
export const INTERRUPTED = encodeErr({
  errno: QUERY_INTERRUPTED,
  sqlState: '70100',
  message: 'Query execution was interrupted',
});

/** What KILL needs of the session that sends it. */
export interface Killer {
  /** The master, if there is one, and the replicas on which a statement may be running. */
  readonly killTargets: Readonly<{ master: Backend | null; replicas: readonly Backend[] }>;
  /** Runs a query as the port's own account. Resolves with null if the server does not allow that. */
  queryAsPort(target: Backend, sql: string): Promise<OwnAnswer['rows'] | null>;
  /** Runs `act` in a session of the killer's account on `target`. */
  visit<T>(target: Backend, act: (backend: BackendSession) => Promise<T>): Promise<T>;
}

/** The sessions among which an id is looked up: all, or those of the killer's account that came through this node. */
type Scope = 'all' | 'own';

type Rows = OwnAnswer['rows'];
type Result = 'killed' | 'spared' | 'absent' | 'unreachable' | Buffer;
/** Decides whether the session with this id on this server gets the KILL. */
type Choice = (backend: BackendSession, threadId: number) => Promise<boolean>;
type KillOn = (target: Backend, choose?: Choice) => Promise<Result>;

/** `id` is the port's id of a session, and `given` is the id by which the killer has named it. */
export type Victim = Readonly<{ id: number; given: number }>;

/** Kills a client's statement or connection. Returns the ERR packet for the killer, or null for OK. */
export async function killSession(
  killer: Killer,
  what: 'QUERY' | 'CONNECTION',
  victim: Victim,
): Promise<Buffer | null> {
  const { id, given } = victim;
  const { master, replicas } = killer.killTargets;
  const scope = master === null ? 'all' : await scopeOf(killer, master, id);
  if (scope === 'ambiguous') {
    const message = `Unknown thread id: ${given} (several sessions have this id, so none was killed)`;
    return encodeErr({ errno: NO_SUCH_THREAD, sqlState: 'HY000', message });
  }
  const on: KillOn = (target, choose) => killOn(killer, target, what, victim, scope, choose);
  const masters = master === null ? [] : [master];
  const onAll = (targets: readonly Backend[]): Promise<Result[]> => Promise.all(targets.map((target) => on(target)));
  // A session that loses its replica repeats its read elsewhere, unless it has lost its master first.
  const results =
    what === 'QUERY'
      ? await killOnce([...masters, ...replicas], on)
      : [...(await onAll(masters)), ...(await onAll(replicas))];
  const refusal = results.find((result) => Buffer.isBuffer(result));
  if (refusal !== undefined) return refusal;
  if (results.includes('killed')) return null;
  return encodeErr({ errno: NO_SUCH_THREAD, sqlState: 'HY000', message: `Unknown thread id: ${given}` });
}

/**
 * Sends KILL QUERY only to the server where the statement runs. The client may begin its next statement as soon as this
 * one has ended, and a second KILL could hit that.
 */
async function killOnce(targets: readonly Backend[], on: KillOn): Promise<Result[]> {
  let chosen = false;
  const ifRunning: Choice = async (backend, threadId) => {
    const from = `performance_schema.processlist WHERE ID = ${threadId} AND COMMAND <> ${literal('Sleep')}`;
    if ((await rowsOf(backend, select(['ID'], { from }))).length === 0 || chosen) return false;
    chosen = true;
    return true;
  };
  const results = await Promise.all(targets.map((target) => on(target, ifRunning)));
  // The statement may just have moved to the master. MySQL also has to judge the killer's privileges.
  const idle = targets[results.indexOf('spared')];
  return chosen || idle === undefined ? results : [...results, await on(idle)];
}

/** The port's id of the session that the master calls `threadId`, as CONNECTION_ID() and the process list do. */
export async function sessionIdOf(killer: Killer, threadId: number): Promise<number | null> {
  const { master, replicas } = killer.killTargets;
  if (master === null || replicas.length === 0) return null;
  try {
    const id = await findOne(killer, master, 'ATTR_VALUE', `PROCESSLIST_ID = ${threadId}`);
    // A client of another port can send any attribute, so the id has to lead back to the same session.
    if (id === null || !isSessionId(id)) return null;
    return (await threadIdOf(killer, master, id)) === threadId ? id : null;
  } catch (error) {
    if (error instanceof PhxError) return null;
    throw error;
  }
}

/**
 * Ids are random, so two sessions can have the same one. The master shows that, because every session is connected to
 * it. A replica may know only the wrong one of the two.
 */
async function scopeOf(killer: Killer, master: Backend, id: number): Promise<Scope | 'ambiguous'> {
  try {
    const all = await findAsPort(killer, master, 'PROCESSLIST_ID', hasId(id));
    if (all !== null && all.length <= 1) return 'all';
    return (await findAsKiller(killer, master, 'PROCESSLIST_ID', hasId(id))).length <= 1 ? 'own' : 'ambiguous';
  } catch (error) {
    if (error instanceof PhxError) return 'all';
    throw error;
  }
}

async function killOn(
  killer: Killer,
  target: Backend,
  what: string,
  { id, given }: Victim,
  scope: Scope,
  choose?: Choice,
): Promise<Result> {
  let threadId: number | null = null;
  try {
    const found = await threadIdOf(killer, target, id, scope);
    if (found === null) return 'absent';
    threadId = found;
    return await killer.visit(target, async (backend) => {
      if (choose !== undefined && !(await choose(backend, found))) return 'spared';
      await sendKill(backend, what, found);
      return 'killed';
    });
  } catch (error) {
    if (!(error instanceof PhxError)) throw error;
    if (!(error instanceof ServerRefused)) return 'unreachable';
    if (error.errno === NO_SUCH_THREAD) return 'absent';
    // A server that does not know the account runs none of its statements. One that is full may well do so.
    if (threadId === null) return TOO_MANY_CONNECTIONS.has(error.errno) ? error.err : 'unreachable';
    // The message is in the killer's character_set_results.
    const message = error.err.toString('latin1', MESSAGE_AT).replace(String(threadId), String(given));
    return Buffer.concat([error.err.subarray(0, MESSAGE_AT), Buffer.from(message, 'latin1')]);
  }
}

/** Even root needs our procedure for another account's session. */
export async function sendKill(backend: BackendSession, what: string, threadId: number): Promise<void> {
  try {
    await backend.query(`KILL ${what} ${threadId}`);
  } catch (refusal) {
    if (!(refusal instanceof ServerRefused) || refusal.errno !== NOT_OWNER) throw refusal;
    await backend.query(killCall(what, threadId)).catch((error: unknown) => {
      throw error instanceof ServerRefused && isRefusedByProcedure(error.err) ? refusal : error;
    });
  }
}

const hasId = (id: number): string => `ATTR_VALUE = ${literal(String(id))}`;

const threadIdOf = (killer: Killer, target: Backend, id: number, scope: Scope = 'all'): Promise<number | null> =>
  findOne(killer, target, 'PROCESSLIST_ID', hasId(id), scope);

/** Null unless exactly one session matches. */
async function findOne(
  killer: Killer,
  target: Backend,
  column: string,
  condition: string,
  scope: Scope = 'all',
): Promise<number | null> {
  let rows = scope === 'all' ? await findAsPort(killer, target, column, condition) : null;
  if (rows === null || rows.length > 1) rows = await findAsKiller(killer, target, column, condition);
  const found = rows.length === 1 ? Number(rows[0]?.[0]) : 0;
  return Number.isInteger(found) && found > 0 ? found : null;
}

/** The port's own account sees all sessions. Returns null where it cannot be used. */
function findAsPort(killer: Killer, target: Backend, column: string, condition: string): Promise<Rows | null> {
  return killer.queryAsPort(target, queryOf('session_connect_attrs', column, condition)).catch((error: unknown) => {
    if (error instanceof ServerRefused) return null;
    throw error;
  });
}

/** The killer's account sees its own sessions that come from the same host, which means through this node. */
function findAsKiller(killer: Killer, target: Backend, column: string, condition: string): Promise<Rows> {
  const sql = queryOf('session_account_connect_attrs', column, condition);
  return killer.visit(target, (backend) => rowsOf(backend, sql));
}

/** The report takes the query's hints out of the next answer, where they would count as a change of the session. */
async function rowsOf(backend: BackendSession, sql: string): Promise<Rows> {
  const answer = await backend.query(sql);
  if (backend.isMaster) await backend.reportAfter(answer);
  return answer.rows;
}

function queryOf(table: string, column: string, condition: string): string {
  const names = [SESSION_ATTRIBUTE, READER_ATTRIBUTE].map(literal).join(', ');
  const from = `performance_schema.${table} WHERE ATTR_NAME IN (${names}) AND ${condition}`;
  return select([column], { from, rows: 2 });
}

/** Where the message of an ERR packet begins. */
const MESSAGE_AT = 9;
export const NO_SUCH_THREAD = 1094;
const TOO_MANY_CONNECTIONS: ReadonlySet<number> = new Set([1040, 1203, 1226]);
