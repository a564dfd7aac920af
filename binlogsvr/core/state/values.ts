import type { Epoch, InstanceId, NodeId } from '../../../base/brands.ts';
import type { SettingsChange } from '../../../base/cluster-settings.ts';
import type { NodePorts } from '../../../base/topology.ts';
import type { StreamItem } from '../../../mysql/binlog/transaction-stream.ts';
import type { ElectionRule, MemberKind } from '../../../proto/binlogsvr-types.ts';
import type { NamedHolds } from './named-holds.ts';
import type { OperationValue } from './operation.ts';
import type { PauseValue } from './pause.ts';

/**
 * The values of the replicated log. Every value is conditional, so a duplicate changes nothing (docs/SCHEDULES.md 8). A
 * new kind also needs an entry in log-version.ts, because older builds do not know it.
 */
export type LogValue =
  | Readonly<{ kind: 'noop' }>
  /** `logVersion` is the version that all initial members know (log-version.ts). Absent: 0. */
  | Readonly<{
      kind: 'baseline';
      node: NodeId;
      gtidSet: string;
      members: readonly Member[];
      logVersion?: number;
      /** Only a standby cluster has a source. */
      source?: string;
    }>
  | AppendValue
  | Readonly<{ kind: 'elect'; node: NodeId; basedOnEpoch: Epoch; executedUpTo: InstanceId; incarnation?: number }>
  /**
   * `incarnation` names the process that proposed it, and is absent in old logs. If another process proposes the same
   * renewal, that is a different lease.
   */
  | Readonly<{ kind: 'renew'; epoch: Epoch; renewal: number; incarnation?: number }>
  | Readonly<{ kind: 'fence'; epoch: Epoch; basedOnRenewal: number; by: NodeId; release: boolean }>
  | Readonly<{ kind: 'transfer'; epoch: Epoch; to: NodeId; executedUpTo: InstanceId }>
  | Readonly<{ kind: 'replaceStore'; node: NodeId; oldStoreId: string; newStoreId: string; configVersion: number }>
  /** Every member's MySQL has reached this series, so changes that cannot be undone are allowed from here on. */
  | Readonly<{ kind: 'finalizeUpgrade'; mysqlSeries: string }>
  /**
   * Every member's build understands the holes that batches leave in a GTID set, so replicas may be sent batches from
   * here on.
   */
  | Readonly<{ kind: 'allowBatches' }>
  /** Every member's build knows log version 5, so its apply rules hold from here on. */
  | Readonly<{ kind: 'beginVersion5' }>
  /** An operator gives up these transactions, after `epoch` was closed (skip.ts). */
  | Readonly<{ kind: 'skip'; epoch: Epoch; gtids: string }>
  /** A change of the cluster-wide settings (`phxsql config set`). */
  | (Readonly<{ kind: 'changeSettings' }> & SettingsChange)
  /** Replaces the named holds, if they are still at `version`. */
  | (Readonly<{ kind: 'setHolds' }> & NamedHolds)
  /**
   * Replaces the source of a standby cluster. With `to` = '' the cluster stops being a standby (source-rule.ts). `epoch`
   * is the one in which that was decided, if it matters.
   */
  | Readonly<{ kind: 'changeSource'; from: string; to: string; epoch?: number }>
  /** Replaces the state of the background check, if that is still at `version` (check-rule.ts). */
  | (Readonly<{ kind: 'setCheck' }> & CheckValue)
  /** Pauses or resumes automatic failover, if the pause is still at `version` (pause.ts). */
  | (Readonly<{ kind: 'setPause' }> & PauseValue)
  /** Records how many voters the operator wants (wanted-voters.ts). */
  | Readonly<{ kind: 'setWantedVoters'; voters: number; configVersion: number }>
  /** Adds a mark with a random number to the history, and begins the history of an upgraded log (history-rule.ts). */
  | Readonly<{ kind: 'markHistory'; nonce: number }>
  /** Gives, renews or ends the turn of a planned operation, if that is still at `version` (operation.ts). */
  | (Readonly<{ kind: 'setOperation' }> & OperationValue)
  /**
   * The command with the turn `operation` asks for a source from the next epoch on, or withdraws that (sites-rule.ts). It
   * has checked the other site in `epoch`, and has compared the two after the transaction `lastDefinition`.
   */
  | Readonly<{
      kind: 'demote';
      operation: string;
      demotions: number;
      to: string;
      epoch?: number;
      lastDefinition?: string;
    }>
  /** Replaces a record about another site, if that is still `from`. */
  | Readonly<{ kind: 'setSiteRecord'; name: string; from: string; to: string }>
  | MembershipValue;

