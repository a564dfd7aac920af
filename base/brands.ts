/**
 * Distinct types for numbers that are easily confused. A brand is applied where a value enters the program (decoders,
 * configuration) and is trusted from then on.
 */
declare const tag: unique symbol;
export type Brand<T, Name extends string> = T & { readonly [tag]: Name };

/** A node's number in the configuration, from 1 to 255. */
export type NodeId = Brand<number, 'NodeId'>;
/** A position in the replicated log, counted from 1. 0 means "before the first". */
export type InstanceId = Brand<number, 'InstanceId'>;
/** A Paxos ballot: round * 256 + node id. Ballots compare as numbers, and two nodes never share one. 0 means none. */
export type Ballot = Brand<number, 'Ballot'>;
/** The number of an election, counted from 1. It is the fencing token of appends and renewals. 0 means none yet. */
export type Epoch = Brand<number, 'Epoch'>;
/** Milliseconds of CLOCK_MONOTONIC, which all processes of a host share. Values of two hosts are never compared. */
export type MonoMs = Brand<number, 'MonoMs'>;

export const nodeId = (n: number): NodeId => n as NodeId;
export const instanceId = (n: number): InstanceId => n as InstanceId;
export const epochOf = (n: number): Epoch => n as Epoch;
export const monoMs = (n: number): MonoMs => n as MonoMs;

export const NODE_ID_MAX = 255;
export const makeBallot = (round: number, node: NodeId): Ballot => (round * 256 + node) as Ballot;
export const ballotRound = (ballot: Ballot): number => Math.floor(ballot / 256);
export const NO_BALLOT = 0 as Ballot;
export const NO_INSTANCE = 0 as InstanceId;
export const NO_EPOCH = 0 as Epoch;
