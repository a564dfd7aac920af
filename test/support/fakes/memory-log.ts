import { epochOf, type InstanceId, instanceId, nodeId } from '../../../base/brands.ts';
import { PhxError } from '../../../base/errors.ts';
import { formatDescriptionIn, type LogFile } from '../../../binlogsvr/core/log/applied-log.ts';
import type { LogSource } from '../../../binlogsvr/core/log/log-source.ts';
import { apply, initialState } from '../../../binlogsvr/core/state/state-machine.ts';
import type { Applied, ReplicatedState } from '../../../binlogsvr/core/state/state-types.ts';
import { decodeValue, encodeValue } from '../../../binlogsvr/core/state/value-codec.ts';
import type { LogValue } from '../../../binlogsvr/core/state/values.ts';
import type { StreamItem } from '../../../mysql/binlog/transaction-stream.ts';
import type { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import type { AppendResult, AppendStore, StoreState } from '../../../sync/append-store.ts';

/** A single-node log with the production state machine and codec but no consensus, for tests of the log's users. */
export class MemoryLog implements LogSource, AppendStore {
  state: ReplicatedState = initialState();
  readonly values: Uint8Array[] = [];
  /** While set, appends wait here before they are applied. */
  gate: Promise<void> | null = null;
  /** How many appends wait at the gate. */
  gated = 0;
  #samples: ReplicatedState[] = [this.state];
  #waiters: (() => void)[] = [];

  /** Creates a log that was bootstrapped with `gtidSet` and in which node 1 is master of epoch 1. */
  static elected(gtidSet = ''): MemoryLog {
    const log = new MemoryLog();
    log.apply({ kind: 'baseline', node: nodeId(1), gtidSet, members: [{ node: nodeId(1), storeId: 's1' }] });
    log.apply({ kind: 'elect', node: nodeId(1), basedOnEpoch: epochOf(0), executedUpTo: instanceId(1) });
    return log;
  }

  apply(value: LogValue): Applied {
    const bytes = encodeValue(value);
    this.values.push(bytes);
    const { state, applied } = apply(this.state, instanceId(this.values.length), decodeValue(bytes));
    this.state = state;
    this.#samples.push(state);
    for (const wake of this.#waiters.splice(0)) wake();
    return applied;
  }

  async awaitOlderAppends(epoch: number): Promise<StoreState> {
    if (this.state.epoch !== epoch || !this.state.open) throw new PhxError('WRONG_EPOCH', `epoch ${epoch} is over`);
    return { appendSeq: this.state.appendSeq, gtidSet: this.state.gtidSet, file: this.state.file };
  }

  async append(epoch: number, follows: number, items: readonly StreamItem[]): Promise<AppendResult> {
    if (this.gate !== null) {
      this.gated += 1;
      await this.gate.finally(() => (this.gated -= 1));
    }
    const applied = this.apply({ kind: 'append', epoch: epochOf(epoch), follows, items });
    return { accepted: applied.accepted, code: applied.code, reason: applied.reason };
  }

  async readLog(from: InstanceId, maxBytes: number): Promise<readonly { instance: InstanceId; value: LogValue }[]> {
    const out: { instance: InstanceId; value: LogValue }[] = [];
    let bytes = 0;
    for (let i = from as number; i <= this.values.length && (out.length === 0 || bytes < maxBytes); i += 1) {
      const value = this.values[i - 1] as Uint8Array;
      bytes += value.length;
      out.push({ instance: instanceId(i), value: decodeValue(value) });
    }
    return out;
  }

  waitApplied(beyond: InstanceId, signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.state.appliedIndex > beyond) return resolve();
      signal.addEventListener('abort', () => reject(new PhxError('CANCELLED', 'wait cancelled')), { once: true });
      this.#waiters.push(resolve);
    });
  }

  async formatDescriptionOf(file: LogFile): Promise<Uint8Array> {
    return formatDescriptionIn((await this.readLog(file.instance, 1))[0], file);
  }

  async sampleFor(set: GtidSet | null): Promise<{ state: ReplicatedState }> {
    if (set === null) return { state: initialState() };
    return { state: (await this.sampleWhile((state) => state.gtidSet.isSubsetOf(set))) ?? initialState() };
  }

  async sampleWhile(holds: (state: ReplicatedState) => boolean): Promise<ReplicatedState | null> {
    return this.#samples.findLast(holds) ?? null;
  }
}
