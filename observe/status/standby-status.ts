/** What the status says about a standby cluster. */

import { durationText } from '../../base/text/wording.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { sourceIn, sourceName } from '../../mysqld/standby-source.ts';
import type { Following, View } from '../../proto/binlogsvr-types.ts';

export type StandbyStatus = Readonly<{
  source: string;
  state: Following['state'];
  /** Why it does not follow, or null. */
  error: string | null;
  /** The number of transactions that the master has received and the log does not have yet. Null without a master. */
  pending: number | null;
  /** How far it may be behind the source. Null unless it follows. */
  lagMs: number | null;
  /** When the source last sent anything. */
  lastContact: string | null;
}>;

/** `newest` is the most recent view, and `master` that of the master. Returns null for an ordinary cluster. */
export function standbyStatusOf(newest: View | null, master: View | undefined): StandbyStatus | null {
  const following = master?.agentAlive ? (master.agent?.following ?? null) : null;
  const source = newest === null ? null : sourceIn(newest);
  if (source === null) return null;
  const logged = GtidSet.parse(newest?.gtidSet ?? '');
  return {
    source: sourceName(source),
    state: following?.state ?? (source.promoting ? 'promoting' : source.demotion ? 'demoted' : 'connecting'),
    error: following?.error || null,
    pending: following === null ? null : GtidSet.parse(following.received).subtract(logged).count(),
    lagMs: following?.state === 'following' ? Math.max(following.lagMs, following.behindMs ?? 0) : null,
    lastContact: following?.heardAt ? new Date(following.heardAt).toISOString() : null,
  };
}

/** Returns one line for a standby, and none for an ordinary cluster. */
export function standbyText(standby: StandbyStatus | undefined): readonly string[] {
  if (standby === undefined) return [];
  const { source, state, lagMs } = standby;
  const doing: Readonly<Record<typeof state, string>> = {
    following: `It follows ${source}, and lags ${durationText(lagMs ?? 0)}.`,
    connecting: `It is connecting to ${source}.`,
    stopped: `It has stopped following ${source}.`,
    promoting: 'It is being promoted.',
    demoted: `It has given its writes to ${source}, and does not follow it yet.`,
  };
  return [`The cluster is a standby and serves reads only. ${doing[state]}`];
}
