import type { InstanceId, NodeId } from '../../base/brands.ts';
import { reasonOf } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { Conditions } from '../conditions.ts';
import type { ReplicatedState } from '../state/state-types.ts';
import type { LogValue, Member } from '../state/values.ts';

/** A fresh store further behind than this is not worth stopping the pipeline for yet. */
const LAG_MAX = 64;
/** Draining the pipeline, and waiting for the fresh store, take at most this each; then it is held until the value is applied, RETRY_MS at most. */
const HOLD_MS = 500;
const RETRY_MS = 2000;
/** Those who lack something are asked this often how far they are. */
const ASK_MS = 20;

export type ReplacerPort = Readonly<{
  self: NodeId;
  clock: Clock;
  log: Logger;
  conditions: Conditions;
  state: () => ReplicatedState;
  leading: () => boolean;
  chosenUpTo: () => number;
  /** Own proposals under way. */
  inFlight: () => number;
  /** Store id of the peer's present connection, or null. */
  storeOf: (node: NodeId) => string | null;
  /** How far the store of that connection said it is, durably. */
  peerChosen: (node: NodeId) => number;
  /** Makes the peer say how far it is. */
  ask: (node: NodeId) => void;
  /** Nothing new is proposed while held. */
  hold: (held: boolean) => void;
  /** Proposes past the hold. */
  propose: (value: LogValue) => InstanceId | null;
}>;

/** A member that is connected with another store than the log names, one that has nearly caught up; null: there is none. */
export function waitingStore(
  port: Pick<ReplacerPort, 'self' | 'state' | 'storeOf' | 'peerChosen' | 'chosenUpTo'>,
): Readonly<{ member: Member; fresh: string }> | null {
  const { self, state, storeOf, peerChosen, chosenUpTo } = port;
  for (const member of state().members) {
    const fresh = storeOf(member.node);
    if (fresh === null || member.node === self || fresh === member.storeId) continue;
    if (peerChosen(member.node) + LAG_MAX >= chosenUpTo()) return { member, fresh };
  }
  return null;
}

/**
 * Waits until `done`, or `deadline` (monotonic ms), and tells whether it is. Those `lacking` are asked again and again how far they are: the word
 * that something is chosen, or their disk, may be slower than the question, and nobody says by itself that it has got further.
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

/** On the leader: binds a node's fresh store as its acceptor once that has caught up (docs/SCHEDULES.md 6). */
export class StoreReplacer {
  readonly #p: ReplacerPort;
  #busy = false;
  #notBefore = 0;

  constructor(port: ReplacerPort) {
    this.#p = port;
  }

  get busy(): boolean {
    return this.#busy;
  }

  tick(now: number): void {
    if (!this.#p.leading() || this.#busy || now < this.#notBefore) return;
    const waiting = waitingStore(this.#p);
    if (waiting === null) return;
    const { member, fresh } = waiting;
    this.#busy = true;
    void this.#replace(member, fresh)
      .catch((error: unknown) => {
        this.#p.log.warn('binding a fresh store failed', { node: member.node, reason: reasonOf(error) });
      })
      .finally(() => {
        this.#busy = false;
        this.#notBefore = this.#p.clock.now() + RETRY_MS;
      });
  }

  /**
   * Anything chosen so far may have been chosen by the vote of the lost store: the fresh one must hold all of it before
   * it counts. So the pipeline is drained, and the fresh store asked until it has everything.
   */
  async #replace(member: Member, newStoreId: string): Promise<void> {
    const { clock, conditions, state, leading, chosenUpTo, inFlight, storeOf, peerChosen, hold, log } = this.#p;
    const { node, storeId: oldStoreId } = member;
    hold(true);
    try {
      await conditions.wait(() => inFlight() === 0 || !leading(), clock.now() + HOLD_MS);
      if (inFlight() > 0 || !leading()) return;
      const upTo = chosenUpTo();
      const caughtUp = (): boolean => peerChosen(node) >= upTo;
      if (!(await askUntil(this.#p, () => [member], caughtUp, clock.now() + HOLD_MS))) return;
      if (storeOf(node) !== newStoreId || chosenUpTo() !== upTo || inFlight() > 0 || !leading()) return;
      const { configVersion } = state();
      const instance = this.#p.propose({ kind: 'replaceStore', node, oldStoreId, newStoreId, configVersion });
      if (instance === null) return;
      log.info('binding a fresh store', { node, oldStoreId, newStoreId, instance });
      await conditions.wait(() => state().appliedIndex >= instance, clock.now() + RETRY_MS);
    } finally {
      hold(false);
    }
  }
}
