// Holds a replica at one position of the log, which stands in for FLUSH TABLES WITH READ LOCK.

import { PhxError, reasonOf } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { SNAPSHOT_HOLD_MS, type SnapshotHoldRequest } from '../../mysql/source/relay-interface.ts';
import type { Backend, ProxyView } from '../routing/view.ts';

/** A replica that lags more than this would take too long to reach the position. */
const LAG_MS_MAX = 10_000;
/** How long a lock waits for a replica to become healthy. */
const REPLICA_WAIT_MS = 5000;
/** How long a lock waits for another lock to be released. */
const BUSY_WAIT_MS = 30_000;
const RETRY_MS = 100;
const RENEW_MS = SNAPSHOT_HOLD_MS / 5;

/** How the relay reaches the nodes of the cluster. */
export interface Replicas {
  /** Takes, renews or ends a hold on a node, and returns the held instance. Rejects with BUSY, CANCELLED or others. */
  hold(node: number, request: SnapshotHoldRequest): Promise<number>;
  /** The nodes in the order in which they should serve a snapshot. Those least likely to be elected come first. */
  preferred(): Promise<readonly number[]>;
}

export type SnapshotLocksPort = Readonly<{
  replicas: Replicas;
  view: () => ProxyView;
  nextView: (ms: number) => Promise<void>;
  newId: () => number;
  clock: Clock;
}>;

/** One hold on one replica. It is renewed until it is released, so it ends soon after this process does. */
export class SnapshotLock {
  readonly replica: Backend;
  readonly user: string;
  /** The last instance of the log that the replica's mysqld is sent. */
  readonly instance: number;
  /** Called if the replica has ended the hold. */
  onLost: (reason: string) => void = () => {};
  readonly #ask: (step: 'renew' | 'end') => Promise<unknown>;
  readonly #clock: Clock;
  #cancel: () => void = () => {};
  #active = true;

  constructor(
    facts: Pick<SnapshotLock, 'replica' | 'user' | 'instance'>,
    ask: (step: 'renew' | 'end') => Promise<unknown>,
    clock: Clock,
  ) {
    ({ replica: this.replica, user: this.user, instance: this.instance } = facts);
    this.#ask = ask;
    this.#clock = clock;
    this.#renewLater();
  }

  get active(): boolean {
    return this.#active;
  }

  /** Ends the hold. Returns '' if the replica confirms that it has lasted until now, and otherwise the reason. */
  release(): Promise<string> {
    this.#active = false;
    this.#cancel();
    return this.#ask('end').then(() => '', reasonOf);
  }

  #renewLater(): void {
    this.#cancel = this.#clock.after(RENEW_MS, () => void this.#renew());
  }

  async #renew(): Promise<void> {
    try {
      await this.#ask('renew');
    } catch (error) {
      // After any other error the hold may still stand, and the next renewal or the release finds out.
      if (this.#active && error instanceof PhxError && error.code === 'CANCELLED') {
        this.#active = false;
        this.onLost(error.message);
      }
    }
    if (this.#active) this.#renewLater();
  }
}

/** The locks of one dump port. */
export class SnapshotLocks {
  readonly #port: SnapshotLocksPort;
  #locks: SnapshotLock[] = [];

  constructor(port: SnapshotLocksPort) {
    this.#port = port;
  }

  /** The lock that a session of this account holds. The other connections of a parallel dump use its replica. */
  of(user: string): SnapshotLock | null {
    return this.#locks.find((lock) => lock.active && lock.user === user) ?? null;
  }

  /**
   * Holds a replica at `instance` or later. Returns null if no replica can be held.
   * @throws PhxError BUSY if another lock lasts too long; CANCELLED if `isWanted` returns false
   */
  async take(user: string, instance: number, isWanted: () => boolean): Promise<SnapshotLock | null> {
    const { replicas, view, nextView, newId, clock } = this.#port;
    const began = clock.now();
    while (isWanted()) {
      let busy = false;
      const nodes = await replicas.preferred();
      for (const node of nodes) {
        const replica = view().replicas.find((each) => each.node === node && each.lagMs <= LAG_MS_MAX);
        if (replica === undefined || node === view().elected) continue;
        const id = newId();
        const ask = (step: SnapshotHoldRequest['step']): Promise<number> => replicas.hold(node, { step, id, instance });
        try {
          const lock = new SnapshotLock({ replica, user, instance: await ask('take') }, ask, clock);
          this.#locks = [...this.#locks.filter(({ active }) => active), lock];
          return lock;
        } catch (error) {
          if (!(error instanceof PhxError)) throw error;
          // A second held replica could be the last one that can become master, so this lock waits for the first.
          busy = error.code === 'BUSY';
          if (busy) break;
        }
      }
      const waitedMs = clock.now() - began;
      if (!busy && (nodes.length <= 1 || waitedMs > REPLICA_WAIT_MS)) return null;
      if (waitedMs > BUSY_WAIT_MS) throw new PhxError('BUSY', 'another session has held the read lock for too long');
      await nextView(RETRY_MS);
    }
    throw new PhxError('CANCELLED', 'the client has left');
  }
}
