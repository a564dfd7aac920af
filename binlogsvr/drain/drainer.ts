// Lets the master's sessions finish their open work before a switchover.

import { delay } from '../../base/async.ts';
import { monoMs } from '../../base/brands.ts';
import { reasonOf } from '../../base/errors.ts';
import type { TransactionState } from '../../base/messages/drain.ts';
import type { Clock } from '../../base/ports.ts';
import { LAST_ANSWERS_MS, NOTICE_MS_MAX } from '../../base/timing.ts';
import type { MysqldSession } from '../../mysql/mysqld-sessions.ts';
import type { BusySession, BusySessionsReply, Drain, Drained, DrainResult } from '../../proto/binlogsvr-types.ts';
import { Conditions } from '../core/conditions.ts';
import { kindOf } from '../core/state/membership.ts';
import type { Member } from '../core/state/values.ts';

/** Nothing announces the end of a transaction that passes through no proxy, so mysqld is asked this often. */
const DIRECT_POLL_MS = 10;
/** A drain deals with this many idle sessions in some tens of milliseconds, so they need not leave before it. */
export const FEW_SESSIONS_MAX = 200;
/** After a notice, the master waits for as long as the number of its sessions falls within this time. */
const NOTICE_QUIET_MS = 2000;
/** With thousands of sessions it waits longer, because mysqld needs seconds to say which of them are idle. */
const QUIET_MS_PER_SESSION = 1.5;
/** mysqld has ended the threads of closed sessions when their number does not fall within this time. */
const SETTLED_MS = 50;
/** An overdue drain goes on for at most this long while sessions keep leaving. Clients wait meanwhile. */
const OVERDUE_MS_MAX = 5000;

/** What the enclosing process knows about the clients of this node's mysqld. */
export type Clients = Readonly<{
  /** The setting `[proxy] drain_ms`. */
  drainMs: () => number;
  sessions: () => Promise<readonly MysqldSession[]>;
  /** Counts the connections, which is much cheaper than `sessions`. */
  count: () => Promise<number>;
  /** Returns how many rows each open transaction has changed, by the id in the process list. */
  rowsChanged: () => Promise<ReadonlyMap<number, number>>;
  statesOf: (ids: readonly number[]) => Promise<readonly TransactionState[]>;
  /** Asks the proxies of these nodes for the real addresses, by the id in the process list. It never rejects. */
  addresses: (nodes: readonly number[]) => Promise<ReadonlyMap<number, string>>;
}>;

export type DrainerPort = Readonly<{
  clock: Clock;
  /** A binlogsvr that runs without a node around it has no clients to wait for. */
  clients: Clients | undefined;
  isUp: (node: number) => boolean;
  /** This node's view changed. */
  changed: () => void;
}>;

/**
 * Announces a drain in the master's view, and waits for the proxies and then for the sessions that bypass them.
 *
 *   with many sessions: notice ─► the proxies have taken the idle ones away, while clients go on writing
 *   announced ─► all proxies have reported ─► mysqld shows none of the transactions that were open ─► done
 *        └─ limit ─► overdue: the proxies deliver the last answers ─► the remaining sessions are named ─► done
 *
 * It only delays the switchover. Safety never depends on what a proxy or mysqld says here.
 */
export class Drainer {
  readonly #p: DrainerPort;
  readonly #conditions = new Conditions();
  /** One entry for each stream of views that a supervisor has open. */
  readonly #subscribers = new Set<{ readonly node: number; servesUntil: number }>();
  readonly #drained = new Set<number>();
  #announced: Drain | null = null;
  #notice: Drain | null = null;

  constructor(port: DrainerPort) {
    this.#p = port;
  }

  get announced(): Drain | null {
    return this.#announced;
  }

  get notice(): Drain | null {
    return this.#notice;
  }

  get configuredMs(): number {
    return this.#p.clients?.drainMs() ?? 0;
  }

