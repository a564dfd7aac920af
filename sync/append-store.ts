// The interface through which sync appends to the replicated log, and its implementation.

import { type Epoch, epochOf } from '../base/brands.ts';
import { type ErrorCode, PhxError } from '../base/errors.ts';
import { ruleHolds } from '../base/rules.ts';
import type { StreamItem } from '../mysql/binlog/transaction-stream.ts';
import type { GtidSet } from '../mysql/gtid/gtid-set.ts';

/** The state of the store after all earlier proposals have been applied. */
export type StoreState = Readonly<{
  /** The number of appends accepted so far. The next append passes it as `follows`. */
  appendSeq: number;
  gtidSet: GtidSet;
  /** The binlog file that the log is currently in, or null if no master has written one yet. */
  file: Readonly<{ epoch: number; name: string }> | null;
}>;

export type AppendResult = Readonly<{
  /**
   * True if every earlier instance is chosen and the state machine accepted this append (invariant I1). Only then may
   * sync acknowledge it.
   */
  accepted: boolean;
  code: ErrorCode | null;
  reason: string;
  /** The longest round trip to a voter at that time. */
  roundTripMs?: number;
  /** The network's round trip to a majority. */
  majorityTripMs?: number;
}>;

/** What sync needs from the replicated log, which runs in the same process. */
export interface AppendStore {
  /**
   * Waits until no older append can still be applied and this node may append in `epoch`.
   * @throws PhxError WRONG_EPOCH if `epoch` has ended or belongs to another node; NO_QUORUM or TIMEOUT if that cannot
   * be determined now.
   */
  awaitOlderAppends(epoch: number): Promise<StoreState>;
  /**
   * Resolves when the append has been applied or refused. Rejects when the outcome is unknown, and the caller must then
   * call awaitOlderAppends() again. Several appends may be in flight, and they are applied in the order of the calls.
   */
  append(epoch: number, follows: number, items: readonly StreamItem[]): Promise<AppendResult>;
}

const LEAD_MS = 2000;
/** An append that has been proposed in effect never times out. Without a quorum it waits for the whole outage. */
const APPEND_MS = 24 * 3600 * 1000;

type Append = Readonly<{ kind: 'append'; epoch: Epoch; follows: number; items: readonly StreamItem[] }>;

/** The part of binlogsvr's ReplicatedLog that sync calls. Both run in one process, so an append is a function call. */
export interface AppendLog {
  readonly state: StoreState & Readonly<{ epoch: number; open: boolean }>;
  readonly roundTripMs: number;
  readonly majorityTripMs: number;
  lead(timeoutMs: number): Promise<void>;
  /** The most instances that a leader has proposed beyond the last one that it knows to be chosen. */
  readonly inFlightMax: number;
  propose(value: Append | Readonly<{ kind: 'noop' }>, lane: 'data', timeoutMs: number): Promise<AppendResult>;
}

/** Turns sync's appends into proposals to the replicated log. */
export function appendStoreOf(log: AppendLog): AppendStore {
  const inFlight = new Set<Promise<unknown>>();
  /** The last epoch in which only appends of this process can still be applied. */
  let ownEpoch = 0;
  const check = (epoch: number): void => {
    const { state } = log;
    if (state.epoch !== epoch || !state.open) throw new PhxError('WRONG_EPOCH', 'this node is no longer the master');
  };
  return {
    async awaitOlderAppends(epoch): Promise<StoreState> {
      check(epoch);
      // Appends of an earlier stream may already have slots in the log, so their outcomes must be known first.
      await Promise.allSettled(inFlight);
      await log.lead(LEAD_MS);
      if (ownEpoch !== epoch && log.state.file?.epoch === epoch) await fillInheritedSlots(log);
      ownEpoch = epoch;
      check(epoch);
      const { appendSeq, gtidSet, file } = log.state;
      return { appendSeq, gtidSet, file };
    },
    async append(epoch, follows, items) {
      const proposed = log.propose({ kind: 'append', epoch: epochOf(epoch), follows, items }, 'data', APPEND_MS);
      inFlight.add(proposed);
      try {
        const { accepted, code, reason } = await proposed;
        return { accepted, code, reason, roundTripMs: log.roundTripMs, majorityTripMs: log.majorityTripMs };
      } finally {
        inFlight.delete(proposed);
      }
    },
  };
}

/**
 * An earlier process of this node may have left appends of the same epoch on a minority, where this leader has not found
 * them. A later leader can, and would get them chosen. One of them could then seem to follow a new append with other
 * transactions, which would leave a gap in the log (docs/SCHEDULES.md 34). So every slot that they can have is decided
 * before the first new append.
 */
async function fillInheritedSlots(log: AppendLog): Promise<void> {
  if (!ruleHolds('inherited-slots-are-filled')) return;
  await Promise.all(Array.from({ length: log.inFlightMax }, () => log.propose({ kind: 'noop' }, 'data', LEAD_MS)));
}
