// Prepares the second try of a statement that the master has refused, with its equivalent (../equivalents/find.ts).

import { encodeErr } from '../../../mysql/protocol/result.ts';
import type { BackendSession } from '../connections/backend-session.ts';
import { ServerRefused, wasInterrupted } from '../connections/server-connection.ts';
import { findEquivalent, withRemedy } from '../equivalents/find.ts';
import type { Servers } from '../servers/servers.ts';
import type { Statement } from '../sql/classify.ts';
import { learnFromOwnQuery } from '../state/master-reports.ts';
import type { Job } from './relay.ts';

/**
 * Returns the job to run instead, or null if there is none and nothing was sent to the master.
 * @throws ServerRefused with the error for the client, or as a query does
 */
export async function secondTry(
  servers: Servers,
  master: BackendSession,
  statement: Statement,
  { command, sql }: Job,
  err: Buffer,
): Promise<Job | null> {
  const { state } = servers;
  const text = sql?.();
  if (!text) return null;
  let hasAsked = false;
  const ask = async (query: string) => {
    hasAsked = true;
    const answer = await master.query(query);
    learnFromOwnQuery(state, await master.reportAfter(answer));
    return answer.rows;
  };
  const keepError = (error: unknown): never => {
    throw error instanceof ServerRefused && !wasInterrupted(error) ? new ServerRefused('statement', err) : error;
  };
  const found = await findEquivalent({ sql: text, mode: state.textMode, errno: err.readUInt16LE(1), ask }).catch(
    keepError,
  );
  if (found === null && !hasAsked) return null;
  if (found === null || 'remedy' in found)
    throw new ServerRefused('statement', found ? withRemedy(err, found.remedy) : err);
  for (const step of found.before ?? []) {
    // Under LOCK TABLES, as in mysqldump, our procedures cannot read the grant tables.
    if (found.needsNoSession && state.tablesLocked) {
      await servers.visitAside(master.target, (other) => other.query(step)).catch(keepError);
      continue;
    }
    const { ok } = await master.query(step).catch(keepError);
    state.learn(statement, ok);
    state.tracking.note(ok);
  }
  const payload = Buffer.concat([master.connection.encodeQuery(''), Buffer.from(found.sql)]);
  const warning = found.warning && encodeErr({ ...found.warning, sqlState: '01000' });
  return { command, outgoing: () => payload, ...(warning ? { warning } : {}) };
}
