// Decides what the agent checks on mysqld in each role, and how often.

import type { AgentRole, View } from '../proto/binlogsvr-types.ts';
import type { WatchMode } from './mysqld/mysqld-watch.ts';
import { syncAttached } from './shared/view-keeper.ts';

export function watchMode(role: AgentRole, view: View | null, masterEpoch: number, calm: boolean): WatchMode {
  const isAsked = (view?.membership?.takesOver ?? 0) !== 0;
  return {
    calm,
    isAsked,
    channel: role === 'replica' || role === 'recovering' || role === 'master',
    logins: role === 'master' && !syncAttached(view, masterEpoch),
    hurried: role === 'promoting' || (role === 'replica' && view !== null && view.baseline && !view.open) || isAsked,
  };
}
