// Purges the old part of this node's log.

import { runTask } from '../../../base/background.ts';
import { type InstanceId, instanceId, type MonoMs, NO_INSTANCE, type NodeId } from '../../../base/brands.ts';
import { logBytesMax } from '../../../base/disk-budget.ts';
import { PhxError } from '../../../base/errors.ts';
import type { Clock, Logger } from '../../../base/ports.ts';
import { ruleHolds } from '../../../base/rules.ts';
import type { PurgeStatus } from '../../../proto/binlogsvr-types.ts';
import type { Needs } from '../peers/peer-transport.ts';
import { kindOf, memberAt, votersOf, votes } from '../state/membership.ts';
import type { NamedHold } from '../state/named-holds.ts';
import { stateFromJson } from '../state/state-machine.ts';
import type { ReplicatedState } from '../state/state-types.ts';
import { oldestXa } from '../state/unresolved-xa.ts';
import { firstRetained, type LogStore, type Sample } from '../store/store-port.ts';
import type { UpkeepPace } from '../upkeep-pace.ts';
import { AbsentMembers } from './absent-members.ts';
import { decidePurge, type Hold, leftBehindBy, type Need, type PurgePolicy } from './purge-policy.ts';

/** The pause between two slices of space reclamation. It leaves the disk to the writers. */
const SLICE_MS = 200;
/** The log can grow by this much between two decisions. */
const TIGHT_BYTES = 1024 ** 3;
/** The most holds that can be active at once. Further ones are refused. */
export const HOLDS_MAX = 16;
/** A hold that is not renewed expires after this time. */
export const HOLD_EXPIRY_MS = 3_600_000;

export type PurgerPort = Readonly<{
  self: NodeId;
  /** The incarnation of this process. */
  incarnation: number;
  clock: Clock;
  log: Logger;
  store: LogStore;
  policy: PurgePolicy;
  pace: UpkeepPace;
  state: () => ReplicatedState;
  /** The applied index of the newest state that was handed to the store. */
  savedIndex: () => InstanceId;
  /** Returns the free space on the store's disk. Without this, it is unlimited. */
  freeBytes?: (() => Promise<number>) | undefined;
  peersUp: () => readonly NodeId[];
  send: (to: NodeId, needs: Needs) => void;
  formatDescriptionOf: (file: NonNullable<ReplicatedState['file']>) => Promise<Uint8Array>;
  failed: (error: unknown) => void;
}>;

/** Protects the log from `from` on against purging, until it is released or goes HOLD_EXPIRY_MS without a renewal. */
export type PurgeHold = Readonly<{ renew(): void; release(): void }>;

/**
 * Purges this node's log as purge-policy.ts decides, and frees the disk space in slices. Every node tells the others
 * how much of the log its MySQL holds durably. Each node purges independently, so one that has just restarted may keep
 * more for a while.
 */
export class Purger {
  readonly #p: PurgerPort;
  readonly #heard = new Map<NodeId, Needs>();
  readonly #absent: AbsentMembers;
  readonly #own: DurableIndex;
  readonly #holds = new Map<object, Hold & { until: number }>();
  #heldBy = '';
  #bytes = 0;
  #capBytes: number;
  /** A small disk can fill between two decisions at the usual pace. A disk counts as small until it is measured. */
  #isTight: boolean;
  #toldAt: number = Number.NEGATIVE_INFINITY;
  #serial = 0;
  #decidedAt: number;
  #slicedAt = 0;
  /** True while the store may still hold data below the first retained instance. */
  #reclaim = true;
  #busy: Promise<void> | null = null;
  /** True while the local MySQL does not hold what `executed` was told, as during a clone. */
  lacksData = false;

  constructor(port: PurgerPort) {
    this.#p = port;
    this.#absent = new AbsentMembers(port.store);
    this.#own = new DurableIndex(port.pace);
    this.#capBytes = port.policy.capBytes;
    this.#isTight = port.freeBytes !== undefined;
    this.#decidedAt = port.clock.now();
  }

