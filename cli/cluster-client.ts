// The client through which commands look at a cluster, wait for it and change it.

import { delay, unlessAborted } from '../base/async.ts';
import { PhxError } from '../base/errors.ts';
import type { Clock } from '../base/ports.ts';
import { systemClock } from '../base/system/system-clock.ts';
import { type NodeAddress, rpcAddress } from '../base/topology.ts';
import { NodeClients } from '../observe/status/node-clients.ts';
import { OperationTurn } from '../observe/status/operation-turn.ts';
import {
  requestSwitchover,
  type SwitchoverResult,
  type SwitchoverTerms,
  switchoverText,
} from '../observe/status/request-switchover.ts';
import type { ClusterStatus, NodeState } from '../observe/status/status.ts';
import { type Collected, StatusCollector, type StatusSource } from '../observe/status/status-collector.ts';
import { createBinlogsvrClient } from '../proto/binlogsvr-client.ts';
import type { MemberOutcome, View } from '../proto/binlogsvr-types.ts';
import { isUnimplemented } from '../proto/rpc-errors.ts';
import { operator } from './operator.ts';
import { say } from './output.ts';
import { sourceOf, type Where } from './status-source.ts';

const POLL_MS = 200;
/** Unless it is forced, a command waits this long for the proof of a successor, which is enough for thousands of tables. */
const PROOF_MS = 120_000;
/** How long a command waits for a failover. That of a standby includes a restart of mysqld. */
export const FAILOVER_MS_MAX = 60_000;
/** A command waits this long for another operation, or for its --timeout if that is longer. */
const TURN_WAIT_MS = 60_000;
/** Nodes that hang may hold up the request for a turn this long. They must not keep a rescue waiting. */
const TURN_PATIENCE_MS = 4_000;

export type NodeClient = ReturnType<typeof createBinlogsvrClient>;

/** How the nodes are reached. Tests replace it. */
export type Network = Readonly<{
  collect: (source: StatusSource, clock: Clock) => StatusCollector;
  connect: typeof createBinlogsvrClient;
}>;

const RPC: Network = { collect: (source, clock) => new StatusCollector(source, clock), connect: createBinlogsvrClient };

export type Polled = Readonly<{ status: ClusterStatus; replies: Collected['replies'] }>;

export type Answer = Pick<MemberOutcome, 'accepted' | 'code' | 'reason'>;

/**
 * One round of a proposal is a call to a node, or else the answer that the command has found by itself. With `limitMs`,
 * the proposal ends if it has lasted that long.
 */
export type Round =
  | Readonly<{ node: NodeAddress | NodeState; call: (client: NodeClient) => Promise<Answer> }>
  | (Answer & Readonly<{ limitMs?: number }>);

/** `mayBeStored` says that some call got no answer, so that the log may have the value even if it was not accepted. */
export type Proposed = Answer & Readonly<{ isRefused: boolean; mayBeStored: boolean }>;

/**
 * It reads no file and opens no connection until it is used, so a command can check its arguments first. Once the
 * command is interrupted, every poll and every wait throws the signal's reason, and no call to a node begins.
 */
export class ClusterClient implements AsyncDisposable {
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly #read: () => StatusSource;
  readonly #network: Network;
  #source: StatusSource | undefined;
  #collector: StatusCollector | undefined;
  #turn: OperationTurn | undefined;

  constructor(read: () => StatusSource, clock: Clock, network: Network = RPC, signal = new AbortController().signal) {
    this.signal = signal;
    this.#read = read;
    this.clock = clock;
    this.#network = network;
  }

  get source(): StatusSource {
    this.#source ??= this.#read();
    return this.#source;
  }

  get collector(): StatusCollector {
    this.#collector ??= this.#network.collect(this.source, this.clock);
    return this.#collector;
  }

