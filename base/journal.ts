/** What of a node's life is kept: what people ask for on the morning after. */
export const EVENT_KINDS = [
  'election', // who is master: elected, handed over, closed, by the log
  'failover', // what a change of master consisted of, as one node saw it
  'switchover', // the same, planned; also one that was undone
  'role', // of a node's mysqld
  'lease',
  'recovery', // mysqld taken down, its binlog cut
  'reprovision', // data taken anew from another node
  'mysqld', // it ended, and how
  'applier', // a replica's applier stopped at an error, or got past it
  'session', // sessions ended by the agent
  'store', // it forgot, was repaired, left a node behind
  'member', // who belongs to the cluster, by the log
  'process', // a component died, or was killed because it did not answer
  'node', // started, asked to stop
  'hook',
  'verify',
] as const;
export type EventKind = (typeof EVENT_KINDS)[number];

const WARNINGS: ReadonlySet<EventKind> = new Set([
  'lease',
  'recovery',
  'reprovision',
  'mysqld',
  'applier',
  'session',
  'store',
  'process',
]);

/** How the log shows it. */
export const levelOf = (kind: EventKind): 'info' | 'warn' => (WARNINGS.has(kind) ? 'warn' : 'info');