  /**
   * Records how much of the log the local MySQL has executed, or null if the node has no MySQL. Until the first call
   * the position is unknown.
   */
  executed(index: InstanceId | null): void {
    this.#own.note(index, this.#p.clock.now());
  }

  /**
   * Records a peer's report. A report that arrives after a newer one is ignored, because it may name a position that
   * has since been purged, and its node would then count as left behind.
   */
  heard(from: NodeId, needs: Needs): void {
    const last = this.#heard.get(from);
    if (last?.incarnation !== needs.incarnation || needs.serial >= last.serial) this.#heard.set(from, needs);
  }

  /** The first instance that has not been purged. */
  get firstRetained(): InstanceId {
    return firstRetained(this.#p.store.base);
  }

  /** The named holds that this node honours. A witness has no dump port and may have a small disk, so it has none. */
  get namedHolds(): readonly NamedHold[] {
    const state = this.#p.state();
    return memberAt(state, this.#p.self)?.kind === 'witness' ? [] : state.holds.list;
  }

  /** The cap that applies now, which is lower than the configured one if the disk is too small for that. */
  get capBytes(): number {
    return this.#capBytes;
  }

  /** @throws PhxError PURGED if `from` is already purged; BUSY if HOLDS_MAX holds are active */
  hold(name: string, from: InstanceId): PurgeHold {
    const { clock, store } = this.#p;
    if (from < firstRetained(store.base)) {
      throw new PhxError(
        'PURGED',
        `hold log for ${name}: the log begins at ${firstRetained(store.base)}, not at ${from}`,
      );
    }
    if (this.#holds.size >= HOLDS_MAX)
      throw new PhxError('BUSY', `hold log for ${name}: ${HOLDS_MAX} other holds are active`);
    const key = {};
    const renew = (): void => {
      this.#holds.set(key, { name, from, until: clock.now() + HOLD_EXPIRY_MS });
    };
    renew();
    return { renew, release: () => void this.#holds.delete(key) };
  }

  tick(now: MonoMs): void {
    const { peersUp, send, pace, incarnation } = this.#p;
    if (now - this.#toldAt >= pace.needsMs) {
      this.#toldAt = now;
      const executed = this.#own.at(now);
      this.#serial += 1;
      const more = { incarnation, serial: this.#serial, ...(this.lacksData && { lacksData: true }) };
      if (executed !== undefined) for (const peer of peersUp()) send(peer, { kind: 'needs', executed, ...more });
    }
    if (this.#busy !== null) return;
    if (now - this.#decidedAt >= (this.#isTight ? pace.needsMs : pace.purgeMs)) {
      this.#decidedAt = now;
      this.#work('decide', () => this.#decide(now));
    } else if (this.#reclaim && now - this.#slicedAt >= SLICE_MS) {
      this.#slicedAt = now;
      this.#work('reclaim', async () => {
        this.#reclaim = await this.#p.store.reclaim();
      });
    }
  }

  /**
   * Purges now what the policy allows, and waits until its space is free. It keeps `keepBytes` and `keepMs`, because
   * nothing else protects a reader without a hold, such as a standby cluster.
   */
  async purgeNow(): Promise<void> {
    const { clock, store } = this.#p;
    while (this.#busy !== null) await this.#busy;
    this.#work('decide', async () => {
      await this.#decide(clock.now());
      while (this.#reclaim && (await store.reclaim()));
    });
    await this.#busy;
  }

  status(): PurgeStatus {
    const { store, policy, clock } = this.#p;
    return {
      firstRetained: firstRetained(store.base),
      bytes: this.#bytes,
      ...policy,
      capBytes: this.#capBytes,
      heldBy: this.#heldBy,
      leftBehind: this.#leftBehind(clock.now()),
      needs: this.#needs(clock.now()).flatMap(({ node, executed }) => (executed === null ? [] : [{ node, executed }])),
    };
  }

  /** Waits for the purge or reclamation that is in progress. */
  async close(): Promise<void> {
    this.#reclaim = false;
    await this.#busy;
  }

  #work(part: 'decide' | 'reclaim', work: () => Promise<void>): void {
    const { failed, log } = this.#p;
    const unlessStoreFails = (error: unknown): void => {
      if (!(error instanceof PhxError && error.code === 'STORE_IO')) throw error;
      failed(error);
    };
    this.#busy = runTask(this.#p, { name: 'log_purge', part }, () => work().catch(unlessStoreFails)).then((reason) => {
      if (reason !== null) log.error('purge failed', { reason });
      this.#busy = null;
    });
  }

  /** Witnesses need no log, and the cluster does not promise to keep the log for a disconnected learner. */
  #needs(now: MonoMs): readonly Need[] {
    const { self, state, peersUp } = this.#p;
    const up = new Set(peersUp());
    const needs: Need[] = [];
    for (const member of state().members) {
      const { node } = member;
      if (kindOf(member) === 'witness') continue;
      if (kindOf(member) === 'learner' && node !== self && !up.has(node)) continue;
      const executed = node === self ? this.#own.at(now) : this.#heard.get(node)?.executed;
      const lacksData = node === self ? this.lacksData : this.#heard.get(node)?.lacksData === true;
      if (executed !== null) needs.push({ node, executed: executed ?? null, votes: votes(member), lacksData });
    }
    return needs;
  }

