import type { SettingsReport } from '../base/cluster-settings.ts';
import type { Clock, Logger, Random } from '../base/ports.ts';
import type { LeaseTimes, NodeAddress, Security } from '../base/topology.ts';
import type { AgentReport, AgentRole, BinlogsvrClient } from '../proto/binlogsvr-types.ts';
import type { MysqldAdmin } from './mysqld/mysqld-admin.ts';
import type { MysqldServer } from './mysqld/mysqld-server.ts';
import type { MysqldWatch } from './mysqld/mysqld-watch.ts';
import type { RecloneOptions } from './recovery/clone-host.ts';
import type { Durations, Timeline } from './timeline.ts';
import type { ViewKeeper } from './view-keeper.ts';

/** What the agent asks of the local binlogsvr. */
export type AgentStore = Pick<
  BinlogsvrClient,
  | 'baseline'
  | 'stand'
  | 'renew'
  | 'fence'
  | 'transfer'
  | 'barrier'
  | 'compareTail'
  | 'prefixHoles'
  | 'report'
  | 'subscribe'
>;

export type AgentOptions = Readonly<{
  self: NodeAddress;
  nodes: readonly NodeAddress[];
  /** The GTIDs a cluster founded by this node begins with: those of an adopted server. Default: none, a fresh server's. */
  bootstrapSet?: string;
  client: AgentStore;
  server: MysqldServer;
  security: Security;
  /** Where this node's own dump server answers. Default: 127.0.0.1. */
  dumpHost?: string;
  lease: LeaseTimes;
  clock: Clock;
  random: Random;
  log: Logger;
  /** Where the changes that make this node master are counted. */
  durations?: Durations;
  /** A session that keeps this node's applier waiting for so long is killed. Absent or 0: none is. */
  killBlockersAfterMs?: number;
  /** The master syncs its binlog and its redo log at each commit. By default only the replicated log is synced. */
  syncMaster?: boolean;
  /** The node's mysqld asks the dump server for batches. Absent: no. */
  batchApply?: boolean;
  /** Absent: a node whose data has to be replaced says so and waits. */
  reprovision?: RecloneOptions;
  /** What the node has made of its settings. It goes into every report. */
  settings?: () => Readonly<{ report: SettingsReport; warnings: readonly string[] }>;
}>;

/** What the outside may do with this node's mysqld; goes into every report. */
export type Exposure = Readonly<{
  servingWrites: boolean;
  /** Epoch sync must be attached for, 0 = none. */
  attachEpoch: number;
  /** sync may be connected at all, with its spare connection too. */
  reachable: boolean;
}>;

/** What the parts of the agent share. Only agent.ts makes one. */
export type AgentContext = Readonly<{
  options: AgentOptions;
  server: MysqldServer;
  admin: MysqldAdmin;
  watch: MysqldWatch;
  views: ViewKeeper;
  timeline: Timeline;
  clock: Clock;
  log: Logger;
  role(): AgentRole;
  /** The node is being stopped: nothing may be started any more. */
  stopping(): boolean;
  become(role: AgentRole, reason: string): void;
  /** The reason shown in status. */
  say(reason: string): void;
  /** Takes effect with the report it starts; the promise is that report's end. */
  expose(exposure: Partial<Exposure>): Promise<void>;
}>;

/** All that works on mysqld aside (task-runner.ts) needs. */
export type TaskContext = Pick<
  AgentContext,
  'admin' | 'clock' | 'log' | 'options' | 'role' | 'server' | 'views' | 'watch'
>;

/** Its mysqld serves, or follows the log to do so. */
export const isServing = ({ role }: Pick<AgentContext, 'role'>): boolean => role() === 'master' || role() === 'replica';

/** The epoch this node is master of, open for writes; 0: none. */
export function openEpoch({ role, views, options, watch }: TaskContext): number {
  const { view } = views;
  if (role() !== 'master' || view === null || !view.open || view.master !== options.self.id) return 0;
  return watch.probe?.superReadOnly === false ? view.epoch : 0;
}

const KILL_MS_MAX = 2_000;

/** Ends sessions that must not be there; `why` and who they are is told. */
export async function endSessions(
  { admin, log }: Pick<AgentContext, 'admin' | 'log'>,
  sessions: Iterable<Readonly<{ id?: unknown }>>,
  why: string,
): Promise<void> {
  for (const { id, ...who } of sessions) {
    const connection = Number(id);
    log.event('session', why, { connection, ...who });
    await admin.aside([`KILL CONNECTION ${connection}`], KILL_MS_MAX);
  }
}

/** What runs it has in hand. */
export type Agent = Readonly<{
  /** The last report, for tests and logs. */
  report(): AgentReport;
  /** SIGTERM: mysqld is brought down in order, the epoch given back. */
  shutdown(): Promise<void>;
  /** The agent alone ends; mysqld runs on and is adopted by the next one. */
  abandon(): Promise<void>;
}>;
