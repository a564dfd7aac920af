// Repairs damaged values in this node's store with the help of its peers.

import type { InstanceId, NodeId } from '../../../base/brands.ts';
import { PhxError, reasonOf } from '../../../base/errors.ts';
import type { Clock, Logger } from '../../../base/ports.ts';
import type { Conditions } from '../conditions.ts';
import type { Voting } from '../members/voting.ts';
import { CHOSEN_BALLOT, type Holding, type ValueBytes } from '../paxos/types.ts';
import type { PeerMessage, Recall, Recalled } from '../peers/peer-transport.ts';
import { firstRetained, type LogStore, type Remains } from '../store/store-port.ts';
import type { AppliedLog } from './applied-log.ts';
import { type Heard, type Proof, proveValue } from './value-proof.ts';

/** A reader waits this long for a repair. Then it gets an error that says why it must retry. */
const REPAIR_MS = 1000;
/** Peers are asked again at this interval, because they may have learned more and a request may be lost. */
const ASK_AGAIN_MS = 500;
/** The most repairs that can be pending at once. A reader of a further damaged value is told to retry. */
export const REPAIRS_MAX = 16;
/** The most requests from peers that are served at once. Further ones are dropped, and the peer asks again. */
const ANSWERS_MAX = 16;

export type ValueRepairPort = Readonly<{
  clock: Clock;
  log: Logger;
  conditions: Conditions;
  store: LogStore;
  applied: () => AppliedLog;
  appliedIndex: () => InstanceId;
  peersUp: () => readonly NodeId[];
  voting: Pick<Voting, 'self' | 'votersAt'>;
  /** Returns what the acceptor holds for an instance that is not applied yet. */
  holding: (instance: InstanceId) => Holding;
  send: (to: NodeId, message: PeerMessage) => void;
  failed: (error: unknown) => void;
}>;

class PendingRepair {
  readonly instance: InstanceId;
  own: Remains | null = null;
  readonly heard = new Map<NodeId, Heard>();
  askedAt = Number.NEGATIVE_INFINITY;
  waitsFor = 'its peers';
  state: 'wanted' | 'storing' | 'done' = 'wanted';

  constructor(instance: InstanceId) {
    this.instance = instance;
  }
}

/**
 * Repairs damaged values in this node's store, and answers the peers' requests about theirs. A repair stays pending
 * until the value is proven (value-proof.ts), even if the reader that started it has gone. The node waits for as many
 * peers as the proof needs.
 *
 *   read: STORE_CORRUPT ──► wanted ──every 500 ms, and on a new connection──► recall ──► peers
 *                             │ ▲                                                          │
 *                             │ └──────────── not proven yet ◄──── recalled ◄──────────────┘
 *                             └──proven──► storing ──on disk──► done: readers continue
 */
export class ValueRepair {
  readonly #p: ValueRepairPort;
  readonly #wanted = new Map<InstanceId, PendingRepair>();
  #answering = 0;

  constructor(port: ValueRepairPort) {
    this.#p = port;
  }