  /** Drains wait for the proxies of `node`, until the returned function is called. */
  addProxies(node: number): () => void {
    const subscriber = { node, servesUntil: Number.POSITIVE_INFINITY };
    this.#subscribers.add(subscriber);
    return () => {
      this.#subscribers.delete(subscriber);
      this.poke();
    };
  }

  /**
   * Unless the supervisor of `node` asks again within `ms`, it is frozen or cut off. Its proxies then forward nothing
   * from this master any more, and no drain waits for them.
   */
  askedForLease(node: number, ms: number): void {
    for (const each of this.#subscribers) if (each.node === node) each.servesUntil = this.#p.clock.now() + ms;
    this.poke();
  }

  /** True during a drain in which the proxies of all connected members take part. A witness has no clients. */
  isHeededBy(members: readonly Member[]): boolean {
    if (this.#announced === null) return false;
    const proxies = this.#proxies();
    return members.every(
      (each) => proxies.includes(each.node) || !this.#p.isUp(each.node) || kindOf(each) === 'witness',
    );
  }

  reported({ id, overdue, node }: Drained): void {
    const phase = this.#announced ?? this.#notice;
    if (id !== phase?.id || overdue !== phase.overdue) return;
    this.#drained.add(node);
    this.poke();
  }

  poke(): void {
    if (this.#announced !== null || this.#notice !== null) this.#conditions.poke(this.#p.clock.now());
  }

  async statesOf(ids: readonly number[]): Promise<readonly TransactionState[]> {
    return (await this.#p.clients?.statesOf(ids)) ?? [];
  }

  async busySessions(): Promise<BusySessionsReply> {
    const [busy, rows] = await Promise.all([this.#busy(), this.#p.clients?.rowsChanged()]);
    const addresses = busy.length === 0 ? undefined : await this.#addresses();
    const sessions = named(busy, addresses).map((each) => ({ ...each, rowsChanged: rows?.get(each.id) ?? 0 }));
    return { sessions, drainMs: this.configuredMs };
  }

  /**
   * Has the proxies take their idle sessions away, if there are many. It holds no client and ends no open work. It
   * returns how many sessions are left, or null if it gave no notice or cannot tell.
   * @throws PhxError CANCELLED when `signal` fires
   */
  async giveNotice(id: number, to: number, signal: AbortSignal): Promise<number | null> {
    const { clock, changed } = this.#p;
    const sessions = await this.#count();
    if (sessions === null || sessions <= FEW_SESSIONS_MAX || signal.aborted) return null;
    const deadline = clock.now() + NOTICE_MS_MAX;
    const quietMs = Math.max(NOTICE_QUIET_MS, sessions * QUIET_MS_PER_SESSION);
    this.#notice = { id, to, overdue: false };
    this.#drained.clear();
    changed();
    await this.#whileSessionsLeave(() => this.#untilReported(clock.now() + quietMs, signal), deadline);
    await this.#whileSessionsLeave(() => delay(clock, SETTLED_MS, signal).then(() => false), deadline);
    return await this.#count();
  }

  /** The proxies go on holding their clients until `end`. @throws PhxError CANCELLED when `signal` fires */
  async drain(id: number, to: number, limitMs: number, signal: AbortSignal): Promise<DrainResult> {
    const { clock } = this.#p;
    // This opens the connection to mysqld while clients still write. A failure that lasts is reported below.
    await this.#busy().catch(() => {});
    const began = clock.now();
    const deadline = began + limitMs;
    this.#announce({ id, to, overdue: false }, signal);
    const isDrained = await this.#untilReported(deadline, signal);
    const [addresses] = isDrained ? [] : await Promise.all([this.#addresses(), this.#lastAnswers(id, to, signal)]);
    const rest = await this.#unfinished(deadline, signal).then(
      (sessions) => ({ ended: named(sessions, addresses), problem: '' }),
      (error: unknown) => ({ ended: [], problem: `mysqld did not list its sessions: ${reasonOf(error)}` }),
    );
    return { limitMs, tookMs: Math.round(clock.now() - began), ...rest };
  }

  end(): void {
    this.#announced = null;
    this.#notice = null;
    this.#p.changed();
  }

  #announce(drain: Drain, signal: AbortSignal): void {
    if (signal.aborted) return;
    this.#announced = drain;
    this.#notice = null;
    this.#drained.clear();
    this.#p.changed();
  }

  /** Thousands of sessions without open work may still be leaving, and would lose their state if they were ended. */
  async #lastAnswers(id: number, to: number, signal: AbortSignal): Promise<void> {
    const { clock } = this.#p;
    this.#announce({ id, to, overdue: true }, signal);
    const wait = (): Promise<boolean> => this.#untilReported(clock.now() + LAST_ANSWERS_MS, signal);
    await this.#whileSessionsLeave(wait, clock.now() + OVERDUE_MS_MAX);
  }

  /** Repeats `wait` until it returns true, or until mysqld has as many sessions after it as before. */
  async #whileSessionsLeave(wait: () => Promise<boolean>, deadline: number): Promise<void> {
    let [before, isDone] = await Promise.all([this.#count(), wait()]);
    while (!isDone && this.#p.clock.now() < deadline) {
      const after = await this.#count();
      if (before === null || after === null || after >= before) return;
      before = after;
      isDone = await wait();
    }
  }

  /** Returns null if mysqld does not answer. The drain reports that. */
  async #count(): Promise<number | null> {
    return (await this.#p.clients?.count().catch(() => null)) ?? null;
  }

  /** Returns true if all proxies have reported the current phase by the deadline. */
  #untilReported(deadline: number, signal: AbortSignal): Promise<boolean> {
    const { clock } = this.#p;
    const all = (): boolean => this.#proxies().every((node) => this.#drained.has(node));
    // A timer may fire just before the clock shows its time.
    const cancel = clock.after(Math.max(0, deadline - clock.now()), () => this.#conditions.poke(monoMs(deadline)));
    return this.#conditions.wait(all, deadline, signal).finally(cancel);
  }

  /**
   * Nothing keeps a session that bypasses the proxies from beginning its next transaction. So this waits only for those
   * that are open now, and returns what the switchover will interrupt.
   */
  async #unfinished(deadline: number, signal: AbortSignal): Promise<readonly MysqldSession[]> {
    const { clock } = this.#p;
    let busy = await this.#busy();
    let awaited = busy;
    while (awaited.length > 0 && clock.now() < deadline) {
      await delay(clock, DIRECT_POLL_MS, signal);
      const before = new Map(awaited.map(({ id, transaction }) => [id, transaction]));
      busy = await this.#busy();
      awaited = busy.filter(({ id, transaction }) => {
        const earlier = before.get(id);
        return earlier !== undefined && (earlier === transaction || earlier === 0 || transaction === 0);
      });
    }
    return [...new Set([...awaited, ...busy.filter(({ hasOpenWork }) => hasOpenWork)])];
  }

  #proxies(): readonly number[] {
    const now = this.#p.clock.now();
    const serving = [...this.#subscribers].filter(({ servesUntil }) => now <= servesUntil);
    return [...new Set(serving.map(({ node }) => node))].filter(this.#p.isUp);
  }

  async #busy(): Promise<readonly MysqldSession[]> {
    return (await this.#p.clients?.sessions())?.filter(({ isBusy }) => isBusy) ?? [];
  }

  async #addresses(): Promise<ReadonlyMap<number, string> | undefined> {
    return await this.#p.clients?.addresses(this.#proxies());
  }
}

function named(sessions: readonly MysqldSession[], addresses?: ReadonlyMap<number, string>): readonly BusySession[] {
  return sessions
    .map(({ id, account, address, ageMs, statement, statementMs }) => {
      return { id, account, address: addresses?.get(id) ?? address, ageMs, statement, statementMs };
    })
    .sort((a, b) => b.ageMs - a.ageMs);
}
