/**
 * What chaos is made in: a cluster of ours, on one machine, in containers or of a user; or a peer. Workloads ask where its ports are,
 * the schedule what can be done to it.
 */
export type PortKind = 'rw' | 'ro' | 'third' | 'node';

/** The values of `[split] consistency` that promise something across connections. */
export type Consistency = 'node' | 'global';

/** `node`: the mysqld itself, for a look at the end. */
export type Endpoint = Readonly<{ node: number; kind: PortKind; host: string; port: number }>;

export type ClusterView = Readonly<{
  master: number | null;
  epoch: number;
  /** `well`: up in its role and close behind. */
  nodes: readonly Readonly<{ id: number; well: boolean; state: string; executed: string | null }>[];
}>;

export type ProcessKind = 'mysqld' | 'binlogsvr' | 'agent' | 'proxy' | 'monitor' | 'supervisor' | 'node';
export type Signal = 'SIGKILL' | 'SIGTERM' | 'SIGSTOP' | 'SIGCONT';
/** Nothing goes from one to the other. */
export type Cut = readonly [from: number, to: number];
export type Disk = 'data' | 'store';

/** What a means throws when whom it is for is not there now, or cannot have it: that is the target's word, and no fault of the run. */
export class NotNow extends Error {
  override readonly name = 'NotNow';
}

/** What can be done to a target; what it has not, no schedule for it asks for. */
export type Means = Readonly<{
  /** Never there, whatever the others can do. */
  lacks?: readonly (ProcessKind | Disk)[];
  /** To all processes of that kind (`node`: everything of it); false: none runs there now. */
  signal?: (node: number, kind: ProcessKind, signal: Signal) => Promise<boolean>;
  /** Everything of a node at once, as a hypervisor does. */
  freeze?: (node: number) => Promise<void>;
  thaw?: (node: number) => Promise<void>;
  /** From now on exactly these are cut. */
  cut?: (cuts: readonly Cut[]) => Promise<void>;
  /** What nodes say to `node`, and what it says, takes so much longer; 0: as ever. */
  slow?: (node: number, delayMs: number) => Promise<void>;
  /** Of its wall clock; its monotonic clock goes on as ever. 0: right. */
  clock?: (node: number, offsetMs: number) => Promise<void>;
  fill?: (node: number, disk: Disk) => Promise<void>;
  free?: (node: number, disk: Disk) => Promise<void>;
  /** Everything dies at once, and is started again. */
  restartAll?: () => Promise<void>;
  /** Resolves with what came of it, in words. */
  switchover?: () => Promise<string>;
  /** One node more; its number. */
  addMember?: () => Promise<number>;
  removeMember?: (node: number) => Promise<void>;
}>;

export interface ChaosTarget {
  readonly name: string;
  readonly credentials: Readonly<{ user: string; password: string }>;
  /** Where clients may go now; asked again whenever one connects. */
  endpoints(kind: PortKind): readonly Endpoint[];
  view(): Promise<ClusterView>;
  readonly means: Means;
  /** Whatever is still broken is whole again: processes go on, links are up. Idempotent. */
  heal(): Promise<void>;
  /** What a person had to do for it since this was last asked, in words: a peer may need one. */
  helped?(): readonly string[];
  /** Writes what the nodes logged into a directory, where that can be had. */
  keepLogs?(dir: string): Promise<void>;
}
