// `npm run proto` generates this file from binlogsvr.proto. Do not edit it.

export interface AgentReport {
  /**
   * stopped|recovering|replica|promoting|master|demoting|failed
   */
  'role': (string);
  /**
   * What the node is doing or waiting for, in words.
   */
  'reason': (string);
  'gtidExecuted': (string);
  /**
   * A healthy slave: the RO port may use it.
   */
  'servingReads': (boolean);
  /**
   * Promoted in `epoch` and open: RW ports may use it.
   */
  'servingWrites': (boolean);
  'epoch': (number);
  /**
   * sync must be attached to mysqld for this epoch; 0 = detached.
   */
  'attachEpoch': (number);
  'mysqlSocket': (string);
  'mysqldPid': (number);
  'ioRunning': (boolean);
  'sqlRunning': (boolean);
  /**
   * What was found changed about the pinned settings, in words; '' if nothing.
   */
  'pinned': (string);
  /**
   * Wall ms of the agent's start.
   */
  'incarnation': (number);
  /**
   * The mysqld that runs can take over from the master of this epoch, who asks for it. Absent: 0, none.
   */
  'takesOver': (number);
  /**
   * The hand-over (MembershipView.handOverId) that was undone last, and why.
   */
  'undoneId': (number);
  'undoneReason': (string);
  /**
   * Why not, although that is asked for; else ''.
   */
  'takeOverObjection': (string);
  /**
   * The last changes of master, oldest first. Not in views, but in status.
   */
  'turns': (Turn)[];
  /**
   * Of the server this node runs. Absent: said by an agent that does not tell.
   */
  'mysqlVersion': (string);
  /**
   * While this node's data is copied from another node: the log behind these GTIDs is kept for it. '' or absent: nothing is.
   */
  'cloneBase': (string);
  /**
   * What the agent found on this node that endangers the cluster though it serves, in words. Absent: nothing.
   */
  'warnings': (string)[];
  /**
   * Of a slave that is behind. null or absent: it is not, or executes nothing large.
   */
  'applying': (Applying | null);
  /**
   * Sessions on this replica have lately waited for GTIDs. Absent: no.
   */
  'readersWait': (boolean);
  /**
   * The DDL that this mysqld has been running for a while, as a replica's applier or for a client of the master.
   */
  'ddl': (RunningDdl | null);
  /**
   * The error that the applier has stopped at. It stays during retries, until the applier is past it.
   */
  'applierError': (ApplierError | null);
  /**
   * Asks the dump server to repair cascaded deletes in these tables (binlogsvr/dump/delete-repair.ts).
   */
  'repairDeletes': (RepairDeletes | null);
  /**
   * The skipped transactions whose changes this node's data does not contain.
   */
  'skipped': (string);
  /**
   * The size of the data that a clone would copy. Only a master measures it; 0 or absent: not known.
   */
  'dataBytes': (number);
  'settings': (SettingsReport | null);
}

export interface Answer {
  'number': (number);
  /**
   * an ErrorCode: it was refused, or its outcome is unknown; '' if it was answered
   */
  'code': (string);
  'reason': (string);
  'report'?: (View | null);
  'renew'?: (Outcome | null);
  'lease'?: (LeaseReply | null);
  'position'?: (PositionReply | null);
  'what'?: "report"|"renew"|"lease"|"position";
}

export interface ApplierError {
  'gtid': (string);
  'table': (string);
  'event': (string);
  'errno': (number);
  /**
   * MySQL's text without values and statements.
   */
  'message': (string);
  /**
   * The agent has given up retrying.
   */
  'permanent': (boolean);
}

export interface Applying {
  'gtid': (string);
  /**
   * Changed so far.
   */
  'rows': (number);
  /**
   * Since it was begun.
   */
  'ms': (number);
}

export interface BarrierRequest {
  'timeoutMs': (number);
}

export interface BaselineRequest {
  'gtidSet': (string);
}

export interface CascadeChild {
  'table': (string);
  'ancestors': (string)[];
}

export interface Certificate {
  /**
   * node: towards nodes; mysql: towards MySQL's clients
   */
  'use': (string);
  'serial': (string);
  'endsInMs': (number);
  /**
   * serials of the authorities' certificates
   */
  'trusts': (string)[];
  /**
   * why what lies there now is not used
   */
  'problem': (string);
  /**
   * Whom to ask for the next one. authority: that ends as well; user: it is of the user's own; '' or absent: the cluster's authority.
   */
  'renewal': (string);
}

export interface ClusterSetting {
  'name': (string);
  'value': (string);
}

export interface ClusterSettings {
  'version': (number);
  'values': (ClusterSetting)[];
}

