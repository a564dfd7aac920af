// The interface through which sync appends to the replicated log, and its implementation.

import { type Epoch, epochOf } from '../base/brands.ts';
import { type ErrorCode, PhxError } from '../base/errors.ts';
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
  appendSeq: number;
}>;

/** What sync needs from the replicated log, which runs in the same process. */
export interface AppendStore {
  /**
   * Waits until no older append can still be applied and this node may append in `epoch`.
   * @throws PhxError WRONG_EPOCH if `epoch` has ended or belongs to another node; NO_QUORUM or TIMEOUT if that cannot
   * be determined now.
   */
  settle(epoch: number): Promise<StoreState>;
  /**
   * Resolves when the append has been applied or refused. Rejects when the outcome is unknown, and the caller must then
   * call settle() again.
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
  lead(timeoutMs: number): Promise<void>;
  propose(value: Append, lane: 'data', timeoutMs: number): Promise<Omit<AppendResult, 'appendSeq'>>;
}

/** Turns sync's appends into proposals to the replicated log. */
export function appendStoreOf(log: AppendLog): AppendStore {
  let last: Promise<unknown> = Promise.resolve();
  const check = (epoch: number): void => {
    const { state } = log;
    if (state.epoch !== epoch || !state.open) throw new PhxError('WRONG_EPOCH', `settle: epoch ${epoch} is over`);
  };
  return {
    async settle(epoch): Promise<StoreState> {
      check(epoch);
      // An append from an earlier stream may already have a slot in the log, so its outcome must be known first.
      await last.catch(() => {});
      await log.lead(LEAD_MS);
      check(epoch);
      const { appendSeq, gtidSet, file } = log.state;
      return { appendSeq, gtidSet, file };
    },
    async append(epoch, follows, items) {
      const proposed = log.propose({ kind: 'append', epoch: epochOf(epoch), follows, items }, 'data', APPEND_MS);
      last = proposed;
      const { accepted, code, reason } = await proposed;
      return { accepted, code, reason, appendSeq: accepted ? follows + 1 : log.state.appendSeq };
    },
  };
}
