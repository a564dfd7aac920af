// Keeps scheduled events from starting while a switchover drains the master.

import { delay } from '../../base/async.ts';
import type { AgentContext } from '../shared/context.ts';

const SCHEDULER_MS_MAX = 2_000;
/** Events that are running get this long to finish. */
const EVENTS_MS_MAX = 100;
const POLL_MS = 5;
const STOP_AND_LIST: readonly string[] = [
  'SET GLOBAL event_scheduler = OFF',
  "SELECT THREAD_ID FROM performance_schema.threads WHERE NAME = 'thread/sql/event_worker'",
];

export async function stopEvents({ admin, clock }: AgentContext): Promise<void> {
  const end = clock.now() + EVENTS_MS_MAX;
  for (;;) {
    const [, running = []] = await admin.work(STOP_AND_LIST, SCHEDULER_MS_MAX);
    if (running.length === 0 || clock.now() >= end) return;
    await delay(clock, POLL_MS);
  }
}

/** The master of a standby cluster runs no events. */
export async function resumeEvents({ admin, watch }: AgentContext): Promise<void> {
  if (!watch.standby) await admin.work(['SET GLOBAL event_scheduler = ON'], SCHEDULER_MS_MAX);
}
