// The monitor of a simulated node. It runs the product's background check while its node is master.

import { delay } from '../../../base/async.ts';
import type { NodeId } from '../../../base/brands.ts';
import { PhxError } from '../../../base/errors.ts';
import { writersOf } from '../../../binlogsvr/proof/writer-search.ts';
import { checkConfigOf, checkSchema } from '../../../config/check-schema.ts';
import type { VerifyHolds } from '../../../node/main/verify-holds.ts';
import type { Dial } from '../../../observe/check/readers.ts';
import { runCheck } from '../../../observe/check/run-check.ts';
import { failedReply, type Reply } from '../../../observe/status/reply.ts';
import type { Collected } from '../../../observe/status/status-collector.ts';
import { addressOf } from '../machine/addresses.ts';
import type { Kernel } from '../machine/kernel.ts';
import type { SimNetwork } from '../machine/network.ts';
import type { SimProcess } from '../machine/process.ts';
import { type RpcPath, type RpcProfile, SimBinlogsvrClient } from '../machine/rpc.ts';
import type { MysqlSide } from '../mysqld/mysql-side.ts';
import { type SimNode, simLogger } from '../node.ts';
import type { Tally } from '../tally.ts';
import { openTableReader } from './table-reader.ts';

const LOOK_MS = 100;
const CALL_MS = 5_000;
/** A seed has no time for the default pause of two minutes between passes. */
const CONFIG = checkConfigOf(checkSchema.parse({ pause_ms: 6_000, max_cpu_percent: 25 }));

export type MonitorWorld = Readonly<{
  kernel: Kernel;
  network: SimNetwork;
  nodes: readonly SimNode[];
  sides: ReadonlyMap<number, MysqlSide>;
  rpc: () => RpcProfile;
  tally: Tally;
  chunkMs: number;
}>;

export class SimMonitor {
  readonly #world: MonitorWorld;
  readonly #self: SimNode;
  readonly #process: SimProcess;
  readonly #clients = new Map<number, SimBinlogsvrClient>();

  constructor(world: MonitorWorld, self: SimNode, process: SimProcess) {
    this.#world = world;
    this.#self = self;
    this.#process = process;
  }

  /** It begins and ends the check when CheckRunner would, and runs until its process dies. */
  async run(): Promise<never> {
    const { id } = this.#self;
    let running: Readonly<{ epoch: number; stop: AbortController }> | null = null;
    for (;;) {
      await delay(this.#process.clock, LOOK_MS);
      const { server } = this.#self;
      if (server === null || server.process.frozen) continue;
      const { epoch, master, open } = server.services.replicatedLog.state;
      if (running !== null && (running.epoch !== epoch || !open)) {
        running.stop.abort();
        running = null;
      }
      if (running !== null || !open || master !== id || !server.services.agentReport?.servingWrites) continue;
      running = { epoch, stop: new AbortController() };
      void this.#check(epoch, running.stop.signal);
    }
  }

  #check(epoch: number, signal: AbortSignal): Promise<void> {
    const { clock, name } = this.#process;
    const own = this.#clientOf(this.#self.id);
    return runCheck(
      {
        self: this.#self.id,
        epoch,
        security: { clusterSecret: 'secret of a simulated cluster', tls: null },
        config: CONFIG,
        collector: { ask: (ms = CALL_MS) => this.#collect(ms) },
        dial: this.#dial(),
        save: (json, timeoutMs) => own.call('keepCheck', timeoutMs, ({ check }, ms) => check.write(epoch, json, ms)),
        awaitNews: (request) => own.call('news', CALL_MS, ({ proofDesk }, ms) => proofDesk.news(request, ms)),
        definitions: (after) => own.call('definitions', CALL_MS, ({ definitions }) => definitions.after(after)),
        writers: (request) => own.call('writers', CALL_MS, ({ replicatedLog }) => writersOf(replicatedLog, request)),
        cpuMs: () => 0,
        clock,
        log: simLogger(this.#world.kernel, name),
      },
      signal,
    );
  }

  /** Asks the members that this node knows. */
  async #collect(timeoutMs: number): Promise<Collected> {
    const ids = this.#self.server?.services.replicatedLog.state.members.map(({ node }) => node) ?? [this.#self.id];
    const ask = async (id: NodeId): Promise<readonly [NodeId, Reply]> => [
      id,
      await this.#clientOf(id)
        .status(timeoutMs)
        .then((status) => ({ status }), failedReply),
    ];
    return { nodes: ids.map(addressOf), replies: new Map(await Promise.all(ids.map(ask))) };
  }

  #dial(): Dial {
    const { sides, chunkMs } = this.#world;
    const process = this.#process;
    const holdsOf = (node: number): VerifyHolds => {
      const holds = sides.get(node)?.holds;
      if (!holds) throw new PhxError('BUSY', 'hold: this node is still starting');
      return holds;
    };
    return {
      reader: ({ id: node }) =>
        openTableReader({
          node,
          mysqld: (sides.get(node) as MysqlSide).mysqld,
          process,
          path: this.#pathTo(node),
          chunkMs,
        }),
      client: (_address, _security, node) => ({
        hold: (request, ms) => this.#clientOf(node).call('hold', ms, () => holdsOf(node).hold(request)),
        endHold: ({ id }, ms) => this.#clientOf(node).call('endHold', ms, () => ({ held: holdsOf(node).end(id) })),
        noteVerify: () => Promise.reject(new Error('only phxsql verify writes notes')),
        [Symbol.asyncDispose]: async () => {},
      }),
    };
  }

  #clientOf(id: NodeId): SimBinlogsvrClient {
    const { kernel, nodes, rpc, tally } = this.#world;
    const server = (): SimNode['server'] => nodes[id - 1]?.server ?? null;
    return this.#clients.getOrInsertComputed(
      id,
      () => new SimBinlogsvrClient(kernel, this.#process, server, rpc, tally, this.#pathTo(id)),
    );
  }

  #pathTo(id: NodeId): RpcPath {
    const { network } = this.#world;
    const self = this.#self.id;
    return {
      there: () => id === self || !network.isBlocked(self, id),
      back: () => id === self || !network.isBlocked(id, self),
      distanceMs: network.distanceMs(self, id),
    };
  }
}