  #needsOfAbsent(now: MonoMs): readonly Need[] {
    const { self, peersUp } = this.#p;
    const up = new Set([self, ...peersUp()]);
    return this.#needs(now).filter(({ node }) => !up.has(node));
  }

  /** A node without a majority does not know how far the log has gone on without it. */
  #logEnd(now: MonoMs): InstanceId | null {
    const { self, state, peersUp } = this.#p;
    const voters = votersOf(state().members);
    const up = new Set([self, ...peersUp()]);
    if (voters.filter(({ node }) => up.has(node)).length * 2 <= voters.length) return null;
    const needs = this.#needs(now);
    // This node may itself have been away, and the position that it stores is not corrected later.
    if (needs.some(({ node }) => node !== self && up.has(node) && !this.#heard.has(node))) return null;
    return instanceId(Math.max(state().appliedIndex, ...needs.map(({ executed }) => executed ?? 0)));
  }

  /**
   * A peer that is connected follows the log in its own store, so it speaks for itself. This node counts with what its
   * MySQL has now, because the durable position is always some seconds old.
   */
  #leftBehind(now: MonoMs): readonly NodeId[] {
    const own = this.#needs(now).filter(({ node }) => node === this.#p.self);
    return leftBehindBy(instanceId(this.firstRetained - 1), [
      ...own.map((need) => ({ ...need, executed: this.#own.newest })),
      ...this.#needsOfAbsent(now).map((need) => this.#absent.placed(need)),
    ]);
  }

  async #decide(now: MonoMs, policy = this.#p.policy): Promise<void> {
    const { clock, store, pace, savedIndex, freeBytes, log } = this.#p;
    const from = firstRetained(store.base);
    this.#bytes = await store.bytesFrom(from);
    this.#capBytes = Math.min(policy.capBytes, logBytesMax(this.#bytes, (await freeBytes?.()) ?? Infinity));
    this.#isTight = this.#capBytes < policy.capBytes && this.#capBytes - this.#bytes < TIGHT_BYTES;
    for (const [key, hold] of this.#holds) if (hold.until <= now) this.#holds.delete(key);
    await this.#absent.keep(this.#needsOfAbsent(now), this.#logEnd(now));
    const last = savedIndex() - pace.purgeMargin;
    if (last < from) return;
    const agedBefore = clock.wall() - policy.keepMs;
    const has =
      (bytes: number) =>
      async ({ instance }: Sample): Promise<boolean> =>
        (await store.bytesFrom(instance)) >= bytes;
    const cut = async (holds: (sample: Sample) => Promise<boolean> | boolean): Promise<InstanceId> =>
      instanceId(((await this.#newestSample(from + 1, last + 1, holds))?.instance ?? 1) - 1);
    const decision = decidePurge({
      purged: instanceId(from - 1),
      aged: await cut(({ wallMs }) => wallMs !== undefined && wallMs <= agedBefore),
      sized: this.#bytes > policy.keepBytes ? await cut(has(policy.keepBytes)) : NO_INSTANCE,
      capped: this.#bytes > this.#capBytes ? await cut(has(this.#capBytes)) : NO_INSTANCE,
      needs: this.#needs(now),
      holds: [...this.#holds.values(), ...this.#heldByXa()],
      named: this.namedHolds,
    });
    this.#heldBy = decision.heldBy;
    const sample = await store.sampleAtOrBelow(instanceId(decision.upTo + 1));
    if (sample === null || sample.instance <= from) return;
    const before = this.#leftBehind(clock.now());
    await this.#purge(sample);
    const left = this.#leftBehind(clock.now()).filter((node) => !before.includes(node));
    if (left.length === 0) return;
    log.event('store', 'the log reached its size cap: lagging nodes are left behind and must be re-cloned', {
      nodes: left,
      upTo: sample.instance - 1,
    });
  }

  /**
   * When a replica's MySQL restarts, it loses its prepared XA transactions and their GTIDs, and it must get them from
   * the log again. So they are kept beyond any cap: the client may have been told that the transaction is prepared.
   */
  #heldByXa(): readonly Hold[] {
    const oldest = ruleHolds('purge-keeps-unresolved-xa') ? oldestXa(this.#p.state().xa) : null;
    return oldest === null
      ? []
      : [{ name: `XA transaction ${oldest.xid}, prepared and unresolved`, from: oldest.from }];
  }

  async #purge({ instance, json }: Sample): Promise<void> {
    const { store, log, formatDescriptionOf } = this.#p;
    const { file } = stateFromJson(json);
    const event = file === null ? new Uint8Array(0) : await formatDescriptionOf(file);
    const appliedIndex = instanceId(instance - 1);
    await store.purge({ appliedIndex, json, formatDescription: Buffer.from(event).toString('base64') });
    this.#bytes = await store.bytesFrom(instance);
    log.info('log purged', { upTo: appliedIndex, bytes: this.#bytes });
    this.#reclaim = true;
  }

  /** Finds the newest sample in [low, high] for which `holds` is true. Once false, `holds` must stay false. */
  async #newestSample(
    low: number,
    high: number,
    holds: (sample: Sample) => Promise<boolean> | boolean,
  ): Promise<Sample | null> {
    let best: Sample | null = null;
    while (low <= high) {
      const middle = Math.floor((low + high) / 2);
      const sample = await this.#p.store.sampleAtOrBelow(instanceId(middle));
      if (sample === null || sample.instance < low) low = middle + 1;
      else if (await holds(sample)) {
        best = sample;
        low = middle + 1;
      } else high = sample.instance - 1;
    }
    return best;
  }
}

/** Tracks the position that MySQL had executed `durableMs` ago and has not lost since. */
class DurableIndex {
  readonly #pace: UpkeepPace;
  #seen: { at: MonoMs; index: InstanceId }[] = [];
  #durable: InstanceId | null | undefined;
  /** The position that was noted last, whether it is durable or not. */
  newest: InstanceId | null = null;

  constructor(pace: UpkeepPace) {
    this.#pace = pace;
  }

  note(index: InstanceId | null, now: MonoMs): void {
    this.newest = index;
    const last = this.#seen.at(-1);
    if (index === null) {
      this.#seen = [];
      this.#durable = null;
      return;
    }
    // After a machine crash, MySQL can come back at an earlier position.
    if (last !== undefined && index < last.index) this.#seen = [];
    if (this.#durable === null) this.#durable = undefined;
    else if (this.#durable !== undefined && index < this.#durable) this.#durable = index;
    if (this.#seen.length === 0 || (last !== undefined && now - last.at >= this.#pace.needsMs))
      this.#seen.push({ at: now, index });
  }

  /** Returns undefined if no durable position is known yet, and null if the node has no MySQL. */
  at(now: MonoMs): InstanceId | null | undefined {
    while (this.#seen.length > 0 && now - (this.#seen[0] as { at: MonoMs }).at >= this.#pace.durableMs) {
      this.#durable = (this.#seen.shift() as { index: InstanceId }).index;
    }
    return this.#durable;
  }
}
