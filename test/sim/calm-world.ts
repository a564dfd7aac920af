// A simulated cluster without faults, which counts what a commit costs.

import { crc32 } from 'node:zlib';
import { delay } from '../../base/async.ts';
import { type NodeId, nodeId } from '../../base/brands.ts';
import { invariant } from '../../base/invariant.ts';
import { DEFAULT_LEASE } from '../../base/timing.ts';
import { valueBytesOf } from '../../binlogsvr/core/peers/peer-transport.ts';
import { encodeValue } from '../../binlogsvr/core/state/value-codec.ts';
import type { AppendValue } from '../../binlogsvr/core/state/values.ts';
import { LogChecker } from './checkers/log.ts';
import { Kernel } from './machine/kernel.ts';
import { SimNetwork } from './machine/network.ts';
import { NO_FATE } from './machine/process.ts';
import type { Server } from './machine/rpc.ts';
import { SimNode } from './node.ts';
import { Tally } from './tally.ts';

const SERVER_UUID = '3e11fa47-71ca-11e1-9e33-c80aa9429562';
const CALL_MS = 10_000;
const AWAIT_MS_MAX = 120_000;
const LOOK_MS = 10;

export type Shape = Readonly<{ voters: number; learners: number; roundTripMs: number; fsyncMs: number }>;

/**
 * `clientMs` is the time from a client's ack until its next transaction reaches sync. It covers the client, the proxy
 * and mysqld.
 */
export type Load = Readonly<{ clients: number; transactionBytes: number; clientMs: number; ms: number }>;

/** The work that one node did under a load. `valueBytes` counts the bytes of log values in the messages it sent. */
export type Work = { fsyncs: number; messages: number; valueBytes: number; lagMsMax: number };

export type Costs = Readonly<{
  commits: number;
  appends: number;
  /** The size of those appends in the log. */
  logBytes: number;
  /** The mean time from the arrival of a transaction at sync until its ack. */
  commitMs: number;
  /** One entry per node: first the master, then the other voters, then the learners. */
  work: readonly Work[];
}>;

const noWork = (): Work => ({ fsyncs: 0, messages: 0, valueBytes: 0, lagMsMax: 0 });

/**
 * Runs production binlogsvrs with production timeouts on identical links and disks, without faults. It counts what a
 * commit costs in clusters that are too large for one machine. Computation takes no time here, and bandwidth is
 * unlimited. Node 1 is the master.
 */
export class CalmWorld {
  readonly #kernel = new Kernel(1);
  readonly #shape: Shape;
  readonly network: SimNetwork;
  readonly nodes: readonly SimNode[];
  #work: Work[];
  /** When each instance was first applied anywhere. */
  readonly #chosenAt = new Map<number, number>();
  #gno = 0;

  private constructor(shape: Shape) {
    const kernel = this.#kernel;
    const { voters, learners, roundTripMs, fsyncMs } = shape;
    const tally = new Tally();
    const ids: readonly NodeId[] = Array.from({ length: voters + learners }, (_, i) => nodeId(i + 1));
    const delayMs = [roundTripMs / 2, roundTripMs / 2] as const;
    this.#shape = shape;
    this.network = new SimNetwork(
      kernel,
      { delayMs, lossChance: 0, duplicateChance: 0, lateChance: 0, lateMsMax: 0 },
      tally,
    );
    const context = {
      kernel,
      network: this.network,
      tally,
      log: new LogChecker(() => ({})),
      nodes: ids.slice(0, voters),
      lease: DEFAULT_LEASE,
      leaseMoves: () => {},
      diskProfile: { syncMs: [fsyncMs, fsyncMs] as const, slowChance: 0, slowMsMax: 0, failChance: 0 },
      driftMax: 0,
    };
    this.nodes = ids.map((id) => new SimNode(context, id));
    this.#work = this.nodes.map(noWork);
    for (const node of this.nodes) this.#count(node);
  }

  /** Resolves when there is a master and every learner is a member. @throws SimFailure, InvariantError */
  static async start(shape: Shape): Promise<CalmWorld> {
    const world = new CalmWorld(shape);
    await world.#found();
    return world;
  }

  /**
   * Each client commits again once its last commit is acknowledged. Counting ends when all nodes have the whole log.
   */
  async measure(load: Load): Promise<Costs> {
    const { replicatedLog } = this.#master.services;
    const before = replicatedLog.state.appendSeq;
    this.#work = this.nodes.map(noWork);
    const { commits, logBytes, waitedMs } = await this.#done('the load ends', this.#sync(load));
    await this.#allHaveTheLog();
    const work = this.#work.map((each) => ({ ...each }));
    return { commits, appends: replicatedLog.state.appendSeq - before, logBytes, commitMs: waitedMs / commits, work };
  }

