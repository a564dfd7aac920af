/** The replicated state, and the result of applying one log value to it. */
import type { Epoch, InstanceId, NodeId } from '../../../base/brands.ts';
import type { ClusterSettings } from '../../../base/cluster-settings.ts';
import type { ErrorCode } from '../../../base/errors.ts';
import type { History } from '../../../base/history/lineage.ts';
import type { XaStep } from '../../../mysql/binlog/xa.ts';
import type { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import type { DisabledEvents } from './disabled-events.ts';
import type { NamedHolds } from './named-holds.ts';
import type { OperationValue } from './operation.ts';
import type { PauseValue } from './pause.ts';
import type { UnresolvedXa } from './unresolved-xa.ts';
import type { CheckValue, LogValue, Member } from './values.ts';

/** What all nodes agree on after applying the log up to `appliedIndex`. Immutable. */
export type ReplicatedState = Readonly<{
  appliedIndex: InstanceId;
  /** The last election; 0 before the first. */
  epoch: Epoch;
  /** Winner of `epoch`; 0 before the first. */
  master: NodeId | 0;
  /** Appends and renewals of `epoch` are still accepted. */
  open: boolean;
  /** Renewals applied in `epoch`. */
  renewal: number;
  /** The process that proposed the election or the newest renewal; 0 = unknown, or a transfer. */
  leaseIncarnation: number;
  /** Accepted appends since the beginning of the log. */
  appendSeq: number;
  /** The instance of the last completed transaction. A candidate must have executed the log up to it. */
  lastTransactionIndex: InstanceId;
  /** GTIDs of the baseline and of all completed, accepted transactions. */
  gtidSet: GtidSet;
  /** The master's binlog file the log is in, with the instance that holds its format description. */
  file: Readonly<{ epoch: Epoch; name: string; instance: InstanceId }> | null;
  /** A transaction whose last chunk has not come yet. Dropped when the epoch changes. */
  chunk: Readonly<{
    gtid: string;
    firstInstance: InstanceId;
    crc: number;
    /** The list of disabled events after this transaction, if it changes that list. */
    disabledEvents?: DisabledEvents | undefined;
  }> | null;
  baseline: Readonly<{ node: NodeId; gtidSet: string }> | null;
  /** All members, whether they vote or not. */
  members: readonly Member[];
  /** Raised by each change of the members. */
  configVersion: number;
  /** The instance that set the present voters. 0 if they are the initial members. */
  membersSince: InstanceId;
  /** The last REMOVED_MAX stores that were removed, oldest first. They may not rejoin, and their nodes are told so. */
  removed: readonly Pick<Member, 'node' | 'storeId'>[];
  /** The highest log version of any value so far (log-version.ts). A build that knows less cannot read this log. */
  logVersion: number;
  /** The MySQL series the last upgrade was finalized with; '' before the first. */
  mysqlSeries: string;
  xa: UnresolvedXa;
  /** Events of the event scheduler that are disabled (disabled-events.ts). */
  disabledEvents: DisabledEvents;
  /** The GTIDs that an operator has skipped (skip.ts). */
  skipped: string;
  /** What `phxsql config set` has set for all nodes. */
  settings: ClusterSettings;
  /** The readers for which every node keeps the log. */
  holds: NamedHolds;
  /** What a standby cluster follows, or '' in an ordinary cluster (source-rule.ts). */
  source: string;
  /** What the background check has found, and how far it has come (check-rule.ts). */
  check: CheckValue;
  /** The number of transactions up to the last one since log version 5 that may have changed a definition or an account. */
  definedAt: number;
  pause: PauseValue;
  /** How many voters the operator wants, or 0 if nobody has said so (wanted-voters.ts). */
  wantedVoters: number;
  /** These two are empty before log version 4 (history-rule.ts). `digest` covers every value since `history.since`. */
  history: History;
  digest: number;
  /** The Unix time in seconds of the newest transaction (commit-time.ts). It is 0 before log version 4. */
  lastCommitAt: number;
  operation: OperationValue;
  sites: Sites;
}>;

/** What a cluster keeps about other sites (sites-rule.ts). The log does not know what the texts of the records mean. */
export type Sites = Readonly<{
  /** How often the cluster has stopped taking writes and become a standby. */
  demotions: number;
  /** The source that it gets with its next master, or ''. */
  nextSource: string;
  /** The GTIDs of the transactions with which its masters have looked after their accounts as a standby. */
  upkeep: string;
  /** The old server that follows the cluster, or ''. */
  wayBack: string;
  /** What a standby remembers of its source's history, or ''. */
  sourceHistory: string;
  /** The GTIDs of its former sources that it lacked when it was promoted. */
  skipped: string;
  /** The GTID of the newest transaction since log version 5 that may have changed a definition or an account. */
  lastDefinition?: string;
}>;

export type Refusal = Readonly<{ code: ErrorCode; reason: string }>;
export type Accepted = Readonly<{ change: Partial<ReplicatedState>; transactions?: Applied['transactions'] }>;
/** The apply rule's answer to a value: the change, or the reason for refusing it. */
export type Verdict = Accepted | Refusal;

export type Applied = Readonly<{
  instance: InstanceId;
  value: LogValue;
  accepted: boolean;
  /**
   * Set if the value was refused. After WRONG_EPOCH the proposer demotes itself; after NOT_SUCCESSOR it reads the state
   * again.
   */
  code: ErrorCode | null;
  reason: string;
  /**
   * The transactions that this value completed, in order. `xa` is absent if there was no XA step, or if the log is too
   * old to say.
   */
  transactions: readonly Readonly<{ gtid: string; crc: number; xa?: XaStep }>[];
}>;

export function refuse(code: ErrorCode, reason: string): Refusal {
  return { code, reason };
}
