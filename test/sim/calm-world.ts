import { crc32 } from 'node:zlib';
import { delay } from '../../base/async.ts';
import { type NodeId, nodeId } from '../../base/brands.ts';
import { invariant } from '../../base/invariant.ts';
import { DEFAULT_LEASE } from '../../base/topology.ts';
import { valueBytesOf } from '../../binlogsvr/peers/peer-transport.ts';
import { encodeValue } from '../../binlogsvr/state/value-codec.ts';
import type { AppendValue } from '../../binlogsvr/state/values.ts';
import { LogChecker } from './checkers/log.ts';
import { Kernel } from './kernel.ts';
import { SimNetwork } from './network.ts';
import { SimNode } from './node.ts';
import { NO_FATE } from './process.ts';
import type { Server } from './rpc.ts';
import { Tally } from './tally.ts';

const SERVER_UUID = '3e11fa47-71ca-11e1-9e33-c80aa9429562';
const CALL_MS = 10_000;
const AWAIT_MS_MAX = 120_000;
const LOOK_MS = 10;

export type Shape = Readonly<{ voters: number; learners: number; roundTripMs: number; fsyncMs: number }>;

/** `clientMs`: from a client's ack until its next transaction is at sync; all that client, proxy and mysqld take. */
export type Load = Readonly<{ clients: number; transactionBytes: number; clientMs: number; ms: number }>;

/** What one node did under a load; `valueBytes` are those of the log in its messages. */
export type Work = { fsyncs: number; messages: number; valueBytes: number; lagMsMax: number };

export type Costs = Readonly<{
  commits: number;
  appends: number;
  /** Of those appends, as the log has them. */
  logBytes: number;
  /** From when sync has a transaction until its ack, the mean. */
  commitMs: number;
  /** By node: the master, the other voters, the learners. */
  work: readonly Work[];
}>;

const noWork = (): Work => ({ fsyncs: 0, messages: 0, valueBytes: 0, lagMsMax: 0 });

/**
 * Production binlogsvrs with production's times on links and disks that are all alike, without faults: for counting what a commit costs
 * in clusters larger than a machine could run. Processor time is nothing here, and links have no bandwidth. Node 1 is master.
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

  /** Clients commit, each when its last commit is acknowledged; counted until every node has all of it. */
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
    const { epoch } = await this.#done('an election', services.lease.stand('', 0, CALL_MS));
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

  /** As sync does it: one append under way, with all the transactions that have come meanwhile. */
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
    /** When the next transaction of each client is there, the earliest first. */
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

  /** The outcome of `work`, while time goes on. */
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
