/**
 * Creates, moves and releases the named holds. They are part of the replicated state, so every node's purger honours
 * them from its start on, whichever node the reader uses and whichever node is master.
 *
 *   a consumer reads at any node ──► that node reports its position ──► the master writes it into the log
 *   any other reader ──► HoldLog at the master's node ────────────────► the master writes it into the log
 */

import { cdcAccountOfHold } from '../../../base/accounts.ts';
import { runTask } from '../../../base/background.ts';
import { type InstanceId, instanceId, type MonoMs, type NodeId } from '../../../base/brands.ts';
import { PhxError } from '../../../base/errors.ts';
import type { Clock, Logger } from '../../../base/ports.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import type { HoldLogRequest, LogHoldStatus, MemberOutcome } from '../../../proto/binlogsvr-types.ts';
import { votersOf } from '../state/membership.ts';
import type { NamedHold } from '../state/named-holds.ts';
import type { Applied, ReplicatedState } from '../state/state-types.ts';
import type { LogValue } from '../state/values.ts';
import { firstRetained, type LogStore } from '../store/store-port.ts';
import type { UpkeepPace } from '../upkeep-pace.ts';
import type { AppliedLog } from './applied-log.ts';
import { type Consumers, nextAfter } from './consumers.ts';
import type { Purger } from './purger.ts';

/** The holds are part of every saved state, so their number and their names are bounded. */
export const NAMED_HOLDS_MAX = 32;
const NAME = /^[\w.:-]{1,64}$/;

/**
 * What a consumer was sent may still wait in socket buffers and in its own queue, for any length of time. So its hold
 * also keeps this much of the log before its position, or the given share of a small cap.
 */
const BUFFERED_BYTES_MAX = 64 * 1024 * 1024;
const BUFFERED_OF_CAP = 1 / 16;
const PROPOSE_MS = 5_000;

export type HoldKeeperPort = Readonly<{
  self: NodeId;
  clock: Clock;
  log: Logger;
  store: LogStore;
  pace: UpkeepPace;
  consumers: Consumers;
  state: () => ReplicatedState;
  applied: () => AppliedLog;
  purger: Pick<Purger, 'capBytes' | 'namedHolds'>;
  leading: () => boolean;
  propose: (value: LogValue, timeoutMs: number) => Promise<Applied>;
}>;

type Edit = (holds: readonly NamedHold[]) => Promise<readonly NamedHold[]>;

export class HoldKeeper {
  readonly #port: HoldKeeperPort;
  readonly #heard = new Map<NodeId, Readonly<{ at: MonoMs; holds: readonly NamedHold[] }>>();
  #status: readonly LogHoldStatus[] = [];
  #polledAt: number = Number.NEGATIVE_INFINITY;
  #movedAt: number;
  #measuring: Promise<void> | null = null;
  #moving = false;
  /** Changes are made one at a time, because each names the version that it replaces. */
  #changes: Promise<unknown> = Promise.resolve();

  constructor(port: HoldKeeperPort) {
    this.#port = port;
    this.#movedAt = port.clock.now();
  }