  /** Returns another client, which still works after an interruption, for releasing what the command holds. */
  uninterrupted(changes: Partial<StatusSource> = {}): ClusterClient {
    return new ClusterClient(() => ({ ...this.source, ...changes }), this.clock, this.#network);
  }

  /** Neither begins nor awaits `work` after an interruption. It is for work that may be abandoned at any point. */
  async unlessInterrupted<T>(work: () => Promise<T>): Promise<T> {
    this.signal.throwIfAborted();
    return await unlessAborted(this.signal, 'interrupted', work()).finally(() => this.signal.throwIfAborted());
  }

  /** Reads the list of nodes again, and forgets what earlier polls have shown. */
  reopen(changes: Partial<StatusSource> = {}): void {
    void this.close();
    this.#source = { ...this.#read(), ...changes };
  }

  /** Returns the members' addresses and their replies. */
  ask(askMs?: number): Promise<Collected> {
    return this.unlessInterrupted(() => this.collector.ask(askMs));
  }

  poll(askMs?: number): Promise<Polled> {
    return this.unlessInterrupted(() => this.collector.poll(askMs));
  }

  status(askMs?: number): Promise<ClusterStatus> {
    return this.unlessInterrupted(() => this.collector.collect(askMs));
  }

  /**
   * Returns the master that `phxsql status` shows, which holds the lease and accepts writes. It waits up to `waitMs`
   * while a majority is there to elect one, and then throws what `without` returns.
   */
  async master(
    askMs: number,
    without: (polled: Polled) => PhxError,
    waitMs = 0,
  ): Promise<Polled & Readonly<{ node: NodeState; view: View }>> {
    const polled = await this.until(
      () => this.poll(askMs),
      ({ status, replies }) => status.master !== null || !mayElect(viewsIn(replies)),
      waitMs,
    );
    const node = polled.status.nodes.find(({ id }) => id === polled.status.master);
    const view = viewsIn(polled.replies).find((each) => each.node === node?.id);
    if (node === undefined || view === undefined) throw without(polled);
    return { ...polled, node, view };
  }

  /** Returns a new client for one node, which the caller disposes of. It never repeats a call. */
  node(node: NodeAddress | NodeState): NodeClient {
    const address = rpcAddress('host' in node ? node : { host: node.rpc.host, rpc: node.rpc.port });
    return this.#connect(address, node.id);
  }

  /** Returns clients for the members in the log, or for the configured nodes if none answers. */
  async members(askMs: number): Promise<NodeClients> {
    const { nodes } = await this.ask(askMs);
    const timeoutMs = Math.max(askMs, 2 * this.collector.neededMs);
    await this.close();
    return new NodeClients(nodes, timeoutMs, (node) => this.#connect(rpcAddress(node)), this.signal);
  }

  #connect(address: string, node?: number): NodeClient {
    return new Proxy(this.#network.connect(address, this.source.security, node), {
      get: (client, name) => {
        const member: unknown = Reflect.get(client, name);
        if (typeof member !== 'function') return member;
        return (...args: readonly unknown[]): unknown =>
          this.signal.aborted && name !== Symbol.asyncDispose
            ? Promise.reject(this.signal.reason)
            : Reflect.apply(member, client, args);
      },
    });
  }

  /**
   * Tries to store a value in the log until it is accepted or refused for good, or the time is over. The call is
   * repeated even if its outcome is unknown, so it must do no harm the second time. `next` gets the nodes that have been
   * asked in vain.
   */
  async propose(
    next: (failed: readonly number[]) => Promise<Round>,
    timeoutMs: number,
    pauseMs = POLL_MS,
  ): Promise<Proposed> {
    const began = this.clock.now();
    const failed: number[] = [];
    let mayBeStored = false;
    const answerOf = async (round: Round): Promise<Answer & Readonly<{ limitMs?: number }>> => {
      if (!('call' in round)) return round;
      const { id } = round.node;
      failed.push(id);
      await using client = this.node(round.node);
      return await round.call(client).catch((error: unknown) => {
        if (!(error instanceof PhxError) || !error.retryable) throw error;
        if (isUnimplemented(error)) return refused(`upgrade node ${id} first`);
        mayBeStored = true;
        return { accepted: false, code: error.code, reason: error.message };
      });
    };
    const { accepted, code, reason } = await this.until(
      async () => answerOf(await next(failed)),
      (answer) => answer.accepted || isFinal(answer.code) || this.clock.now() - began >= (answer.limitMs ?? Infinity),
      timeoutMs,
      pauseMs,
    );
    return { accepted, code, reason, isRefused: !accepted && isFinal(code), mayBeStored };
  }

