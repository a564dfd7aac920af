import type { NodeId } from '../base/brands.ts';
import type { Clock, Logger, Random } from '../base/ports.ts';
import type { LeaseTimes } from '../base/topology.ts';
import type { PurgePolicy } from './log/purge-policy.ts';
import type { LogMeters } from './meters.ts';
import type { PeerTransport, Software } from './peers/peer-transport.ts';
import type { StoreName } from './state/store-name.ts';
import type { PeerAddress } from './state/values.ts';
import type { LogStore, OpenReport } from './store/store-port.ts';
import type { UpkeepPace } from './upkeep-pace.ts';

/** What a Replica stands on. */
export type ReplicatedLogOptions = Readonly<{
  self: NodeId;
  /** All configured nodes, self included. */
  nodes: readonly NodeId[];
  store: LogStore;
  report: OpenReport;
  transport: PeerTransport;
  clock: Clock;
  random: Random;
  log: Logger;
  lease: LeaseTimes;
  /** Where peers dial founders, for the log's first value. */
  addresses?: ReadonlyMap<NodeId, PeerAddress>;
  /** Where peers dial this node: it joins a cluster there is. */
  join?: PeerAddress;
  /** Configured alone: so long members of a cluster it belongs to may call before it founds one. Absent: it does so at once. */
  listenMs?: number;
  /** Told to peers. */
  runs?: Software;
  /** Default: DEFAULT_PURGE. */
  purge?: PurgePolicy;
  /** Of the store's disk. Default: without end. */
  freeBytes?: () => Promise<number>;
  /** Default: DEFAULT_PACE. */
  pace?: UpkeepPace;
  /** Voters that are lost for ever, by word of an operator (force-quorum.ts): their votes are not waited for. Default: none. */
  lost?: readonly StoreName[];
  /** Counts along. */
  meters?: LogMeters;
  /** The store failed: the process has to end (an acceptor that cannot remember must not answer). */
  onFatal: (error: unknown) => void;
}>;
