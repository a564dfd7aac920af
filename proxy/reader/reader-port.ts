// This file implements the read-only port, which binds each client to one server and reads what the client sends.

import type { Socket } from 'node:net';
import type { ProxySession } from '../../base/messages/proxy-session.ts';
import type { Admitted } from '../net/admission.ts';
import { Networks } from '../net/networks.ts';
import { type PortOptions, type PortStats, ProxyPort, sumByNode } from '../relay/port.ts';
import type { DrainablePort } from '../routing/drain-reporter.ts';
import type { Departure } from '../routing/idle-sweep.ts';
import { hasHealthyReplica, whyTooOld } from '../routing/router.ts';
import { type ProxyDrain, type ProxyView, samePhase } from '../routing/view.ts';
import { ClientChannel } from '../split/connections/client-channel.ts';
import { SplitPort, type SplitPortOptions } from '../split/split-port.ts';
import { HarmfulFunctions } from './harmful-functions.ts';
import type { Place, Placing, ReaderHost } from './host.ts';
import { Procedures } from './procedures.ts';
import { ReaderSession } from './session.ts';

export type ReaderSettings = Pick<SplitPortOptions, 'limits' | 'settings'> &
  Readonly<{
    /** `ro_fallback`: without a healthy replica, the master serves connections that cannot write. */
    masterStandsIn: boolean;
    /** The networks whose clients get their bytes relayed unread, so that their TLS ends at MySQL. */
    passThroughFrom: readonly string[];
  }>;

export type ReaderPortOptions = Omit<PortOptions, 'kind' | 'fallback' | 'readers'> & Readonly<{ own: ReaderSettings }>;

export class ReaderPort implements ReaderHost, DrainablePort {
  /** It never listens. */
  readonly shared: SplitPort;
  readonly procedures: Procedures;
  readonly functions: HarmfulFunctions;
  /** It listens, knows the rules for choosing and leaving a server, and serves the clients that are passed through. */
  readonly #relay: ProxyPort;
  /** Each session with its client's TCP socket, below any TLS. */
  readonly #sessions = new Map<ReaderSession, Readonly<{ socket: Socket; channel: ClientChannel }>>();
  #replicaHealthySince: number | null = null;
  #isStopOverdue = false;
  #waiting = 0;
  #refused = 0;
  readonly #cut: Record<number, number> = {};
  /** The totals of closed connections. */
  #bytesRead = 0;
  #bytesWritten = 0;

