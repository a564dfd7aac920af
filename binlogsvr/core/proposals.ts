// Queues this node's proposals and tracks each one until its outcome is known.

import type { InstanceId, MonoMs } from '../../base/brands.ts';
import { PhxError } from '../../base/errors.ts';
import type { LogMeters } from './meters.ts';
import type { Applied } from './state/state-types.ts';

export type Lane = 'lease' | 'data';

/** The most values per lane that may wait for a free slot. Further proposals are refused at once. */
export const PROPOSE_WAITERS_MAX = 1024;
/** The most bytes that may wait for a free slot. */
export const PROPOSE_WAITING_BYTES_MAX = 64 * 1024 * 1024;

type Proposal = {
  readonly bytes: Uint8Array;
  readonly deadline: number;
  readonly since: number;
  readonly resolve: (applied: Applied) => void;
  readonly reject: (error: PhxError) => void;
};

/** What Proposals needs from the replicated log. */
export type ProposalsPort = Readonly<{
  /** Passes the value to the Paxos core. Returns its slot, or null if no slot is free now. */
  propose: (bytes: Uint8Array, lane: Lane) => InstanceId | null;
  /** Returns true if this node is leading or campaigning, so that waiting for a slot makes sense. */
  mayWait: () => boolean;
  meters?: LogMeters | undefined;
}>;

/**
 * The values that this process has submitted and whose outcome it awaits. Each value is either queued or placed. A
 * queued value has not been proposed, so it can still be refused with certainty. A placed value has a slot, and its
 * outcome is known only when that slot is applied.
 */
export class Proposals {
  readonly #port: ProposalsPort;
  readonly #queues: Record<Lane, Proposal[]> = { lease: [], data: [] };
  readonly #placed = new Map<InstanceId, Proposal>();
  #queuedBytes = 0;
  #held = false;

  constructor(port: ProposalsPort) {
    this.#port = port;
    port.meters?.watch(
      () => this.#queues.lease.length + this.#queues.data.length,
      () => this.placed,
    );
  }

  get placed(): number {
    return this.#placed.size;
  }

  submit(bytes: Uint8Array, lane: Lane, timeoutMs: number, since = 0): Promise<Applied> {
    const deadline = since + timeoutMs;
    return new Promise((resolve, reject) => {
      const proposal = { bytes, deadline, since, resolve, reject };
      const queue = this.#queues[lane];
      // A lane keeps the caller's order, so a new value never overtakes a queued one.
      if (!this.#held && queue.length === 0 && this.#place(proposal, lane)) return;
      if (!this.#port.mayWait()) {
        reject(new PhxError('NOT_LEADER', 'propose: this node is not the proposer'));
      } else if (
        queue.length >= PROPOSE_WAITERS_MAX ||
        (queue.length > 0 && this.#queuedBytes + bytes.length > PROPOSE_WAITING_BYTES_MAX)
      ) {
        reject(
          new PhxError('BUSY', `propose: ${queue.length} values of ${this.#queuedBytes} bytes are already waiting`),
        );
      } else {
        queue.push(proposal);
        this.#queuedBytes += bytes.length;
      }
    });
  }

  /** Proposes the value at once, even during a hold, or rejects. The value is never queued. */
  submitAlone(bytes: Uint8Array, deadline: number): Promise<Applied> {
    return new Promise((resolve, reject) => {
      if (this.#place({ bytes, deadline, since: deadline, resolve, reject }, 'lease')) return;
      reject(new PhxError('NOT_LEADER', 'propose: this node is not the proposer, or not ready to propose'));
    });
  }

  /** Proposes queued values. Called when a slot may have become free or the leadership has changed. */
  pump(): void {
    for (const lane of ['lease', 'data'] as const) {
      const queue = this.#queues[lane];
      if (queue.length === 0) continue;
      if (!this.#port.mayWait()) {
        this.#refuse(queue, new PhxError('NOT_LEADER', 'propose: lost the leadership before the value was proposed'));
        continue;
      }
      let taken = 0;
      while (!this.#held && taken < queue.length && this.#place(queue[taken] as Proposal, lane)) {
        this.#queuedBytes -= (queue[taken] as Proposal).bytes.length;
        taken += 1;
      }
      queue.splice(0, taken);
    }
  }

  /** During a hold, submit() only queues values. A membership change uses this to empty the pipeline. */
  hold(held: boolean): void {
    this.#held = held;
    if (!held) this.pump();
  }

  /** Settles the proposal in a slot that has been applied with `bytes`. */
  applied(bytes: Uint8Array, applied: Applied, now = 0): void {
    const proposal = this.#placed.get(applied.instance);
    if (proposal === undefined) return;
    this.#placed.delete(applied.instance);
    if (proposal.bytes === bytes || Buffer.compare(proposal.bytes, bytes) === 0) {
      this.#port.meters?.proposed.observe(Math.max(0, now - proposal.since) / 1000);
      proposal.resolve(applied);
    } else
      proposal.reject(
        new PhxError('NOT_LEADER', `propose: log entry ${applied.instance} was decided for another value`),
      );
  }

  /** Rejects the proposals up to `upTo`, which a snapshot has covered. Their outcome can no longer be determined. */
  skipped(upTo: InstanceId): void {
    for (const [instance, proposal] of this.#placed) {
      if (instance > upTo) continue;
      this.#placed.delete(instance);
      proposal.reject(
        new PhxError('UNAVAILABLE', `propose: log entry ${instance} is covered by a snapshot, outcome unknown`),
      );
    }
  }

  expire(now: MonoMs): void {
    for (const lane of ['lease', 'data'] as const) {
      const queue = this.#queues[lane];
      // Values expire only from the front, because none may be dropped from between two others that are waiting.
      let late = 0;
      while (late < queue.length && (queue[late] as Proposal).deadline <= now) late += 1;
      if (late > 0) this.#refuse(queue.splice(0, late), new PhxError('BUSY', 'propose: no free slot in time'));
    }
    for (const [instance, proposal] of this.#placed) {
      if (proposal.deadline > now) continue;
      this.#placed.delete(instance);
      proposal.reject(new PhxError('TIMEOUT', 'a majority did not confirm it in time, so the outcome is unknown'));
    }
  }

  close(): void {
    const error = new PhxError('UNAVAILABLE', 'propose: the replicated log is closing, outcome unknown');
    for (const proposal of this.#placed.values()) proposal.reject(error);
    this.#placed.clear();
    for (const lane of ['lease', 'data'] as const) this.#refuse(this.#queues[lane], error);
  }

  #place(proposal: Proposal, lane: Lane): boolean {
    const instance = this.#port.propose(proposal.bytes, lane);
    if (instance === null) return false;
    this.#placed.set(instance, proposal);
    return true;
  }

  #refuse(queue: Proposal[], error: PhxError): void {
    for (const proposal of queue.splice(0)) {
      this.#queuedBytes -= proposal.bytes.length;
      proposal.reject(error);
    }
  }
}