/** `json` is a CheckState (base/check/check-state.ts), or '' before the check has reported anything. */
export type CheckValue = Readonly<{ version: number; json: string }>;

/**
 * A change of who belongs to the cluster. Each names the configuration it changes, so that of two made at the same time
 * one is refused (docs/SCHEDULES.md 5).
 */
export type MembershipValue =
  /** The node votes from here on: a learner that has caught up, or a node not known yet. */
  | Readonly<{ kind: 'addMember'; member: Member; configVersion: number }>
  /** The node follows the log without a vote. */
  | Readonly<{ kind: 'addLearner'; member: Member; configVersion: number }>
  | Readonly<{ kind: 'removeMember'; node: NodeId; configVersion: number }>
  /** `member` replaces `node` in one step. It is another node, or the same one with another store or address. */
  | Readonly<{ kind: 'replaceMember'; node: NodeId; member: Member; configVersion: number }>
  | Readonly<{ kind: 'setElection'; node: NodeId; election: ElectionRule; configVersion: number }>
  /** A node in maintenance keeps its vote, but is not elected and gets no readers. */
  | Readonly<{ kind: 'setMaintenance'; node: NodeId; on: boolean; configVersion: number }>;

export type { ElectionRule, MemberKind };
/** The other nodes' proxies and status need `ports`. Older logs lack them, and the configured ones apply. */
export type PeerAddress = Readonly<{ host: string; rpc: number; ports?: NodePorts }>;

/**
 * A node together with its store, which must never forget a promise (docs/SCHEDULES.md 6). Default values are absent,
 * so a member has only one form, the same as in older logs. See kindOf() and electionOf() in membership.ts.
 */
export type Member = Readonly<{
  node: NodeId;
  storeId: string;
  /** Absent: a voter. */
  kind?: Exclude<MemberKind, 'voter'>;
  /** Absent: neutral. */
  election?: Exclude<ElectionRule, 'neutral'>;
  /** Absent: it is not in maintenance. */
  maintenance?: true;
  /** Where peers connect to it. Absent for initial members, whose addresses are in every node's configuration. */
  address?: PeerAddress;
}>;

/**
 * A piece of the binlog of the master of `epoch`. `follows` is the number of accepted appends before this one. The log
 * is one sequence, so that number identifies the GTID set that this append continues, and the set need not be sent.
 */
export type AppendValue = Readonly<{ kind: 'append'; epoch: Epoch; follows: number; items: readonly AppendItem[] }>;

export type AppendItem =
  /**
   * The master began or resumed this binlog file. `formatDescription` is its event, checksum included. With `tellsXa`,
   * which older logs lack, every following transaction records its XA step.
   */
  | Readonly<{ kind: 'file'; name: string; formatDescription: Uint8Array; tellsXa?: true }>
  /**
   * A transaction (first and last) or one chunk of it: `events` are the bytes of its binlog events as the master wrote
   * them, end to end; a chunk may end inside an event. `crc` is the CRC-32 of the whole transaction, 0 unless `last`.
   * `xa` is the transaction's XA step. Only the last chunk has it, and old logs lack it. The same holds for
   * `isOwnXa` and `defines`.
   */
  | Extract<StreamItem, { kind: 'part' }>;
