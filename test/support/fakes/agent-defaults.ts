// The defaults for tests that look at one part of the agent.

import type { Observation } from '../../../agent/decide.ts';
import type { AgentOptions } from '../../../agent/shared/context.ts';

export const QUIET_HOST = {
  waitedMs: () => 0,
  stalls: { busyWriters: () => null, tell: () => {} },
} satisfies Partial<AgentOptions>;

export const NOTHING_UNUSUAL = {
  logReplicaUpdates: false,
  hasAgreedToTakeOver: false,
  eventsAreStopped: false,
  refusesWrites: false,
  writesWhenFull: false,
  unanswered: null,
  recloneCause: null,
  blockedAt: '',
  mayRepairRows: false,
  applierNeedsRestart: false,
  relayLogIsDeleted: false,
  newSkips: false,
  followerIsDue: false,
  repair: null,
  replacesDamaged: false,
  reclone: undefined,
  wantedMs: 0,
  wasJustAsked: false,
  masterlessMs: 0,
  shedMs: Number.POSITIVE_INFINITY,
  turn: 0,
  slowdown: 1,
  diskPendingMs: 0,
  paused: false,
} satisfies Partial<Observation>;