export interface CompareReply {
  'matching': (number);
  /**
   * the rest, from index `matching`, is not in the store
   */
  'reason': (string);
  /**
   * of the store, or more, when it was compared
   */
  'appliedIndex': (number);
}

export interface EndHoldReply {
  'held': (boolean);
}

export interface EndHoldRequest {
  'id': (number);
}

export interface EventsReply {
  'lines': (string)[];
}

export interface EventsRequest {
  /**
   * ms since the epoch, of this node's wall clock
   */
  'since': (number);
  /**
   * the newest ones
   */
  'max': (number);
}

export interface FenceRequest {
  'epoch': (number);
  'release': (boolean);
}

export interface FinalizeRequest {
}

export interface Flow {
  /**
   * Between two acks.
   */
  'delayMs': (number);
  /**
   * The least-lagged node that may be elected; 0: there is none.
   */
  'candidate': (number);
  /**
   * How long it has been behind; -1: no candidate.
   */
  'candidateLagMs': (number);
  /**
   * Until that node takes writes if this one dies as a whole now; -1: no candidate, or not known yet.
   */
  'predictedFailoverMs': (number);
}

export interface ForceQuorumReply {
  'refusal': (string);
}

export interface ForceQuorumRequest {
  'lost': (StoreName)[];
  'configVersion': (number);
}

export interface ForgottenXaReply {
  'gtidSet': (string);
}

export interface ForgottenXaRequest {
  'gtidExecuted': (string);
}

export interface HoldReply {
  'id': (number);
  'epoch': (number);
  /**
   * Applied there.
   */
  'index': (number);
  'appendSeq': (number);
  /**
   * Of the log up to there.
   */
  'gtidSet': (string);
}

export interface HoldRequest {
  /**
   * appends: of the master's node, nothing new is shipped. dump: nothing beyond `index` is served
   */
  'what': (string);
  /**
   * dump, this and the next two: as the hold of the appends answered
   */
  'epoch': (number);
  'index': (number);
  'appendSeq': (number);
  /**
   * it ends by itself then
   */
  'ms': (number);
}

export interface LeaseReply {
  'node': (number);
  'epoch': (number);
  'remainingMs': (number);
}

export interface LeaseRequest {
}

export interface LogLevelReply {
}

export interface LogLevelRequest {
  /**
   * debug|info|warn|error
   */
  'level': (string);
  /**
   * '' = all
   */
  'process': (string);
}

export interface LogsReply {
  'pageJson': (string);
}

export interface LogsRequest {
  /**
   * how many of the newest lines
   */
  'lines': (number);
  /**
   * '' = all
   */
  'process': (string);
  /**
   * of the last reply, to get what was written since; '' at first
   */
  'cursor': (string);
}

export interface Mark {
  'name': (string);
  'ms': (number);
}

export interface MemberOutcome {
  'accepted': (boolean);
  'code': (string);
  'reason': (string);
  'instance': (number);
  'epoch': (number);
  'appendSeq': (number);
  'configVersion': (number);
  'voters': (number);
  /**
   * the node to ask instead; 0 = none
   */
  'ask': (number);
}

export interface MemberRequest {
  /**
   * add|remove|replace|setElection|setMaintenance
   */
  'change': (string);
  'node': (number);
  /**
   * replace: takes the seat of `node`
   */
  'by': (number);
  /**
   * add: voter|witness
   */
  'kind': (string);
  /**
   * add, setElection: prefer|neutral|never
   */
  'election': (string);
  /**
   * setMaintenance
   */
  'on': (boolean);
}

export interface MemberStatus {
  'node': (number);
  'storeId': (string);
  'kind': (string);
  'election': (string);
  'host': (string);
  'rpc': (number);
  /**
   * Of what stands beside it; 0 = as configured.
   */
  'rw': (number);
  'ro': (number);
  'dump': (number);
  'mysql': (number);
  'http': (number);
  'maintenance': (boolean);
}

export interface Membership {
  /**
   * 'none': not a member (yet). 'removed': its store may not come back.
   */
  'kind': (string);
  /**
   * prefer|neutral|never
   */
  'election': (string);
  /**
   * Why this node may not stand for election now, '' if it may.
   */
  'standRefusal': (string);
  /**
   * How long it leaves standing to a preferred node that is connected.
   */
  'standInMs': (number);
  /**
   * This node is master and has to hand over to that node; 0: no.
   */
  'handOverTo': (number);
  /**
   * Names that order, so that one which was undone is not carried out again. Absent: 0.
   */
  'handOverId': (number);
  /**
   * The master of this epoch asks whether this node can take over from it. Absent: 0, nobody asks.
   */
  'takesOver': (number);
  /**
   * Absent: it is not.
   */
  'maintenance': (boolean);
}

