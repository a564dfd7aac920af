import { type Epoch, epochOf } from '../base/brands.ts';
import { type ErrorCode, PhxError } from '../base/errors.ts';
import type { StreamItem } from '../mysql/binlog/transaction-stream.ts';
import type { GtidSet } from '../mysql/gtid/gtid-set.ts';

/** Where the store stands when everything proposed before has been applied. */
export type StoreState = Readonly<{
  /** Accepted appends so far: the next append follows this one. */
  appendSeq: number;
  gtidSet: GtidSet;
  /** The binlog file the log is in, if a master has written one. */
  file: Readonly<{ epoch: number; name: string }> | null;
}>;

export type AppendResult = Readonly<{
  /** Applied: every lower instance is chosen and the apply rule took it (invariant I1). Only then may sync ack. */
  accepted: boolean;
  code: ErrorCode | null;
  reason: string;
  appendSeq: number;
}>;

/** What sync needs of the replicated store: binlogsvr's replica, in the same process. */
export interface AppendStore {
  /**
   * Waits until nothing older can still be applied and this node may append in `epoch`.
   * @throws PhxError WRONG_EPOCH if `epoch` is over or another node's; NO_QUORUM or TIMEOUT if that cannot be found out now.
   */
  settle(epoch: number): Promise<StoreState>;
  /** Resolves when the append was applied, or refused. Rejects when its outcome is unknown: settle again. */
  append(epoch: number, follows: number, items: readonly StreamItem[]): Promise<AppendResult>;
}

const LEAD_MS = 2000;
/** An append in a slot ends only with the log itself; without a quorum that may take as long as an outage. */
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
      // What an earlier stream proposed has its place in the log: its fate comes first.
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
