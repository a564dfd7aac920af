// Keeps the agent's steps away from data that does not belong to this node's log.

import { reasonOf } from '../../base/errors.ts';
import type { View } from '../../proto/binlogsvr-types.ts';
import type { AgentContext } from '../shared/context.ts';
import { RetryLaterError } from '../shared/errors.ts';

/** binlogsvr compares the histories. After a read barrier it also knows whether the log has gone back. */
export function requireOwnHistory({ history }: View): void {
  if (history?.trouble === 'copy' || history?.trouble === 'data') throw new RetryLaterError(history.why);
}

/** Has binlogsvr judge the data that is there now, which somebody may have exchanged. @throws RetryLaterError */
export async function readHistoryNote({ server, views }: AgentContext): Promise<void> {
  const note = await server.history.load();
  if (note === '') return;
  const { view } = views;
  if (view !== null && view.agent?.historyNote === note) return requireOwnHistory(view);
  const judged = await views.refresh().catch((error: unknown) => {
    throw new RetryLaterError(`comparing the history of the data with the log: ${reasonOf(error)}`);
  });
  requireOwnHistory(judged);
}
