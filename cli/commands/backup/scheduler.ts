/** Runs `phxsql scheduler resume`. */

import { PhxError } from '../../../base/errors.ts';
import { pausedState, setEventState } from '../../../mysqld/objects/event-states.ts';
import { eventName, FORGET_PAUSED, pausedEvents } from '../../../mysqld/objects/paused-events.ts';
import type { ClusterClient } from '../../cluster-client.ts';
import { report } from '../../output.ts';
import type { Where } from '../../status-source.ts';
import { openMasterSession } from '../security/master-session.ts';

export type ResumeFlags = Where & Readonly<{ except?: readonly string[]; json?: true }>;

export async function resumeEvents(cluster: ClusterClient, flags: ResumeFlags): Promise<number> {
  const { except = [] } = flags;
  using master = await openMasterSession(cluster, 'resume the scheduled events');
  const { query } = master;
  const isListed = (await query("SHOW TABLES FROM mysql LIKE 'phxsql_paused_events'")).length > 0;
  const paused = isListed ? await pausedEvents(query) : [];
  const unknown = except.filter((name) => !paused.some((row) => eventName(row) === name));
  if (unknown.length > 0) {
    throw new PhxError('CONFIG_INVALID', `Nothing was resumed, because ${unknown.join(', ')} is not a paused event.`, {
      hint: `The paused events are: ${paused.map(eventName).join(', ') || 'none'}.`,
    });
  }
  const resumed = paused.filter((row) => !except.includes(eventName(row)));
  for (const event of resumed.map(pausedState)) await cluster.unlessInterrupted(() => setEventState(event, query));
  if (isListed) await query(FORGET_PAUSED);
  const names = resumed.map(eventName);
  const lines = [
    names.length === 0 ? 'No event was resumed.' : `These events run again: ${names.join(', ')}.`,
    ...(except.length === 0 ? [] : [`These stay disabled: ${except.join(', ')}.`]),
  ];
  await report(flags.json, { resumed: names, disabled: except }, lines);
  return 0;
}
