import { oneLine } from '../../../base/text/one-line.ts';
import type { ClusterClient } from '../../cluster-client.ts';
import { print, printJson, say } from '../../output.ts';
import type { Where } from '../../status-source.ts';
import { listClusterSessions } from '../sessions/cluster-sessions.ts';
import { sessionsText } from '../sessions/sessions-text.ts';

export type SessionsOptions = Where & Readonly<{ json?: true; active?: true }>;

const ASK_MS = 3_000;

/** `phxsql sessions` prints what it could learn, and exits with 1 if that is not everything. */
export async function showSessions(cluster: ClusterClient, flags: SessionsOptions): Promise<number> {
  await using clients = await cluster.members(ASK_MS);
  const { sessions: all, missing } = await listClusterSessions(clients);
  const sessions = all.filter(
    ({ command, transactionMs }) => !flags.active || command !== 'Sleep' || transactionMs !== null,
  );
  if (flags.json) await printJson({ sessions, missing });
  else if (sessions.length > 0) await print(sessionsText(sessions));
  else if (missing.length === 0) say(flags.active ? 'No session is active.' : 'No client is connected.');
  for (const { node, part, reason } of missing) {
    const what =
      part === 'proxy' ? `Addresses of the clients of node ${node}` : `Sessions on the MySQL of node ${node}`;
    say(oneLine(`${what} are missing: ${reason}`));
  }
  return missing.length === 0 ? 0 : 1;
}
