/** What the status says about the old server that a cluster keeps as a way back. */

import { durationText } from '../../base/text/wording.ts';
import { sourceName, wayBackIn } from '../../mysqld/standby-source.ts';
import type { View } from '../../proto/binlogsvr-types.ts';

export type WayBackStatus = Readonly<{
  server: string;
  /** It is unknown without a master, and until a new master has asked the server. */
  state: 'following' | 'stopped' | 'unknown';
  /** Why the server does not follow, or null. */
  error: string | null;
  /** How far it is behind, in whole seconds. Null unless it follows. */
  lagMs: number | null;
}>;

/** `newest` is the most recent view, and `master` that of the master. */
export function wayBackStatusIn(newest: View | null, master: View | undefined): Readonly<{ wayBack?: WayBackStatus }> {
  const source = newest === null ? null : wayBackIn(newest);
  if (source === null) return {};
  const server = sourceName(source);
  const report = master?.agentAlive ? master.agent?.wayBack : null;
  if (!report) return { wayBack: { server, state: 'unknown', error: null, lagMs: null } };
  if (report.fault !== '') return { wayBack: { server, state: 'stopped', error: report.fault, lagMs: null } };
  return { wayBack: { server, state: 'following', error: null, lagMs: report.lagMs } };
}

export function wayBackText(wayBack: WayBackStatus | undefined): readonly string[] {
  if (wayBack === undefined) return [];
  const doing: Readonly<Record<WayBackStatus['state'], string>> = {
    following: `It follows the cluster, and lags ${durationText(wayBack.lagMs ?? 0)}.`,
    stopped: 'It is closed.',
    unknown: 'Its state is not known yet.',
  };
  return [`The way back is ${wayBack.server}. ${doing[wayBack.state]}`];
}
