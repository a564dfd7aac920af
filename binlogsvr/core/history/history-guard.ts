// Keeps this node apart from other histories and from its own original (docs/SAFETY.md, I10).

import type { MonoMs, NodeId } from '../../../base/brands.ts';
import {
  conflict,
  type Extent,
  type History,
  type Standing,
  standingOf,
  storesOf,
} from '../../../base/history/lineage.ts';
import type { Clock, Logger } from '../../../base/ports.ts';
import { ruleHolds } from '../../../base/rules.ts';
import { nodeList } from '../../../base/text/wording.ts';
import type { HistoryView } from '../../../proto/binlogsvr-types.ts';
import type { PeerHello, Refusal } from '../peers/peer-transport.ts';
import { wasRemoved } from '../state/membership.ts';
import type { ReplicatedState } from '../state/state-types.ts';
import type { Member } from '../state/values.ts';
import { DEFAULT_PACE, type UpkeepPace } from '../upkeep-pace.ts';
import { CopyCheck, type CopyCheckOptions } from './copy-check.ts';
import { OtherHistories } from './other-histories.ts';
import { lineageOf, OwnData } from './own-data.ts';
import { Twins, type TwinsPort } from './twins.ts';

/** A node that has moved looks for its original this often, until the log has its new address. */
const LOOK_MS = 2_000;

export type HistoryOptions = CopyCheckOptions &
  Readonly<{
    clock: Clock;
    log: Logger;
    pace?: UpkeepPace | undefined;
    /** The note in the data directory when this process starts. */
    dataNote?: string | undefined;
  }>;

export type HistoryPort = TwinsPort &
  Readonly<{
    self: Member;
    state: () => ReplicatedState;
    /** The stores that have bootstrapped the cluster, once all of them have agreed. */
    founders: () => readonly Member[];
    hellos: () => readonly PeerHello[];
    quorum: () => boolean;
    announce: () => void;
    /** Ends all connections to peers for good. */
    disconnect: () => void;
    changed: () => void;
    failed: (error: unknown) => void;
  }>;

export type LoadedHistory = Readonly<{ others: OtherHistories; copy: CopyCheck }>;

function standingInHello({ storeId, lineages = [], members = [], founders, founded }: PeerHello): Standing {
  return { lineages, stores: storesOf(storeId, members.length === 0 && founded ? founders : members) };
}

export class HistoryGuard {
  readonly data: OwnData;
  readonly twins: Twins;
  readonly #options: HistoryOptions;
  readonly #port: HistoryPort;
  readonly #others: OtherHistories;
  readonly #copy: CopyCheck;
  /** The connected peers that this log has diverged from since their hello. Their connections are about to end. */
  readonly #parted = new Set<NodeId>();
  #history: History;
  #present = '';
  #lookAt: number;
  /** True from the first meeting with another history until the leader has added a mark. */
  wantsMark = false;
  /** An operator has chosen another history, and this store is about to be set aside. */
  isGivenUp = false;

  constructor(options: HistoryOptions, { others, copy }: LoadedHistory, port: HistoryPort) {
    this.#options = options;
    this.#port = port;
    this.#others = others;
    this.#copy = copy;
    this.#history = port.state().history;
    this.#lookAt = options.clock.now() + LOOK_MS;
    this.data = new OwnData(options.dataNote ?? '', (options.pace ?? DEFAULT_PACE).floorsMs);
    this.twins = new Twins(port);
  }

  /** A node that has moved looks for its original here, before it has said anything to a peer. */
  static async load(options: HistoryOptions, state: ReplicatedState): Promise<LoadedHistory> {
    const copy = await CopyCheck.load(options);
    const reason = copy.reason === '' ? await copy.look(state) : '';
    if (reason !== '') await recordCopy(copy, reason, options.log);
    return { copy, others: await OtherHistories.load(options.store) };
  }

  get isCopy(): boolean {
    return this.#copy.reason !== '';
  }

