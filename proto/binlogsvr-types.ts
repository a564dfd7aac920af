/** The messages of binlogsvr.proto, which describes their fields, and the interfaces of binlogsvr's client. */

import type { ClusterSettings, SettingsChange, SettingsReport } from '../base/cluster-settings.ts';
import type { NodePorts } from '../base/topology.ts';
import type * as Wire from './binlogsvr.generated.ts';

type ReadonlyList<T> = T extends (infer Item)[] ? readonly Item[] : T;
type Frozen<T> = { readonly [K in keyof T]: ReadonlyList<T[K]> };

/**
 * A generated message as our code uses it. A sender may leave out the `Optional` fields. `Narrowed` gives fields a more
 * exact type than protobuf can express, such as a union of strings.
 */
type Message<Generated, Optional extends keyof Generated = never, Narrowed = unknown> = Frozen<
  Omit<Generated, Optional | keyof Narrowed> & Partial<Pick<Generated, Optional>> & Narrowed
>;

export type Outcome = Message<Wire.Outcome>;

/** What the agent has to know of this node's seat in the cluster. */
export type MembershipView = Message<
  Wire.Membership,
  'handOverId' | 'takesOver' | 'maintenance',
  {
    kind: 'voter' | 'learner' | 'witness' | 'none' | 'removed';
    election: ElectionRule;
  }
>;

/** 'prefer': the others leave it some time to stand first. 'never': it is not elected. */
export type ElectionRule = 'prefer' | 'neutral' | 'never';
/** voter: MySQL and a vote. learner: MySQL, no vote. witness: a vote, no MySQL. */
export type MemberKind = 'voter' | 'learner' | 'witness';

/** One change of members, asked of the master's node (MemberOutcome.ask names it). */
export type MemberChange =
  | Readonly<{ change: 'add'; node: number; kind: 'voter' | 'witness'; election: ElectionRule }>
  | Readonly<{ change: 'remove'; node: number }>
  /** `by` takes the seat of `node`. */
  | Readonly<{ change: 'replace'; node: number; by: number }>
  | Readonly<{ change: 'setElection'; node: number; election: ElectionRule }>
  | Readonly<{ change: 'setMaintenance'; node: number; on: boolean }>;

export type MemberStatus = Readonly<{
  node: number;
  storeId: string;
  kind: MemberKind;
  election: ElectionRule;
  /** It stays in the quorum, is not elected and takes no readers. Absent: said by a binlogsvr that does not tell. */
  maintenance?: boolean;
  /** '' = as configured. */
  host: string;
  rpc: number;
}> &
  /** 0 = as configured. */
  NodePorts;

/** What became of a change of members. */
export type MemberOutcome = Outcome &
  Readonly<{
    /** The configuration now, and how many vote in it. */
    configVersion: number;
    voters: number;
    /** The node to ask instead, if this one may not decide; else 0. */
    ask: number;
  }>;

/** What became of a planned switchover. */
export type SwitchoverOutcome = Message<Wire.SwitchoverOutcome>;

export type SyncStatus = Message<
  Wire.SyncStatus,
  'ackedMs' | 'delayMs',
  {
    state: 'detached' | 'connecting' | 'attached';
  }
>;

export type AgentRole = 'stopped' | 'recovering' | 'replica' | 'promoting' | 'master' | 'demoting' | 'failed';

/** One node's account of a change of master. */
export type TurnAccount = Message<
  Wire.Turn,
  'after',
  {
    kind: 'failover' | 'switchover';
    side: 'former' | 'next';
    marks: readonly Readonly<{ name: string; ms: number }>[];
  }
>;

export type AgentReport = Message<
  Wire.AgentReport,
  | 'takesOver'
  | 'takeOverObjection'
  | 'undoneId'
  | 'undoneReason'
  | 'mysqlVersion'
  | 'cloneBase'
  | 'warnings'
  | 'readersWait'
  | 'skipped'
  | 'dataBytes',
  {
    role: AgentRole;
    turns?: readonly TurnAccount[];
    applying?: Applying | null;
    settings?: SettingsReport | null;
    ddl?: RunningDdl | null;
    applierError?: ApplierError | null;
    repairDeletes?: Readonly<{ children: readonly Readonly<{ table: string; ancestors: readonly string[] }>[] }> | null;
  }
