// Decides whether the node is steady, which lets the agent do the least work.

import { VIEW_LATE_MS } from '../../base/timing.ts';
import type { AgentContext } from './context.ts';

/**
 * A steady node serves in its role, hears from mysqld and binlogsvr on time, and waits for nothing. No short time limit
 * is running, and nobody needs the log's exact position. Clients may be writing.
 */
export function isSteady({ role, watch, views }: Pick<AgentContext, 'role' | 'watch' | 'views'>): boolean {
  const view = views.lastView;
  if (!watch.isSteady || view === null || views.silentMs > VIEW_LATE_MS) return false;
  if (!view.open || view.takeoverDue || !view.quorum || view.xa?.prepared.length) return false;
  if (view.drain || view.membership?.takesOver || view.membership?.handOverTo) return false;
  if (role() === 'master') return view.sync?.state === 'attached' && !watch.standby;
  return role() === 'replica' && watch.channel?.applier === true && watch.channel.receiver === 'ON';
}