  /** The fields of this node's hello. */
  get hello(): Required<Pick<PeerHello, 'lineages' | 'extent' | 'hasMoved'>> {
    const state = this.#port.state();
    const awaited = this.data.awaited(state);
    const { lineages } = standingOf(lineageOf(state), awaited, storesOf(this.#port.self.storeId, state.members));
    return { lineages, extent: (lineages.length > 1 && awaited) || this.extent, hasMoved: this.#copy.hasMoved(state) };
  }

  get extent(): Extent {
    const { gtidSet, lastCommitAt } = this.#port.state();
    return { transactions: gtidSet.count(), lastCommitAt };
  }

  /** Returns the reason to refuse this peer, or null. */
  objection(hello: PeerHello): string | null {
    const { node } = hello;
    // A peer that has set its own store aside a little sooner would fetch this history again, and later pass it back.
    if (this.isGivenUp) return `node ${this.#port.self.node} is setting its history aside`;
    const twin = ruleHolds('copy-stands-still') ? this.twins.objection(hello, this.#options.clock.now()) : null;
    if (twin !== null) return twin;
    if (this.#meets(hello)) return `node ${node} has another history than node ${this.#port.self.node}`;
    // A node that is behind a fork fits both sides, and must follow only one.
    const rival = this.#port
      .hellos()
      .find((each) => each.node !== node && conflict(standingInHello(each), standingInHello(hello)));
    if (rival !== undefined) return `node ${node} has another history than node ${rival.node}, which this node follows`;
    this.#parted.delete(node);
    this.#others.admitted(node);
    return null;
  }

  /** False for a peer whose messages must be dropped. */
  listensTo(node: NodeId): boolean {
    return !this.#parted.has(node) && !this.isCopy;
  }

  /** Handles a peer's refusal, and returns the part of it that this node may act on. */
  refusedBy(peer: PeerHello, { seen, removed, twin }: Refusal): Pick<Refusal, 'seen' | 'removed'> {
    const state = this.#port.state();
    const differs = this.#meets(peer);
    const isMember = standingInHello(peer).stores.length > 0 && !wasRemoved(state, peer.node, peer.storeId);
    const hasMoved = this.#copy.hasMoved(state);
    if (twin) this.#becomeCopy(`node ${peer.node} is connected to the original node ${this.#port.self.node}`);
    else if (seen !== null && !differs && hasMoved && !ruleHolds('a-copy-has-seen-its-original'))
      this.#becomeCopy(`the original node ${this.#port.self.node} has run since this data was copied`);
    if (!ruleHolds('only-a-member-is-believed')) return { seen, removed };
    // A store that force-quorum has given up may have gone further than the survivors, and must still learn of that.
    const isSameFounding =
      (peer.lineages?.[0]?.id || state.history.id) === (state.history.id || peer.lineages?.[0]?.id);
    const isBelieved = isMember && peer.hasMoved !== true && !this.isCopy;
    // A node that has moved may be a copy, which with a new store would take its original's place among the old peers.
    // So it believes the peers that are where its own configuration has them, whether those have moved with it or not.
    const isNeighbour = hasMoved ? this.#copy.isAsConfigured(peer) : null;
    const hasGoneBack = isNeighbour === null ? isBelieved : isNeighbour && isMember && !this.isCopy;
    return {
      seen: hasGoneBack && !differs ? seen : null,
      removed: removed && isBelieved && (!differs || isSameFounding),
    };
  }

  /** Must be called after each applied value and each snapshot. */
  applied(state: ReplicatedState): void {
    if (state.history === this.#history) return;
    this.#history = state.history;
    for (const hello of this.#port.hellos()) if (this.#meets(hello)) this.#parted.add(hello.node);
    this.#port.announce();
  }

  /** Takes the note that the agent has reported. */
  noted(text: string): void {
    const awaited = this.data.awaited(this.#port.state());
    if (this.data.noted(text) && (awaited ?? this.data.awaited(this.#port.state())) !== null) this.#port.announce();
  }

  tick(now: MonoMs): void {
    const present = this.#others.present(now).join();
    if (present !== this.#present) this.#port.changed();
    this.#present = present;
    if (now < this.#lookAt || this.isCopy) return;
    this.#lookAt = Number.POSITIVE_INFINITY;
    void this.#copy.look(this.#port.state()).then((reason) => {
      this.#lookAt = this.#options.clock.now() + LOOK_MS;
      if (reason !== '' && this.#copy.hasMoved(this.#port.state())) this.#becomeCopy(reason);
    });
  }

  /** Ends the alarm about the histories that were met, because an operator has chosen this one. */
  async forgetOthers(): Promise<void> {
    await this.#others.forget();
    this.#port.changed();
  }

  /**
   * Takes an operator's word that this node is no copy, unless an original answers now. Returns the reason for a refusal,
   * or ''. The next process goes on as the node, and looks for an original like any other.
   */
  async withdrawCopy(checkOnly: boolean): Promise<string> {
    const evidence = await this.#copy.look(this.#port.state());
    if (evidence !== '' || checkOnly) return evidence;
    await this.#copy.withdraw();
    this.#options.log.event('store', 'an operator has said that this node is no copy, so this process restarts');
    return '';
  }

  view(): Omit<HistoryView, 'givesUp'> {
    const state = this.#port.state();
    return {
      ...state.history,
      storeId: this.#port.self.storeId,
      awaits: this.data.awaited(state),
      ...this.#trouble(state),
      note: this.data.wanted(state, this.#options.clock.now()),
      others: this.#others.list,
    };
  }

  #trouble(state: ReplicatedState): Pick<HistoryView, 'trouble' | 'why'> {
    if (this.isCopy) return { trouble: 'copy', why: `this node is a copy: ${this.#copy.reason}` };
    if (this.data.differs(state) && ruleHolds('other-history-is-kept'))
      return { trouble: 'data', why: "this node's MySQL data has another history than its log" };
    const others = this.#others.present(this.#options.clock.now());
    if (others.length === 0 || this.#port.quorum()) return { trouble: '', why: '' };
    return { trouble: 'minority', why: `this node has another history than ${nodeList(others)}, and no majority` };
  }

  /** Returns true if the peer has another history. A store that the log has removed raises no alarm. */
  #meets(hello: PeerHello): boolean {
    const { self, state, founders, changed, failed } = this.#port;
    const { members, baseline, removed } = state();
    const stores = storesOf(self.storeId, baseline === null ? founders() : [...members, ...removed]);
    if (!conflict({ lineages: this.hello.lineages, stores }, standingInHello(hello))) return false;
    const { node, storeId, lineages = [], extent = { transactions: 0, lastCommitAt: 0 } } = hello;
    if (wasRemoved(state(), node, storeId) && hello.members?.some((member) => member.storeId === self.storeId))
      return true;
    const { clock, log } = this.#options;
    if (!this.#others.present(clock.now()).includes(node)) {
      log.event('store', `node ${node} has another history, so the two nodes refuse each other`, {
        peer: node,
        transactions: extent.transactions,
      });
      this.wantsMark = true;
    }
    this.#others.met(node, storeId, lineages.at(-1)?.id ?? '', extent, clock.now()).catch(failed);
    changed();
    return true;
  }

  #becomeCopy(reason: string): void {
    if (this.isCopy || !ruleHolds('copy-stands-still')) return;
    recordCopy(this.#copy, reason, this.#options.log).catch(this.#port.failed);
    this.#port.disconnect();
    this.#port.changed();
  }
}

function recordCopy(copy: CopyCheck, reason: string, log: Logger): Promise<void> {
  log.event('store', 'this node is a copy, so it stands still', { reason });
  return copy.found(reason);
}
