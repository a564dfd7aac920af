// Keeps scheduled events from starting while a switchover drains the master.

import type { AgentContext } from '../shared/context.ts';

export const stopEvents = ({ events }: AgentContext): Promise<void> => events.stop();

/** The scheduler starts as soon as the drain no longer holds it. */
export async function resumeEvents({ clock, events }: AgentContext): Promise<void> {
  clock.soon(() => events.update());
}
