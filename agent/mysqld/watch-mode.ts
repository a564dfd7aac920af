import type { AgentRole, View } from '../../proto/binlogsvr-types.ts';
import { syncAttached } from '../decide.ts';
import type { WatchMode } from './mysqld-watch.ts';

/** Returns what to check on mysqld in this role, and how often. */
export function watchMode(role: AgentRole, view: View | null, masterEpoch: number, calm: boolean): WatchMode {
  return {
    calm,
    channel: role === 'replica' || role === 'recovering' || role === 'master',
    pings: role === 'master',
    logins: role === 'master' && !syncAttached(view, masterEpoch),
    hurried:
      role === 'promoting' ||
      (role === 'replica' && view !== null && view.baseline && !view.open) ||
      (view?.membership?.takesOver ?? 0) !== 0,
  };
}