>;

export type RunningDdl = Message<Wire.RunningDdl>;

/** `gtid`, `table` and `event` (such as Delete_rows) are '' where MySQL does not name them. */
export type ApplierError = Message<Wire.ApplierError, 'permanent'>;

/** The XA transactions that are prepared in the log and not resolved. */
export type XaView = Message<
  Wire.Xa,
  never,
  {
    prepared: readonly Readonly<{ xid: string; gtid: string }>[];
  }
>;

/** Prepared under `gtid` for so long. */
export type PreparedXaStatus = Message<Wire.PreparedXaStatus>;

/** How far a slave is in a large transaction. */
export type Applying = Message<Wire.Applying>;

export type View = Message<
  Wire.View,
  'configVersion' | 'purged' | 'disabledEvents' | 'skipped' | 'logVersion',
  {
    membership?: MembershipView | null;
    members?: readonly MemberStatus[];
    agent: AgentReport | null;
    sync: SyncStatus | null;
    xa?: XaView | null;
  }
>;

export type LeaseReply = Message<Wire.LeaseReply>;

export type PeerStatus = Message<Wire.Peer>;

/** What of the log this node keeps, and for whom. */
export type PurgeStatus = Message<
  Wire.Purge,
  never,
  {
    needs: readonly Readonly<{ node: number; executed: number }>[];
  }
>;

/** Flow control, as the master's node has it. */
export type FlowStatus = Message<Wire.Flow>;

export type NodeStatus = Message<
  Wire.NodeStatus,
  'configVersion' | 'badValues' | 'wallMs' | 'configChecksum' | 'preparedXaMore',
  {
    view: View;
    members?: readonly MemberStatus[];
    turns?: readonly TurnAccount[];
    peers: readonly PeerStatus[];
    purge: PurgeStatus | null;
    flow?: FlowStatus | null;
    settings?: ClusterSettings | null;
    certificates?: readonly CertificateStatus[];
    preparedXa?: readonly PreparedXaStatus[];
  }
>;

/** `use`: towards nodes, or towards MySQL's clients. Serials in hex; `trusts`: of the authorities. `problem`: why its file is not used. */
export type CertificateStatus = Message<
  Wire.Certificate,
  never,
  {
    use: 'node' | 'mysql';
    renewal?: '' | 'authority' | 'user';
  }
>;

/** `replicated`: it came from the log, so its number says what it is; its bytes are those this server wrote of it. */
export type TailTransaction = Message<Wire.TailTransaction, 'replicated'>;
/** How many leading transactions the store holds, which had applied so much when it was asked; why not the next one. */
export type TailReply = Message<Wire.CompareReply>;

/** Where a node is held, and by what name the hold is ended. */
export type HoldReply = Message<Wire.HoldReply>;

/** `appends`: sync of the master's node ships nothing new. `dump`: nothing beyond the place in `at` is served to MySQL. */
export type HoldRequest = Readonly<
  { ms: number } & ({ what: 'appends' } | ({ what: 'dump' } & Pick<HoldReply, 'epoch' | 'index' | 'appendSeq'>))
>;

/** What a node does for people, whatever its part in the cluster. */
export interface NodeToolClient {
  /** Holds it for `ms` at the most. @throws PhxError BUSY, WRONG_EPOCH, TIMEOUT, UNAVAILABLE */
  hold(request: HoldRequest, timeoutMs: number): Promise<HoldReply>;
  /** Whether it was held until now. */
  endHold(id: number, timeoutMs: number): Promise<boolean>;
  /** What phxsql verify found, for the node's journal. */
  noteVerify(text: string, facts: Readonly<Record<string, unknown>>, timeoutMs: number): Promise<void>;
  /** Those stores are lost for ever and do not count on this node from now on. Why not, '' if it was done. */
  forceQuorum(
    lost: readonly Readonly<{ node: number; storeId: string }>[],
    configVersion: number,
    timeoutMs: number,
  ): Promise<string>;
  /** Lines of the node's journal since a time (wall ms), oldest first, at most the newest `max`. @throws PhxError TIMEOUT, UNAVAILABLE */
  events(since: number, max: number, timeoutMs: number): Promise<readonly string[]>;
  /** How much the processes of the node log (`process` '': all of them), until they are started again. @throws PhxError CONFIG_INVALID */
  logLevel(level: string, process: string, timeoutMs: number): Promise<void>;
  /** Returns a page of the node's log files as JSON (node/log-reader.ts). */
  logs(request: LogsRequest, timeoutMs: number): Promise<string>;
}