  /** Waits for the turn of a planned operation, which all its steps share. @throws PhxError BUSY */
  async takeTurn(what: string): Promise<OperationTurn> {
    const { source, signal } = this;
    const { user, host } = operator();
    const own = this.uninterrupted({ patienceMs: TURN_PATIENCE_MS });
    this.#turn = new OperationTurn(own, { what, by: `${user}@${host}`, say, signal });
    await this.#turn.take(Math.max(TURN_WAIT_MS, source.patienceMs ?? 0));
    return this.#turn;
  }

  /** It comes before each step that disturbs the cluster. @throws PhxError if the command has lost its turn */
  async confirmTurn(): Promise<void> {
    await this.#turn?.confirm();
  }

  /** Switches over to node `to`, or to the replica with the least lag if that is 0. @throws PhxError NO_MASTER */
  async switchover(to: number, timeoutMs: number, terms: SwitchoverTerms): Promise<SwitchoverResult> {
    const { source, collector, clock, signal } = this;
    const caller = { clock, signal, connect: this.#network.connect };
    await this.confirmTurn().catch((error: unknown) => {
      say('No switchover was begun.');
      throw error;
    });
    const patient = { proofMs: terms.force ? 0 : PROOF_MS, ...terms };
    const result = await requestSwitchover(source, collector, to, timeoutMs, say, patient, caller);
    if (signal.aborted) say(switchoverText(result));
    signal.throwIfAborted();
    return result;
  }

  /** Looks at least once, and then until `isDone` holds or the time is over. Returns what it saw last in either case. */
  async until<T>(
    look: () => Promise<T>,
    isDone: (seen: T) => boolean,
    timeoutMs: number,
    pauseMs = POLL_MS,
  ): Promise<T> {
    for (const deadline = this.clock.now() + timeoutMs; ; await delay(this.clock, pauseMs)) {
      this.signal.throwIfAborted();
      const seen = await look();
      if (isDone(seen) || this.clock.now() >= deadline) return seen;
    }
  }

  /** Closes the connections of the polls. The next poll opens new ones. */
  async close(): Promise<void> {
    const collector = this.#collector;
    this.#collector = undefined;
    await collector?.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

export const clusterAt = (where: Where, signal?: AbortSignal): ClusterClient =>
  new ClusterClient(() => sourceOf(where), systemClock, RPC, signal);

export const clientOf = (source: StatusSource): ClusterClient => new ClusterClient(() => source, systemClock);

export const viewsIn = (replies: Collected['replies']): readonly View[] =>
  [...replies.values()].flatMap((reply) => ('status' in reply ? [reply.status.view] : []));

/** The status's rule for the master, for a command that has only that node's own view. */
export const isMaster = ({ node, master, epoch, open, quorum, leaseRemainingMs, agent, agentAlive }: View): boolean =>
  open &&
  master === node &&
  quorum &&
  leaseRemainingMs > 0 &&
  agentAlive &&
  agent?.servingWrites === true &&
  agent.epoch === epoch;

export const mayElect = (views: readonly View[]): boolean => views.some(({ quorum }) => quorum);

export const ACCEPTED: Answer = { accepted: true, code: '', reason: '' };
export const refused = (reason: string): Answer => ({ accepted: false, code: 'MEMBER_REFUSED', reason });
/** The answer for a round in which there is no node to ask. */
export const notYet = (reason: string): Answer => ({ accepted: false, code: '', reason });

const isFinal = (code: string): boolean => code === 'MEMBER_REFUSED' || code === 'TOO_LARGE';