  /** Describes each damaged value and what its repair waits for. It is '' if there is none. */
  get status(): string {
    return [...this.#wanted.values()].map(({ instance, waitsFor }) => describe(instance, waitsFor)).join('; ');
  }

  /**
   * Resolves when the value is repaired.
   * @throws PhxError STORE_CORRUPT if that takes longer than REPAIR_MS. The repair then stays pending.
   */
  async repair(instance: InstanceId): Promise<void> {
    const { clock, conditions } = this.#p;
    const wanted = this.#wanted.get(instance) ?? this.#want(instance);
    if (await conditions.wait(() => wanted.state === 'done', clock.now() + REPAIR_MS)) return;
    throw corrupt(describe(instance, wanted.waitsFor));
  }

  /** Handles a peer's request or reply. `storeId` identifies the sender's store. */
  message(from: NodeId, storeId: string, message: Recall | Recalled): void {
    if (message.kind === 'recall') void this.#answer(from, message.instance);
    else this.#heard(message.instance, { node: from, storeId, holding: message.holding });
  }

  peerUp(): void {
    for (const wanted of this.#wanted.values()) this.#ask(wanted);
  }

  tick(now: number): void {
    const first = firstRetained(this.#p.store.base);
    for (const wanted of this.#wanted.values()) {
      if (wanted.instance < first) this.#wanted.delete(wanted.instance);
      else if (now - wanted.askedAt >= ASK_AGAIN_MS) this.#ask(wanted);
    }
  }

  #want(instance: InstanceId): PendingRepair {
    if (this.#wanted.size >= REPAIRS_MAX)
      throw corrupt(`log entry ${instance} is bad; ${REPAIRS_MAX} others are already being repaired`);
    this.#p.log.warn('a value in the store is damaged, asking the peers for it', { instance });
    const wanted = new PendingRepair(instance);
    this.#wanted.set(instance, wanted);
    this.#ask(wanted);
    this.#p.store.remains(instance).then(
      (own) => {
        wanted.own = own;
        this.#tryToProve(wanted);
      },
      (error: unknown) =>
        this.#p.log.error('cannot read the rest of a damaged record', { instance, reason: reasonOf(error) }),
    );
    return wanted;
  }

  #ask(wanted: PendingRepair): void {
    if (wanted.state !== 'wanted') return;
    const { instance } = wanted;
    wanted.askedAt = this.#p.clock.now();
    for (const peer of this.#p.peersUp()) this.#p.send(peer, { kind: 'recall', instance });
  }

  #heard(instance: InstanceId, heard: Heard): void {
    const wanted = this.#wanted.get(instance);
    if (wanted === undefined) return;
    // An earlier reply from the same store stays true, so 'unknown' does not replace it.
    const before = wanted.heard.get(heard.node);
    if (heard.holding.kind === 'unknown' && before?.storeId === heard.storeId) return;
    wanted.heard.set(heard.node, heard);
    this.#tryToProve(wanted);
  }

  #tryToProve(wanted: PendingRepair): void {
    if (wanted.state !== 'wanted') return;
    const { instance, own, heard } = wanted;
    const { self } = this.#p.voting;
    const proof = proveValue({ self, voters: this.#p.voting.votersAt(instance), own, heard: [...heard.values()] });
    if ('waitsFor' in proof) wanted.waitsFor = proof.waitsFor;
    else void this.#store(wanted, proof);
  }

  async #store(wanted: PendingRepair, { value, by, because }: Extract<Proof, { value: ValueBytes }>): Promise<void> {
    const { store, log, conditions, clock, failed } = this.#p;
    const { instance } = wanted;
    wanted.state = 'storing';
    try {
      await store.repair({ instance, ballot: CHOSEN_BALLOT, value });
    } catch (error) {
      failed(error);
      return;
    }
    wanted.state = 'done';
    this.#wanted.delete(instance);
    log.event('store', 'a damaged value in the store was repaired', { instance, repairedBy: by, because });
    conditions.poke(clock.now());
  }

  async #answer(to: NodeId, instance: InstanceId): Promise<void> {
    if (this.#answering >= ANSWERS_MAX) return;
    this.#answering += 1;
    try {
      this.#p.send(to, { kind: 'recalled', instance, holding: await this.#holding(instance) });
    } catch (error) {
      this.#p.log.error('read log for a peer failed', { peer: to, instance, reason: reasonOf(error) });
    } finally {
      this.#answering -= 1;
    }
  }

  async #holding(instance: InstanceId): Promise<Holding> {
    const { applied, appliedIndex, holding } = this.#p;
    if (instance > appliedIndex()) return holding(instance);
    const value = await applied().intact(instance);
    return value === null ? { kind: 'unknown' } : { kind: 'chosen', value };
  }
}

const describe = (instance: InstanceId, waitsFor: string): string =>
  `the stored value of log entry ${instance} is bad and waits for ${waitsFor}`;

function corrupt(reason: string): PhxError {
  return new PhxError('STORE_CORRUPT', `read log: ${reason}`, {
    hint: 'the node repairs the value by itself once enough nodes are up, and nothing is served in its place; check the other nodes and this disk',
  });
}