/** Administration of who belongs to the cluster and who leads it. */
export interface MembershipClient {
  /** Gives up transactions that no replica can apply, after the master of `epoch` was lost. */
  skipTransactions(gtids: string, epoch: number, timeoutMs: number): Promise<Outcome>;
  /** To node `to`, 0: whoever is freshest. Not accepted: the master goes on. @throws PhxError TIMEOUT, UNAVAILABLE: unknown */
  switchover(to: number, timeoutMs: number): Promise<SwitchoverOutcome>;
  /** Accepted: `reason` names what was finalized. @throws PhxError TIMEOUT, UNAVAILABLE: unknown, ask again */
  finalizeUpgrade(timeoutMs: number): Promise<MemberOutcome>;
  /** @throws PhxError TIMEOUT, UNAVAILABLE: the outcome is unknown, and the status tells */
  changeSettings(change: SettingsChange, timeoutMs: number): Promise<MemberOutcome>;
  /** An answer that is not accepted changed nothing. @throws PhxError TIMEOUT, UNAVAILABLE: unknown, look at the status */
  changeMember(change: MemberChange, timeoutMs: number): Promise<MemberOutcome>;
}

/** Typed client of one node's binlogsvr. Every call rejects with PhxError (UNAVAILABLE, TIMEOUT, ...) after `timeoutMs`. */
export interface BinlogsvrClient extends AsyncDisposable {
  readonly address: string;
  baseline(gtidSet: string, timeoutMs: number): Promise<Outcome>;
  /** Stand for election; refused NOT_EXECUTED if `gtidExecuted` is not exactly the store's set. */
  stand(gtidExecuted: string, basedOnEpoch: number, timeoutMs: number): Promise<Outcome>;
  renew(epoch: number, timeoutMs: number): Promise<Outcome>;
  /** `release`: said by the holder itself, lease over at once; else refused LEASE_RUNS before the takeover time. */
  fence(epoch: number, release: boolean, timeoutMs: number): Promise<Outcome>;
  /**
   * The holder, with its mysqld closed, makes `to` master once that has executed everything. A refusal left everything as it was;
   * an error means that the lease is given up and the log decides.
   */
  transfer(epoch: number, to: number, timeoutMs: number): Promise<Outcome>;
  barrier(timeoutMs: number): Promise<View>;
  /** Returns the `gtidSet` of `barrier` at a fraction of its cost. A node of release 0.1.0 answers UNAVAILABLE. */
  logPosition?(timeoutMs: number): Promise<string>;
  /** How many leading transactions the store holds with that checksum; the rest are not in it. */
  compareTail(transactions: Iterable<TailTransaction>, timeoutMs: number): Promise<TailReply>;
  /** Returns the transactions that a mysqld with this gtid_executed holds but does not list (binlogsvr/api/prefix-holes.ts). @throws PhxError PURGED, DIVERGED (rotation-check.ts) */
  prefixHoles(gtidExecuted: string, timeoutMs: number): Promise<string>;
  report(report: AgentReport, timeoutMs: number): Promise<View>;
  /** Views until `signal` fires; ends with an error when the stream breaks (the caller subscribes again). */
  subscribe(signal: AbortSignal): AsyncIterable<View>;
  lease(timeoutMs: number): Promise<LeaseReply>;
  status(timeoutMs: number): Promise<NodeStatus>;
}

export type LogsRequest = Message<Wire.LogsRequest>;