  constructor({ own, ...options }: ReaderPortOptions) {
    // The access rules, rate limits and `require_tls` of the statement-aware port do not apply here.
    const settings = { ...own.settings, requireTls: false, access: [], rates: [] };
    this.shared = new SplitPort({ ...options, limits: own.limits, settings });
    this.procedures = new Procedures(this.shared.accounts);
    this.functions = new HarmfulFunctions(this.shared, this.procedures);
    const readers = { masterStandsIn: own.masterStandsIn, passThroughFrom: new Networks(own.passThroughFrom) };
    this.#relay = new ProxyPort({
      ...options,
      kind: 'ro',
      fallback: { serve: (client) => this.#serve(client) },
      readers,
    });
  }

  /** Starts listening and returns the port number. Rejects with PORT_IN_USE. */
  listen(host: string, port: number): Promise<number> {
    return this.#relay.listen(host, port);
  }

  setView(view: ProxyView): void {
    const { clock, limits } = this.#relay;
    if (hasHealthyReplica(view, limits.lagMsMax)) this.#replicaHealthySince ??= clock.now();
    else this.#replicaHealthySince = null;
    // Whatever these two wake up goes on only after the sessions have seen the view.
    this.shared.setView(view);
    this.#relay.setView(view);
    for (const session of this.#sessions.keys()) session.onView();
  }

  /** A session that is passed through cannot be asked about its commands, so this has to be called without news too. */
  cutTooOld(): void {
    this.#relay.cutTooOld();
  }

  /** Closes all sessions on a master. It is called when the lease bound has passed long ago without any news. */
  cutGuarded(reason: string): void {
    this.#relay.cutGuarded(reason);
    for (const session of this.#onMaster) session.cut(reason);
  }

  get #onMaster(): ReaderSession[] {
    return [...this.#sessions.keys()].filter(({ placed }) => placed !== null && placed.role !== 'replica');
  }

  departures(notice: ProxyDrain, idleSince: number): readonly Departure[] {
    const why = (): string | null =>
      samePhase(this.shared.view.drainNotice, notice)
        ? `node ${notice.from} is about to switch over to node ${notice.to}`
        : null;
    const own = [...this.#sessions.keys()]
      .filter(({ placed }) => placed?.target.node === notice.from || placed?.target.node === notice.to)
      .flatMap((session) => session.departure(idleSince, why) ?? []);
    return [...own, ...this.#relay.departures(notice, idleSince)];
  }

  /** A switchover waits only for the sessions on the master, because a reader elsewhere must not hold up writes. */
  async drained(): Promise<void> {
    const own = this.#onMaster.filter(({ loggedIn }) => loggedIn).map((session) => session.left());
    await Promise.all([this.#relay.drained(), ...own]);
  }

  /** Takes no more clients. Resolves when all sessions are closed or, with `overdue`, when none waits for an answer. */
  async closeBetweenTransactions(overdue: boolean): Promise<void> {
    this.#isStopOverdue = overdue;
    const relayed = this.#relay.closeBetweenTransactions(overdue);
    const own = [...this.#sessions].map(async ([session, { channel }]) => {
      // A driver that cannot connect tries its next host, whereas a first statement would fail.
      if (!session.loggedIn && session.placed !== null) return session.close();
      session.onView();
      await session.left();
      if (!overdue) await channel.whenSent();
    });
    await Promise.all([relayed, ...own]);
  }

  /** Stops listening and ends every connection. */
  async close(): Promise<void> {
    for (const session of this.#sessions.keys()) session.close();
    await Promise.all([this.#relay.close(), this.shared.close()]);
  }

  // --- ReaderHost

  get readWaitMs(): number {
    return this.#relay.limits.readWaitMs;
  }

  place(address: string, avoid: ReadonlySet<number>, waitedEnough: boolean): Placing {
    const relay = this.#relay;
    if (relay.whyClosed !== undefined) return { kind: 'none', reason: relay.whyClosed, isFinal: true };
    const route = relay.route(avoid, address, (node) => this.#sessionsByNode[node] ?? 0);
    if (route.kind === 'target') {
      const { target, epoch, guarded } = route;
      return { kind: 'place', target, epoch: guarded ? epoch : 0, role: guarded ? 'master as itself' : 'replica' };
    }
    const master = relay.fallsBack(waitedEnough) ? relay.routeWrite() : route;
    if (master.kind === 'wait' || avoid.has(master.target.node))
      return { kind: 'none', reason: route.reason, isFinal: false };
    return { kind: 'place', target: master.target, epoch: master.epoch, role: 'master as a reader' };
  }

  wait(ms: number): Promise<void> | null {
    if (this.#waiting >= this.#relay.limits.waitingMax) return null;
    this.#waiting += 1;
    return this.shared.nextView(ms).then(() => {
      this.#waiting -= 1;
    });
  }

  opened(acceptedAt: number): void {
    this.#relay.noteOpened(acceptedAt);
  }

  whyForbidden({ target, epoch }: Place): string | null {
    return this.#relay.whyForbidden(target.node, epoch);
  }

  whyTooOld({ target, role }: Place): string | null {
    const { clock, limits } = this.#relay;
    return role === 'replica' ? whyTooOld(this.shared.view, target.node, limits.lagMsMax, clock.now()) : null;
  }

  whyClosing({ target, role }: Place): string | null {
    const drained = this.#relay.whyClosing(target.node);
    if (drained !== '' || role !== 'master as a reader') return drained || null;
    const healthyMs = this.#relay.clock.now() - (this.#replicaHealthySince ?? Number.POSITIVE_INFINITY);
    return healthyMs >= this.#relay.limits.replicaSettleMs
      ? 'a replica is healthy again; reconnect to read from it'
      : null;
  }

  isOverdue({ role }: Place): boolean {
    return this.#isStopOverdue || (role !== 'replica' && this.shared.view.drain?.overdue === true);
  }

  // --- clients

  #serve({ socket, source, early, loggedIn, leave }: Admitted): () => void {
    if (early !== null) socket.unshift(early);
    const channel = new ClientChannel(socket, this.#relay.clock);
    const session = new ReaderSession(channel, this, source);
    this.#sessions.set(session, { socket, channel });
    socket.resume();
    void session.run(loggedIn).finally(() => {
      this.#sessions.delete(session);
      const { cutFrom, wasRefused } = session;
      if (cutFrom !== null) this.#cut[cutFrom] = (this.#cut[cutFrom] ?? 0) + 1;
      if (wasRefused) this.#refused += 1;
      this.#bytesRead += socket.bytesRead;
      this.#bytesWritten += socket.bytesWritten + channel.bytesWrittenDirectly;
      leave();
    });
    return () => session.close();
  }

  listSessions(): ProxySession[] {
    return [...this.#relay.listSessions(), ...[...this.#sessions.keys()].flatMap(({ listed }) => listed ?? [])];
  }

  get #sessionsByNode(): Record<number, number> {
    const counts: Record<number, number> = {};
    for (const { placed } of this.#sessions.keys()) {
      if (placed !== null) counts[placed.target.node] = (counts[placed.target.node] ?? 0) + 1;
    }
    return counts;
  }

  get stats(): PortStats {
    const relayed = this.#relay.stats;
    let { fromClients, toClients } = relayed.bytes;
    for (const { socket, channel } of this.#sessions.values()) {
      fromClients += socket.bytesRead;
      toClients += socket.bytesWritten + channel.bytesWrittenDirectly;
    }
    return {
      ...relayed,
      waiting: relayed.waiting + this.#waiting,
      refused: relayed.refused + this.#refused,
      sessions: sumByNode(relayed.sessions, this.#sessionsByNode),
      cut: sumByNode(relayed.cut, this.#cut),
      bytes: { fromClients: fromClients + this.#bytesRead, toClients: toClients + this.#bytesWritten },
    };
  }
}
