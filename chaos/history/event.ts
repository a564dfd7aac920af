/**
 * This file defines the format of a history, which records the requests of a chaos run's clients and the responses that
 * they got. A history has one JSON object per line, in the order in which the events were recorded.
 *
 *     {"type":"history","version":1,"seed":7,"target":"machine","startedAt":"2026-11-30T…Z"}
 *     {"type":"invoke","process":3,"time":1200,"workload":"register","f":"write","value":[4,17],"port":"rw:2"}
 *     {"type":"ok","process":3,"time":5200,"workload":"register","f":"write","value":[4,17],"port":"rw:2"}
 *     {"type":"fault","time":9000,"id":1,"kind":"kill-mysqld","phase":"begin","detail":"node 2"}
 *     {"type":"master","time":9500,"node":1,"epoch":6}
 *
 * `time` is an integer: the nanoseconds since the run began, on a monotonic clock. A process runs one operation at a
 * time. Each operation is an `invoke` event followed by one of these:
 *
 *     ok      The operation took effect.
 *     fail    The operation did not take effect and never will.
 *     info    The result is unknown. The operation may take effect at any later time, or never.
 *
 * After `info`, the process number is not used again. Each workload defines its own `value` (see chaos/workloads).
 * `port` names the port and the node that the client used. Readers ignore types and fields that they do not know.
 */
export const HISTORY_VERSION = 1;

export type HistoryHeader = Readonly<{
  type: 'history';
  version: number;
  seed: number;
  target: string;
  /** The wall-clock time in ISO 8601 format. It is only for display. */
  startedAt: string;
  /** The commit of the code that ran. It is only for display. */
  commit?: string;
  /** The workloads that were meant to run. If one of them has no operations, it was not tested. */
  workloads?: readonly string[];
  /** The kinds of ports that each workload was meant to use. */
  ports?: Readonly<Record<string, readonly string[]>>;
  /** The kinds of faults that were requested. */
  kinds?: readonly string[];
  /** The cluster's lease. The recovery time is judged only if this is present. */
  leaseMs?: number;
}>;

export type Outcome = 'ok' | 'fail' | 'info';

export type OperationEvent = Readonly<{
  type: 'invoke' | Outcome;
  process: number;
  /** The nanoseconds since the run began, on a monotonic clock. */
  time: number;
  workload: string;
  f: string;
  value: unknown;
  /**
   * The kind of port and the node. `rw:2` is the read-write port of node 2, `ro:1` a read-only port, `third:3` a
   * statement-aware port, and `node:2` a direct connection to mysqld.
   */
  port: string;
  /** The reason why the operation failed or its result is unknown. */
  error?: string;
}>;

/** What a fault does to the cluster's ability to take writes. The lists hold node ids. */
export type Harm = Readonly<{
  /** The cluster must do without these nodes. */
  down?: readonly number[];
  /** These nodes can vote, but they cannot be master. */
  unusable?: readonly number[];
  cuts?: readonly (readonly [from: number, to: number])[];
  /** The cuts come and go, and each time that is a new fault. */
  flaps?: boolean;
  /** A round trip to one of the `slow` nodes takes `roundTripMs` longer. */
  slow?: readonly number[];
  roundTripMs?: number;
}>;

export type FaultEvent = Readonly<{
  type: 'fault';
  time: number;
  /** Identifies the fault within the run. */
  id: number;
  kind: string;
  /** The report draws a band from a fault's `begin` event to its `end` event, when the fault was healed. */
  phase: 'begin' | 'end';
  detail: string;
  /** A `begin` event has these two. Its `time` is when the injection started, and `made` is when it was complete. */
  harm?: Harm;
  made?: number;
}>;

/** Records that a heartbeat write was acknowledged, after `took` nanoseconds. */
export type HeartbeatEvent = Readonly<{ type: 'heartbeat'; time: number; port: string; took: number }>;

export type NodeFacts = Readonly<{
  id: number;
  /** It answers, and it takes part in votes. */
  votes: boolean;
  /** Its mysqld serves clients, and it is not in maintenance. */
  serves: boolean;
  elected: boolean;
  executedIndex: number;
  lagMs: number;
}>;

/** The state of every voter, and whether an operator has paused automatic failover. */
export type Electorate = Readonly<{ paused: boolean; voters: readonly NodeFacts[] }>;

/** `time` is when the nodes were asked. Healthy ones answer at once, but the event has to wait for the others. */
export type VotersEvent = Readonly<{ type: 'voters'; time: number }> & Electorate;

/** The verdict of `phxsql status`, and its alarms about lost, damaged or differing data. */
export type SelfReport = Readonly<{ severity: 'ok' | 'warning' | 'critical'; text: string; alarms: readonly string[] }>;

/** Records a poll of the status that was answered after `took` nanoseconds. */
export type StatusEvent = Readonly<{ type: 'status'; time: number; took: number }> & SelfReport;

export type MasterEvent = Readonly<{ type: 'master'; time: number; node: number | null; epoch: number }>;

/** Records a fault that was not injected, and the reason. `id` is 0 if the schedule has no fault of this kind. */
export type MissedEvent = Readonly<{ type: 'missed'; time: number; id: number; kind: string; why: string }>;

/** Records a problem with the system or the run that did not come from a checker. It fails the run. */
export type FoundEvent = Readonly<{ type: 'found'; time: number; text: string }>;

/** Records that the system did not recover by itself, so an operator, or code acting as one, had to intervene. */
export type HelpEvent = Readonly<{ type: 'help'; time: number; text: string }>;

/**
 * Marks the point after which clients start no new operations. `interrupted` means that a signal ended the run early.
 */
export type EndEvent = Readonly<{ type: 'end'; time: number; interrupted: boolean }>;

/** A remark for the readers of the report. */
export type NoteEvent = Readonly<{ type: 'note'; time: number; text: string }>;

export type HistoryEvent =
  | HistoryHeader
  | OperationEvent
  | FaultEvent
  | HeartbeatEvent
  | VotersEvent
  | StatusEvent
  | MissedEvent
  | MasterEvent
  | FoundEvent
  | HelpEvent
  | EndEvent
  | NoteEvent;

/**
 * A whole operation, built from its two events. Times are in nanoseconds. `completed` is Infinity if the result is
 * unknown.
 */
export type Operation = Readonly<{
  process: number;
  workload: string;
  f: string;
  port: string;
  outcome: Outcome;
  invoked: number;
  completed: number;
  /** The time at which the client got the response or noticed its loss. The report uses it. */
  noticed: number;
  /** The value in the request. */
  input: unknown;
  /** The value in the response if the operation succeeded, and the value in the request otherwise. */
  output: unknown;
  error?: string;
}>;
