import type { ConnectionOptions } from 'mysql2/promise';
import type { Electorate, SelfReport } from '../history/event.ts';

/**
 * The kinds of ports of a chaos target. 'third' is the statement-aware port, and 'node' is a node's own mysqld, which
 * is read at the end.
 */
export type PortKind = 'rw' | 'ro' | 'third' | 'node';

/** The value of `[split] consistency`. With 'session', a read on a replica may miss the writes of other connections. */
export type Consistency = 'global' | 'session';

export type Endpoint = Readonly<{ node: number; kind: PortKind; host: string; port: number }>;

export type ClusterView = Readonly<{
  master: number | null;
  epoch: number;
  /** `well` means that the node is up in its role and has little lag. */
  nodes: readonly Readonly<{ id: number; well: boolean; state: string; executed: string | null }>[];
  /** Other products have neither a verdict, nor a check of their own whose passes end. */
  said?: SelfReport;
  passEndedAt?: string | null;
}>;

export type ProcessKind = 'mysqld' | 'binlogsvr' | 'agent' | 'proxy' | 'monitor' | 'supervisor' | 'node';
export type Signal = 'SIGKILL' | 'SIGTERM' | 'SIGSTOP' | 'SIGCONT';
/** No packet gets from the first node to the second. */
export type Cut = readonly [from: number, to: number];
export type Disk = 'data' | 'store';

/** Thrown when a fault cannot be done to its victim right now. That does not fail the run. */
export class NotNow extends Error {
  override readonly name = 'NotNow';
}

/** The faults that a target supports. A schedule asks only for these. */
export type Means = Readonly<{
  /** The processes and disks that this target does not have. */
  lacks?: readonly (ProcessKind | Disk)[];
  /** Signals all processes of a kind, or with `node` all of the node's. Returns false if none is running. */
  signal?: (node: number, kind: ProcessKind, signal: Signal) => Promise<boolean>;
  /** Freezes a whole node at once, as a hypervisor does. */
  freeze?: (node: number) => Promise<void>;
  thaw?: (node: number) => Promise<void>;
  /** Gives the nodes a fiftieth of their processor time, until the returned function is called. */
  starve?: (nodes: readonly number[]) => Promise<() => Promise<void>>;
  /** Gives the node a CPU limit, until the returned function is called. */
  limitCpu?: (node: number, cores: number) => Promise<() => Promise<void>>;
  /** Leaves the node hardly any further memory, until the returned function is called. */
  lowMemory?: (node: number) => Promise<() => Promise<void>>;
  /** Allows the node only a few disk writes a second, until the returned function is called. */
  throttleDisk?: (node: number) => Promise<() => Promise<void>>;
  /** Cuts exactly these links, and restores all others. */
  cut?: (cuts: readonly Cut[]) => Promise<void>;
  /** Delays all traffic between `node` and the other nodes. 0 removes the delay. */
  slow?: (node: number, delayMs: number) => Promise<void>;
  /** Shifts the node's wall clock, but not its monotonic clock. 0 sets it right again. */
  clock?: (node: number, offsetMs: number) => Promise<void>;
  fill?: (node: number, disk: Disk) => Promise<void>;
  free?: (node: number, disk: Disk) => Promise<void>;
  /** Kills all processes at once and starts them again. */
  restartAll?: () => Promise<void>;
  /** Resolves with a description of the outcome. */
  switchover?: () => Promise<string>;
  /** Adds a node and returns its number. */
  addMember?: () => Promise<number>;
  removeMember?: (node: number) => Promise<void>;
}>;

export interface ChaosTarget {
  readonly name: string;
  readonly credentials: Readonly<{
    user: string;
    password: string;
    /** Returns the options with which a client checks the certificate of a port. Without them, it uses no TLS. */
    tlsAt?: (host: string, port: number) => Pick<ConnectionOptions, 'ssl' | 'stream'>;
  }>;
  /** Returns the current addresses of a kind of port. It is called whenever a client connects. */
  endpoints(kind: PortKind): readonly Endpoint[];
  view(): Promise<ClusterView>;
  /** Unlike `view`, this does not wait long for a node that is late. Other products do not have it. */
  electorate?(): Promise<Electorate>;
  readonly means: Means;
  /** Undoes every fault that is still active. It may be called more than once. */
  heal(): Promise<void>;
  /** Stops the clients that the target runs itself, so that the nodes can become equal. */
  stopOwnLoad?(): Promise<void>;
  /** Copies the nodes' logs into a directory, if they are available. */
  keepLogs?(dir: string): Promise<void>;
}
