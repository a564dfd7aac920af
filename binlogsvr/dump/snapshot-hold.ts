// Holds the stream of the node's own mysqld at one position, while a client of any dump port opens a snapshot there.

import type { InstanceId } from '../../base/brands.ts';
import { PhxError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { ruleHolds } from '../../base/rules.ts';
import { SNAPSHOT_HOLD_MS, type SnapshotHoldRequest } from '../../mysql/source/relay-interface.ts';
import type { LogSource } from '../core/log/log-source.ts';
import { untilState } from './dumped-log.ts';

const CHECK_MS = 50;
const LAST_CANDIDATE = 'it is the last node that could become master';

export type SnapshotHoldOptions = Readonly<{
  self: number;
  source: LogSource;
  /** Whether the cluster has a master, and a failover could do without this node. */
  cluster: () => Readonly<{ hasMaster: boolean; hasOtherCandidate: boolean }>;
  /** How long the last candidate may be held while there is a master. With 0 there is no limit. */
  lastCandidateMs: number;
  clock: Clock;
}>;

type Hold = {
  readonly id: number;
  readonly at: InstanceId;
  renewedAt: number;
  /** The last time at which the hold was not blocking the only candidate for master. */
  sparedAt: number;
  cancel: () => void;
};

/**
 * Other clients of the dump port, commits and elections know nothing of a hold. It ends on request, when it is not
 * renewed, when this node becomes master, or when it keeps the last candidate for master from executing the log.
 */
export class SnapshotHold {
  /** The log as the node's own mysqld may read it. */
  readonly source: LogSource;
  readonly #options: SnapshotHoldOptions;
  readonly #waiting = new Set<() => void>();
  #hold: Hold | null = null;
  #ended = { id: 0, reason: '' };

  constructor(options: SnapshotHoldOptions) {
    const { source } = options;
    this.#options = options;
    this.source = {
      get state() {
        return source.state;
      },
      readLog: async (from, maxBytes) => {
        const entries = await source.readLog(from, maxBytes);
        const at = ruleHolds('read-lock-holds-the-replica') ? this.#hold?.at : undefined;
        return at === undefined ? entries : entries.filter(({ instance }) => instance <= at);
      },
      waitApplied: (beyond, signal) => {
        if (this.#hold === null || beyond < this.#hold.at || signal.aborted) return source.waitApplied(beyond, signal);
        return this.#nextEnd(signal).then(() => this.source.waitApplied(beyond, signal));
      },
      judgedAt: (instance) => source.judgedAt?.(instance),
      formatDescriptionOf: (file) => source.formatDescriptionOf(file),
      sampleFor: (set) => source.sampleFor(set),
      sampleWhile: (holds) => source.sampleWhile(holds),
    };
  }

  /**
   * Returns the last instance that the mysqld is sent.
   * @throws PhxError BUSY if another hold is active; CANCELLED if this one has ended; UNAVAILABLE
   */
  async request({ step, id, instance }: SnapshotHoldRequest): Promise<number> {
    if (step === 'take') return this.#take(id, instance);
    this.#check();
    const hold = this.#hold;
    if (hold?.id !== id) {
      const reason = this.#ended.id === id ? this.#ended.reason : 'it does not know the lock any more';
      throw new PhxError('CANCELLED', `node ${this.#options.self} ended it, because ${reason}`);
    }
    if (step === 'renew') hold.renewedAt = this.#options.clock.now();
    else this.#end('it was released');
    return hold.at;
  }

  async #take(id: number, instance: number): Promise<number> {
    const { self, source, clock } = this.#options;
    await untilState(this.#options, ({ appliedIndex }) => appliedIndex >= instance, new AbortController().signal);
    if (this.#hold !== null) throw new PhxError('BUSY', `node ${self} is already held for a snapshot`);
    if (this.#isMaster) throw new PhxError('UNAVAILABLE', `node ${self} is master`);
    const now = clock.now();
    const hold: Hold = { id, at: source.state.appliedIndex, renewedAt: now, sparedAt: now, cancel: () => {} };
    this.#hold = hold;
    const watch = (): void => {
      hold.cancel = clock.after(CHECK_MS, watch);
      this.#check();
    };
    watch();
    return hold.at;
  }

  get #isMaster(): boolean {
    const { master, open } = this.#options.source.state;
    return open && master === this.#options.self;
  }

  #check(): void {
    const hold = this.#hold;
    if (hold === null) return;
    const { source, cluster, lastCandidateMs, clock } = this.#options;
    const now = clock.now();
    const { hasMaster, hasOtherCandidate } = cluster();
    const blocks = !hasOtherCandidate && source.state.lastTransactionIndex > hold.at;
    if (!blocks) hold.sparedAt = now;
    const tooLong = lastCandidateMs > 0 && now - hold.sparedAt > lastCandidateMs;
    if (this.#isMaster) this.#end('it became master');
    else if (now - hold.renewedAt > SNAPSHOT_HOLD_MS) this.#end('the lock was not renewed');
    else if (blocks && !hasMaster) this.#end(`${LAST_CANDIDATE}; try again when the cluster has a master`);
    else if (blocks && tooLong) {
      const advice = 'start any node that is down, or raise kill_blockers_after_ms in [flow]';
      this.#end(`${LAST_CANDIDATE}, and may be paused for only ${lastCandidateMs} ms; ${advice}`);
    }
  }

  #end(reason: string): void {
    this.#hold?.cancel();
    this.#ended = { id: this.#hold?.id ?? 0, reason };
    this.#hold = null;
    for (const wake of [...this.#waiting]) wake();
  }

  /** Resolves when the hold ends or `signal` fires. */
  #nextEnd(signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        this.#waiting.delete(wake);
        signal.removeEventListener('abort', wake);
        resolve();
      };
      this.#waiting.add(wake);
      signal.addEventListener('abort', wake);
    });
  }
}