export interface Need {
  'node': (number);
  'executed': (number);
}

export interface NodeStatus {
  'view': (View | null);
  'executedIndex': (number);
  'lagMs': (number);
  'peers': (Peer)[];
  'pid': (number);
  /**
   * A NodePids (base/ipc.ts) as JSON, or ''.
   */
  'pidsJson': (string);
  'version': (string);
  'uptimeMs': (number);
  'purge': (Purge | null);
  /**
   * By the log; absent before there were changes of members.
   */
  'members': (MemberStatus)[];
  'configVersion': (number);
  /**
   * Of its agent.
   */
  'turns': (Turn)[];
  /**
   * Values of the log that have gone bad on this node's disk, and what each waits for, in words; '' if none; absent: not known.
   */
  'badValues': (string);
  /**
   * Of the master's node; null or absent: this is none.
   */
  'flow': (Flow | null);
  /**
   * None without TLS.
   */
  'certificates': (Certificate)[];
  /**
   * XA transactions that have been prepared for long, oldest first, and how many others are prepared, at least. Absent: none.
   */
  'preparedXa': (PreparedXaStatus)[];
  'preparedXaMore': (number);
  /**
   * Of its wall clock, when it answered. Absent: it does not tell.
   */
  'wallMs': (number);
  /**
   * Of what all nodes must agree on, as it runs with; hex. '' or absent: it does not tell.
   */
  'configChecksum': (string);
  /**
   * Null or absent: the node's release has no cluster-wide settings.
   */
  'settings': (ClusterSettings | null);
}

export interface NoteVerifyReply {
}

export interface NoteVerifyRequest {
  'text': (string);
  'factsJson': (string);
}

export interface Outcome {
  'accepted': (boolean);
  /**
   * An ErrorCode when not accepted, else ''.
   */
  'code': (string);
  'reason': (string);
  /**
   * where it was applied
   */
  'instance': (number);
  'epoch': (number);
  /**
   * accepted appends so far
   */
  'appendSeq': (number);
}

export interface Peer {
  'node': (number);
  'connected': (boolean);
  'storeId': (string);
  'chosenIndex': (number);
  'reason': (string);
}

export interface PositionReply {
  'gtidSet': (string);
}

export interface PositionRequest {
}

export interface PreparedXa {
  'xid': (string);
  'gtid': (string);
}

export interface PreparedXaStatus {
  'xid': (string);
  'gtid': (string);
  'ms': (number);
}

export interface Purge {
  'firstRetained': (number);
  /**
   * On disk, about.
   */
  'bytes': (number);
  'keepMs': (number);
  'keepBytes': (number);
  'capBytes': (number);
  /**
   * Up to where each member's MySQL has the log durably, as far as this node has heard.
   */
  'needs': (Need)[];
  /**
   * What keeps old log from being purged, in words; '' if nothing.
   */
  'heldBy': (string);
  /**
   * Nodes the log no longer waits for: it reached its cap.
   */
  'leftBehind': (number)[];
}

export interface Question {
  'number': (number);
  'timeoutMs': (number);
  'report'?: (AgentReport | null);
  'renew'?: (RenewRequest | null);
  'lease'?: (LeaseRequest | null);
  'position'?: (PositionRequest | null);
  'what'?: "report"|"renew"|"lease"|"position";
}

export interface RenewRequest {
  'epoch': (number);
}

export interface RepairDeletes {
  'children': (CascadeChild)[];
}

export interface RunningDdl {
  /**
   * '' on the master, where the statement has no GTID yet.
   */
  'gtid': (string);
  /**
   * Its kind, such as ALTER TABLE.
   */
  'statement': (string);
  'table': (string);
  'stage': (string);
  /**
   * -1 if MySQL gives no estimate.
   */
  'percent': (number);
  'ms': (number);
}

export interface SettingFailure {
  'name': (string);
  'reason': (string);
}

export interface SettingsChange {
  'version': (number);
  'set': (ClusterSetting)[];
  'unset': (string)[];
}

export interface SettingsReport {
  'version': (number);
  'pendingRestart': (string)[];
  'failures': (SettingFailure)[];
  'rollback': (string);
}

export interface SkipRequest {
  'gtids': (string);
  'epoch': (number);
}

export interface StandRequest {
  'gtidExecuted': (string);
  'basedOnEpoch': (number);
}

export interface StatusRequest {
}

export interface StoreName {
  'node': (number);
  'storeId': (string);
}

export interface SubscribeRequest {
}

export interface SwitchoverOutcome {
  'accepted': (boolean);
  'code': (string);
  'reason': (string);
  /**
   * The node to ask instead, if this one is not the master's; else 0.
   */
  'ask': (number);
  /**
   * Who is master of `epoch`, as the answering node knows it.
   */
  'master': (number);
  'epoch': (number);
}

