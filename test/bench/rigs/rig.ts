import type { ChaosTarget, PortKind } from '../../../chaos/target/target.ts';
import type { Trio } from '../hosts/host.ts';

/** sysbench's tables: how many there are, and the rows of each. */
export type Tables = Readonly<{ count: number; rows: number }>;

/** How faults are done to a set-up. Each of its nodes gets a client at `port`. */
export type FailingRig = Readonly<{ start: () => Promise<ChaosTarget & AsyncDisposable>; port: PortKind }>;

/** Where clients of a configuration connect. The account may do everything in database sbtest. */
export type Endpoint = Readonly<{ host: string; port: number; user: string; password: string }>;

/** A process whose CPU time and memory are counted; several may have the same role and are added up. */
export type RigProcess = Readonly<{ role: string; pid: number }>;

/** A set-up to compare: how it is started, and what it may lose. */
export type Rig = Readonly<{
  name: string;
  title: string;
  /** What an acknowledged commit rests on, and what is lost at worst if every node loses its power at once. */
  mayLose: string;
  /** Starts it in a fresh directory, with an empty database sbtest. */
  up: (options: UpOptions) => Promise<RunningRig>;
}>;

export type UpOptions = Readonly<{
  /** Each server runs on one of them. */
  hosts: Trio;
  /** Variables for every process that has files to sync. */
  env: NodeJS.ProcessEnv;
  /** TOML tables for the nodes of PhxSQL. The peers ignore them. */
  settings: string;
}>;

export type RunningRig = Readonly<{
  endpoint: Endpoint;
  /** The statement-aware port. */
  split?: Endpoint;
  /** Present if the master can change. Waits until all nodes are well, and returns the two ports of its node. */
  masterPorts?: () => Promise<Pick<RunningRig, 'endpoint' | 'split'>>;
  processes: () => Promise<readonly RigProcess[]>;
  /** Waits until every replica has executed what the master has, and returns the milliseconds that took. */
  catchUp: () => Promise<number>;
  /**
   * Stops one replica while `write` runs and until the other has caught up. Returns the milliseconds from its start
   * until it has fetched and executed everything.
   */
  withReplicaStopped?: (write: () => Promise<void>) => Promise<number>;
  /** Present if the set-up finds a new master by itself. */
  failing?: FailingRig;
  down: () => Promise<void>;
}>;

export const DATABASE = 'sbtest';
export const ACCOUNT = { user: 'sb', password: 'sysbench password' } as const;
export const ACCOUNT_STATEMENTS = [
  `CREATE DATABASE ${DATABASE}`,
  `CREATE USER ${ACCOUNT.user}@'%' IDENTIFIED BY '${ACCOUNT.password}'`,
  `GRANT ALL ON ${DATABASE}.* TO ${ACCOUNT.user}@'%'`,
] as const;
export const CATCH_UP_MS_MAX = 180_000;