  get #master(): Server {
    const server = this.nodes[0]?.server ?? null;
    invariant(server !== null, 'the master is down');
    return server;
  }

  async #found(): Promise<void> {
    const { voters } = this.#shape;
    const founders = this.nodes.slice(0, voters);
    for (const node of founders) node.power();
    await this.#until('all vote', () =>
      founders.every(({ server }) => server?.services.replicatedLog.mayVote === true),
    );
    const { process, services } = this.#master;
    await this.#done('a baseline', services.lease.baseline('', CALL_MS));
    const { epoch } = await this.#done('an election', services.lease.campaign('', 0, CALL_MS));
    const renew = async (): Promise<void> => {
      for (;;) {
        await delay(process.clock, DEFAULT_LEASE.renewMs);
        await services.lease.renew(epoch, CALL_MS);
      }
    };
    void renew();
    for (const node of this.nodes.slice(voters)) {
      node.startEmpty();
      await this.#until(`node ${node.id} is a member`, () => services.replicatedLog.state.members.length === node.id);
    }
    await this.#allHaveTheLog();
  }

  /** Works like sync: one append is in flight at a time, and it carries all transactions that have arrived. */
  async #sync({
    clients,
    transactionBytes,
    clientMs,
    ms,
  }: Load): Promise<Record<'commits' | 'logBytes' | 'waitedMs', number>> {
    const kernel = this.#kernel;
    const { process, services } = this.#master;
    const { replicatedLog } = services;
    const events = Buffer.alloc(transactionBytes);
    const part = { kind: 'part', first: true, last: true, crc: crc32(events), events } as const;
    const end = kernel.now + ms;
    const sums = { commits: 0, logBytes: 0, waitedMs: 0 };
    /** The arrival time of each client's next transaction, earliest first. */
    const due = Array.from({ length: clients }, (_, i) => kernel.now + (clientMs * i) / clients);
    while (kernel.now < end) {
      const [first = 0] = due;
      if (first > kernel.now) await delay(process.clock, first - kernel.now);
      const arrived = due.splice(0, Math.max(1, due.findLastIndex((at) => at <= kernel.now) + 1));
      const items = arrived.map(() => ({ ...part, gtid: `${SERVER_UUID}:${++this.#gno}` }));
      const { epoch, appendSeq: follows } = replicatedLog.state;
      const value: AppendValue = { kind: 'append', epoch, follows, items };
      const { accepted, reason } = await replicatedLog.propose(value, 'data', CALL_MS);
      invariant(accepted, `an append was refused: ${reason}`);
      sums.logBytes += encodeValue(value).length;
      for (const at of arrived) {
        sums.commits += 1;
        sums.waitedMs += kernel.now - at;
        due.push(kernel.now + clientMs);
      }
    }
    return sums;
  }

  #count(node: SimNode): void {
    const work = (): Work => this.#work[node.id - 1] as Work;
    node.fate = (what) => {
      if (what.startsWith('write ')) work().fsyncs += 1;
      return NO_FATE;
    };
    node.onServer = ({ services }) => {
      const { peers } = node;
      invariant(peers !== null, 'a binlogsvr without peers');
      const send = peers.send.bind(peers);
      peers.send = (to, message) => {
        work().messages += 1;
        work().valueBytes += valueBytesOf(message);
        send(to, message);
      };
      services.replicatedLog.onApplied(({ instance }) => {
        const { now } = this.#kernel;
        const chosenAt = this.#chosenAt.get(instance) ?? now;
        this.#chosenAt.set(instance, chosenAt);
        work().lagMsMax = Math.max(work().lagMsMax, now - chosenAt);
      });
    };
  }

  #allHaveTheLog(): Promise<void> {
    const { appliedIndex } = this.#master.services.replicatedLog.state;
    return this.#until('all have the log', () =>
      this.nodes.every(({ server }) => (server?.services.replicatedLog.state.appliedIndex ?? 0) >= appliedIndex),
    );
  }

  async #until(what: string, holds: () => boolean): Promise<void> {
    const kernel = this.#kernel;
    const deadline = kernel.now + AWAIT_MS_MAX;
    while (!holds()) {
      invariant(kernel.now < deadline, `not within ${AWAIT_MS_MAX} ms: ${what}`);
      await kernel.runUntil(kernel.now + LOOK_MS);
    }
  }

  /** Advances simulated time until `work` settles, and returns its result. */
  async #done<T>(what: string, work: Promise<T>): Promise<T> {
    let settled = false;
    const settle = (): void => {
      settled = true;
    };
    work.then(settle, settle);
    await this.#until(what, () => settled);
    return work;
  }
}
