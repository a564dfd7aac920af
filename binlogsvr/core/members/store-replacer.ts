// Gives a member its vote back after it has lost its store and started with a new one.

import { runTask } from '../../../base/background.ts';
import type { InstanceId, NodeId } from '../../../base/brands.ts';
import type { Clock, Logger } from '../../../base/ports.ts';
import type { Conditions } from '../conditions.ts';
import type { ReplicatedState } from '../state/state-types.ts';
import type { LogValue, Member } from '../state/values.ts';

/** The pipeline is not stopped for a new store that is more than this many instances behind, apart from those on their way. */
const LAG_MAX = 64;
/**
 * The limit for draining the pipeline, and again for waiting for the new store, on a fast network. The hold then lasts
 * until the value is applied, for at most RETRY_MS.
 */
const HOLD_MS = 500;
const RETRY_MS = 2000;
/** How often lagging members are asked for their log position. */
const ASK_MS = 20;

export type ReplacerPort = Readonly<{
  self: NodeId;
  clock: Clock;
  log: Logger;
  conditions: Conditions;
  state: () => ReplicatedState;
  leading: () => boolean;
  chosenUpTo: () => number;
  /** Returns the number of this node's proposals that are in flight. */
  inFlight: () => number;
  /** Returns the id of the store that the peer is connected with, or null. */
  storeOf: (node: NodeId) => string | null;
  /** Returns the log position that this store has reported as durable. */
  peerChosen: (node: NodeId) => number;
  /** Returns the longest round trip to any of `nodes`, which are the voters by default. */
  roundTripMs: (nodes?: readonly NodeId[]) => number;
  /** Returns how many instances are chosen during one round trip to the peer. */
  instancesPerTrip: (node: NodeId) => number;
  /** Asks the peer to report its log position. */
  ask: (node: NodeId) => void;
  /** Starts or ends a hold, during which nothing new is proposed. */
  hold: (held: boolean) => void;
  /** Proposes a value even during a hold. */
  propose: (value: LogValue) => InstanceId | null;
}>;

/**
 * Finds a member that is connected with a store other than the one that the log names, and that has nearly caught up.
 * Returns null if there is none.
 */
export function waitingStore(
  port: Pick<ReplacerPort, 'self' | 'state' | 'storeOf' | 'peerChosen' | 'chosenUpTo' | 'instancesPerTrip'>,
): Readonly<{ member: Member; fresh: string }> | null {
  const { self, state, storeOf, peerChosen, chosenUpTo, instancesPerTrip } = port;
  for (const member of state().members) {
    const fresh = storeOf(member.node);
    if (fresh === null || member.node === self || fresh === member.storeId) continue;
    if (peerChosen(member.node) + LAG_MAX + 2 * instancesPerTrip(member.node) >= chosenUpTo()) return { member, fresh };
  }
  return null;
}

/**
 * Waits until `done` returns true or `deadline` (monotonic ms) passes, and returns whether it is done. The members in
 * `lacking` are asked for their position repeatedly, because a query may overtake the commit message or their disk
 * write, and no peer reports its progress unasked.
 */
export async function askUntil(
  { clock, conditions, ask }: Pick<ReplacerPort, 'clock' | 'conditions' | 'ask'>,
  lacking: () => readonly Member[],
  done: () => boolean,
  deadline: number,
): Promise<boolean> {
  while (!done() && clock.now() < deadline) {
    for (const { node } of lacking()) ask(node);
    await conditions.wait(done, Math.min(deadline, clock.now() + ASK_MS));
  }
  return done();
}

/** On the leader, makes a node's new store its acceptor once that store has caught up (docs/SCHEDULES.md 6). */
export class StoreReplacer {
  readonly #port: ReplacerPort;
  #busy = false;
  #notBefore = 0;

  constructor(port: ReplacerPort) {
    this.#port = port;
  }

  get busy(): boolean {
    return this.#busy;
  }

  tick(now: number): void {
    if (!this.#port.leading() || this.#busy || now < this.#notBefore) return;
    const waiting = waitingStore(this.#port);
    if (waiting === null) return;
    const { member, fresh } = waiting;
    this.#busy = true;
    void runTask(this.#port, 'store_registration', () => this.#replace(member, fresh)).then((reason) => {
      if (reason !== null) this.#port.log.warn('registering a new store failed', { node: member.node, reason });
      this.#busy = false;
      this.#notBefore = this.#port.clock.now() + RETRY_MS;
    });
  }

  /**
   * Any value so far may have been chosen with the lost store's vote, so the new store must hold all of them before it
   * may vote. This method drains the pipeline and polls the new store until it has everything.
   */
  async #replace(member: Member, newStoreId: string): Promise<void> {
    const { clock, conditions, state, leading, chosenUpTo, inFlight, storeOf, peerChosen, hold, log } = this.#port;
    const { node, storeId: oldStoreId } = member;
    const holdMs = HOLD_MS + 2 * this.#port.roundTripMs();
    hold(true);
    try {
      await conditions.wait(() => inFlight() === 0 || !leading(), clock.now() + holdMs);
      if (inFlight() > 0 || !leading()) return;
      const upTo = chosenUpTo();
      const caughtUp = (): boolean => peerChosen(node) >= upTo;
      if (!(await askUntil(this.#port, () => [member], caughtUp, clock.now() + holdMs))) return;
      if (storeOf(node) !== newStoreId || chosenUpTo() !== upTo || inFlight() > 0 || !leading()) return;
      const { configVersion } = state();
      const instance = this.#port.propose({ kind: 'replaceStore', node, oldStoreId, newStoreId, configVersion });
      if (instance === null) return;
      log.info('registering a new store', { node, oldStoreId, newStoreId, instance });
      await conditions.wait(() => state().appliedIndex >= instance, clock.now() + RETRY_MS);
    } finally {
      hold(false);
    }
  }
}