  /**
   * Keeps every transaction that is not in `gtidSet` under this name, or releases the hold. Only the master's node
   * accepts it.
   * @throws PhxError GTID_INVALID; TIMEOUT or UNAVAILABLE if the outcome is unknown. The call can be repeated.
   */
  async change({ name, gtidSet, release }: HoldLogRequest, timeoutMs: number): Promise<MemberOutcome> {
    if (!NAME.test(name)) {
      return this.#outcome('MEMBER_REFUSED', "a hold's name has up to 64 letters, digits and the characters _ . : -");
    }
    const has = GtidSet.parse(gtidSet);
    return this.#edit(timeoutMs, async (holds) => {
      const others = holds.filter((hold) => hold.name !== name);
      if (release) return others;
      if (others.length >= NAMED_HOLDS_MAX)
        throw new PhxError('MEMBER_REFUSED', `the log already has ${NAMED_HOLDS_MAX} holds, which is the limit`);
      const next = await this.#firstMissing(has);
      const hold = await this.#withBuffered({ name, from: next, next });
      return [...others, hold].sort((a, b) => (a.name < b.name ? -1 : 1));
    });
  }

  /** What the consumers at this node need of their holds. The peers are told of it. */
  report(): readonly NamedHold[] {
    const { state, consumers } = this.#port;
    return state().holds.list.flatMap(({ name }) => {
      const user = cdcAccountOfHold(name);
      const needs = user === null ? [] : consumers.needsOf(user);
      return earliest(needs.map(({ next, resume }) => ({ name, from: resume, next }))) ?? [];
    });
  }

  heard(from: NodeId, holds: readonly NamedHold[]): void {
    this.#heard.set(from, { at: this.#port.clock.now(), holds });
  }

  /** The holds as they were measured within the last second. */
  status(): readonly LogHoldStatus[] {
    const measured = new Map(this.#status.map((hold) => [hold.name, hold]));
    return this.#port.purger.namedHolds.map(
      ({ name }) => measured.get(name) ?? { name, behindBytes: 0, cutOff: false },
    );
  }

  tick(now: MonoMs): void {
    const { pace, consumers, state, leading } = this.#port;
    if (now - this.#polledAt < pace.needsMs) return;
    this.#polledAt = now;
    consumers.note(now);
    const hasHolds = state().holds.list.length > 0;
    if (!hasHolds) this.#status = [];
    if (!hasHolds && consumers.isEmpty) return;
    this.#measuring ??= runTask(this.#port, 'consumer_lag', () => this.#measure()).then(() => {
      this.#measuring = null;
    });
    if (!hasHolds || this.#moving || !leading() || now - this.#movedAt < pace.purgeMs) return;
    this.#movedAt = now;
    this.#moving = true;
    void runTask(this.#port, 'consumer_positions', () => this.#edit(PROPOSE_MS, (holds) => this.#moved(holds))).then(
      () => {
        this.#moving = false;
      },
    );
  }

  /** Waits until the store is no longer being read. */
  async close(): Promise<void> {
    await Promise.all([this.#measuring, this.#changes]);
  }

  async #measure(): Promise<void> {
    const { consumers, purger, store, log } = this.#port;
    await consumers.measure();
    const measured: LogHoldStatus[] = [];
    for (const { name, next } of purger.namedHolds) {
      const cutOff = next < firstRetained(store.base);
      measured.push({ name, behindBytes: await store.bytesFrom(next), cutOff });
      if (cutOff && this.#status.some((before) => before.name === name && !before.cutOff))
        log.event('store', `the log that the hold ${name} needs was purged`, { hold: name, next });
    }
    this.#status = measured;
  }

  /** Moves each hold to the earliest position that a node reports for it. A hold without a report stays. */
  async #moved(holds: readonly NamedHold[]): Promise<readonly NamedHold[]> {
    const { clock, pace } = this.#port;
    const recent = [...this.#heard.values()].filter(({ at }) => clock.now() - at < pace.purgeMs);
    const reports = [...this.report(), ...recent.flatMap((heard) => heard.holds)];
    const moved: NamedHold[] = [];
    for (const hold of holds) {
      const reported = earliest(reports.filter(({ name }) => name === hold.name));
      moved.push(reported === null ? hold : await this.#withBuffered(reported));
    }
    return moved;
  }

  /** Extends a consumer's hold back over what may still be buffered. */
  async #withBuffered(hold: NamedHold): Promise<NamedHold> {
    const { store, purger } = this.#port;
    if (cdcAccountOfHold(hold.name) === null) return hold;
    const buffered = Math.min(BUFFERED_BYTES_MAX, purger.capBytes * BUFFERED_OF_CAP);
    const wanted = (await store.bytesFrom(hold.next)) + buffered;
    let low: number = Math.min(firstRetained(store.base), hold.from);
    let high: number = hold.from;
    while (low < high) {
      const middle = Math.ceil((low + high) / 2);
      if ((await store.bytesFrom(instanceId(middle))) >= wanted) low = middle;
      else high = middle - 1;
    }
    return { ...hold, from: instanceId(low) };
  }

  /** Where a reader that has these GTIDs continues, or the start of the retained log if it needs purged ones. */
  async #firstMissing(has: GtidSet): Promise<InstanceId> {
    const { applied, state, store } = this.#port;
    try {
      return nextAfter((await applied().sampleFor(has, state())).state);
    } catch (error) {
      if (error instanceof PhxError && error.code === 'PURGED') return firstRetained(store.base);
      throw error;
    }
  }

  #edit(timeoutMs: number, edit: Edit): Promise<MemberOutcome> {
    const outcome = this.#changes
      .then(() => this.#write(timeoutMs, edit))
      .catch((error: unknown) => {
        if (!(error instanceof PhxError) || !NOTHING_DONE.has(error.code)) throw error;
        return this.#outcome(error.code, error.message);
      });
    this.#changes = outcome.catch(() => {});
    return outcome;
  }

  async #write(timeoutMs: number, edit: Edit): Promise<MemberOutcome> {
    const { state, leading, propose } = this.#port;
    if (!leading()) return this.#outcome('NOT_LEADER', 'this node is not the master');
    const { holds } = state();
    const list = await edit(holds.list);
    if (JSON.stringify(list) === JSON.stringify(holds.list)) return this.#outcome('', '');
    const { code, reason } = await propose({ kind: 'setHolds', version: holds.version, list }, timeoutMs);
    return this.#outcome(code ?? '', reason);
  }

  /** `code` is '' if the change was accepted. */
  #outcome(code: string, reason: string): MemberOutcome {
    const { self, state } = this.#port;
    const { appliedIndex: instance, epoch, appendSeq, configVersion, open, master, members } = state();
    const ask = code === 'NOT_LEADER' && open && master !== self ? master : 0;
    const voters = votersOf(members).length;
    return { accepted: code === '', code, reason, instance, epoch, appendSeq, configVersion, voters, ask };
  }
}

/** These error codes mean that nothing was changed and nothing will be. */
const NOTHING_DONE: ReadonlySet<string> = new Set(['MEMBER_REFUSED', 'NOT_LEADER', 'BUSY']);

/** Merges reports of one hold into the one that covers them all, or returns null if there are none. */
function earliest(reports: readonly NamedHold[]): NamedHold | null {
  const [first] = reports;
  if (first === undefined) return null;
  const least = (key: 'from' | 'next'): InstanceId => instanceId(Math.min(...reports.map((report) => report[key])));
  return { name: first.name, from: least('from'), next: least('next') };
}