export interface SwitchoverRequest {
  /**
   * 0: the freshest slave that may be elected
   */
  'to': (number);
  /**
   * until then it is begun or given up
   */
  'timeoutMs': (number);
}

export interface SyncStatus {
  /**
   * detached|connecting|attached
   */
  'state': (string);
  'epoch': (number);
  'reason': (string);
  'ackedTransactions': (number);
  'appends': (number);
  'pid': (number);
  'spareReady': (boolean);
  /**
   * Acks of heartbeats: each repeats what a lost connection may have lost.
   */
  'repeatedAcks': (number);
  /**
   * Flow control lets this go by between two acks. Absent: 0.
   */
  'delayMs': (number);
  /**
   * What those waited for their ack, altogether; milliseconds. Absent: said by a sync that does not tell.
   */
  'ackedMs': (number);
}

export interface TailTransaction {
  'gtid': (string);
  'crc': (number);
  'replicated': (boolean);
}

export interface TailTransactions {
  'transactions': (TailTransaction)[];
}

export interface TransferRequest {
  'epoch': (number);
  'to': (number);
}

export interface Turn {
  /**
   * failover|switchover
   */
  'kind': (string);
  /**
   * The node as the master that was, or as the one that comes.
   */
  'side': (string);
  /**
   * The epoch that begins with it; of a switchover that was undone the one that goes on.
   */
  'epoch': (number);
  /**
   * Wall ms of that node at its first mark.
   */
  'atWall': (number);
  /**
   * Milliseconds since the first mark, in order.
   */
  'marks': (Mark)[];
  /**
   * What came of it, in words.
   */
  'end': (string);
  /**
   * Of a next master: who was master before. 0 or absent: it does not know.
   */
  'after': (number);
}

export interface View {
  /**
   * who says so
   */
  'node': (number);
  'epoch': (number);
  /**
   * Node elected for `epoch`, 0 = none yet.
   */
  'master': (number);
  /**
   * `epoch` still accepts appends (not fenced).
   */
  'open': (boolean);
  'renewal': (number);
  'appliedIndex': (number);
  'chosenIndex': (number);
  'appendSeq': (number);
  'gtidSet': (string);
  /**
   * the log has its first value
   */
  'baseline': (boolean);
  /**
   * this node's store is a bound acceptor
   */
  'voting': (boolean);
  'votingReason': (string);
  /**
   * By this node's clock the lease of the open epoch is over: it may be fenced.
   */
  'takeoverDue': (boolean);
  'takeoverInMs': (number);
  /**
   * 0 unless this node holds the lease.
   */
  'leaseRemainingMs': (number);
  /**
   * distinguished proposer right now
   */
  'leader': (boolean);
  /**
   * the last report of this node's agent
   */
  'agent': (AgentReport | null);
  /**
   * `agent` is younger than AGENT_REPORT_STALE_MS.
   */
  'agentAlive': (boolean);
  'sync': (SyncStatus | null);
  /**
   * enough peers connected
   */
  'quorum': (boolean);
  /**
   * As NodeStatus.lagMs: how far this node's mysqld is behind what this node has applied; the RO ports' bound looks at it.
   */
  'lagMs': (number);
  /**
   * Why this node's MySQL can only go on after it was cloned from another, in words; '' if it need not be.
   */
  'needsClone': (string);
  /**
   * Absent: said by a binlogsvr that knows of no members.
   */
  'membership': (Membership | null);
  /**
   * Everyone who belongs to the cluster by what this node has applied, and the configuration that is; empty before it is founded.
   */
  'members': (MemberStatus)[];
  'configVersion': (number);
  /**
   * GTIDs this node's log cannot serve: the baseline's, and what was purged. Absent: said by a binlogsvr that does not tell.
   */
  'purged': (string);
  /**
   * null or absent: said by a binlogsvr that does not tell.
   */
  'xa': (Xa | null);
  /**
   * Events of the event scheduler that are disabled, by the log: `schema`.`event`, in lower case the latter. Absent: none.
   */
  'disabledEvents': (string)[];
  /**
   * GTIDs that an operator has skipped. Absent: none.
   */
  'skipped': (string);
  /**
   * The version that the log has reached. An older build does not say.
   */
  'logVersion': (number);
}

export interface Xa {
  /**
   * Under which GTID each was prepared; oldest first.
   */
  'prepared': (PreparedXa)[];
  /**
   * GTID of the newest transaction that prepared or resolved one; '' = none.
   */
  'last': (string);
  /**
   * There are no others.
   */
  'complete': (boolean);
}
