import { startAgent } from '../../../agent/agent.ts';
import type { NodeId } from '../../../base/brands.ts';
import { DEFAULT_FLOW } from '../../../base/flow-policy.ts';
import type { Prng } from '../../../base/prng.ts';
import type { LeaseTimes } from '../../../base/topology.ts';
import { LogHold } from '../../../binlogsvr/core/log/log-hold.ts';
import type { LogSource } from '../../../binlogsvr/core/log/log-source.ts';
import type { OnChange, Waiting } from '../../../binlogsvr/dump/feed.ts';
import type { RecloneOptions } from '../../../mysqld/clone/clone-host.ts';
import { VerifyHolds } from '../../../node/main/verify-holds.ts';
import { AppendGate } from '../../../sync/append-gate.ts';
import { type AppendStore, appendStoreOf } from '../../../sync/append-store.ts';
import { Sync } from '../../../sync/sync.ts';
import { watchAcks } from '../checkers/acks.ts';
import { addressOf } from '../machine/addresses.ts';
import type { Kernel } from '../machine/kernel.ts';
import type { SimProcess } from '../machine/process.ts';
import { type RpcProfile, type Server, SimBinlogsvrClient } from '../machine/rpc.ts';
import { type SimNode, simLogger } from '../node.ts';
import type { Tally } from '../tally.ts';
import { clientsOf } from './drain-clients.ts';
import { MysqldNode } from './node.ts';
import { SimMysqldServer } from './server.ts';
import type { MysqldTimes } from './times.ts';

export type MysqlSideOptions = Readonly<{
  kernel: Kernel;
  node: SimNode;
  /** All nodes of the cluster, including this one. */
  nodes: readonly NodeId[];
  /** A random stream that nothing else uses. */
  random: Prng;
  lease: LeaseTimes;
  rpc: () => RpcProfile;
  tally: Tally;
  times?: Partial<MysqldTimes>;
  /** Returns the setting `sync_master`. The agent reads it at each start. */
  syncMaster?: () => boolean;
}>;

/**
 * Adds the MySQL side to a node that has a binlogsvr. The production agent runs as a supervised process, and the
 * production sync runs in binlogsvr's process, as in node/main/binlogsvr.ts. The scripted mysqld outlives both. Create
 * this before the node is powered on.
 */
export class MysqlSide {
  readonly mysqld: MysqldNode;
  /** Without this the agent never re-clones its node. */
  reclone: ((agent: SimProcess) => RecloneOptions) | null = null;
  /** Only then can a comparison pause sync and the stream to mysqld. */
  isCompared = false;
  /** Those of the running binlogsvr. */
  holds: VerifyHolds | null = null;
  readonly #o: MysqlSideOptions;
  #served: Readonly<{ server: Server; log: LogSource }> | null = null;

  constructor(options: MysqlSideOptions) {
    const { kernel, node, random, times } = options;
    this.#o = options;
    this.mysqld = new MysqldNode({
      kernel,
      random,
      id: node.site.place,
      spawn: (name) => node.spawn(name),
      logSource: () => (this.#served !== null && this.#served.server === node.server ? this.#served.log : null),
      ...(times === undefined ? {} : { times }),
    });
    const before = node.onServer;
    const onServer = (server: Server): void => {
      before?.(server);
      const { replicatedLog } = server.services;
      const store = counted(appendStoreOf(replicatedLog), options.tally);
      const { log, appends } = this.isCompared ? this.#holdable(server, store) : { log: replicatedLog, appends: store };
      this.#served = { server, log: new ServedLog(server, log) };
      this.#startSync(server, appends);
    };
    node.onServer = onServer;
    node.hostFacts = () => {
      const { notes, engine } = this.mysqld.disk;
      const dataNote = notes.get('history') ?? '';
      return { dataNote, hasEarlierData: dataNote !== '' || engine.rows.size > 0 };
    };
    node.clients = (process) => clientsOf(this.mysqld, process);
    node.supervise({ name: 'agent', run: (process) => this.#runAgent(process) });
  }

  /** Call this after SimNode.cutPower has killed the node's processes. */
  powerCut(): void {
    this.mysqld.powerCut();
  }

  #holdable({ process: { clock }, services }: Server, store: AppendStore): { log: LogSource; appends: AppendStore } {
    const { replicatedLog } = services;
    const log = new LogHold({
      source: replicatedLog,
      clock,
      takesOver: () => services.isProvedSuccessor,
      onChange: (listener) => {
        const stops = [replicatedLog.events.onChange(listener), replicatedLog.events.onSuccession(listener)];
        return () => {
          for (const stop of stops) stop();
        };
      },
    });
    const appends = new AppendGate(store, clock);
    this.holds = new VerifyHolds(log, appends);
    return { log, appends };
  }

  #startSync({ process, services }: Server, store: AppendStore): void {
    const { kernel, node } = this.#o;
    const guarded = new Set<string>();
    const connect = this.mysqld.sourceFor(process);
    const sync = new Sync({
      guardFile: async (name) => void guarded.add(name),
      serverId: 0x7f00_0000 + node.id,
      replicaUuid: `00000000-0000-0000-0000-00000000000${node.id}`,
      connect: (socketPath, signal) => {
        const connecting = connect(socketPath, signal);
        connecting.then(
          (connection) => watchAcks(connection, guarded, kernel),
          () => {},
        );
        return connecting;
      },
      pid: node.id,
      store,
      flow: { policy: DEFAULT_FLOW, candidateLagMs: () => services.candidateLagMs },
      clock: process.clock,
      log: simLogger(kernel, process.name),
      onStatus: (status) => services.setSyncStatus(status),
    });
    services.setSyncStatus(sync.status);
    services.onReport((report) => sync.reported(report, services.replicatedLog.state));
  }

  async #runAgent(process: SimProcess): Promise<void> {
    const { kernel, node, nodes, random, lease, rpc, tally } = this.#o;
    const server = new SimMysqldServer(this.mysqld, process);
    await startAgent({
      self: addressOf(node.id),
      nodes: nodes.map(addressOf),
      client: new SimBinlogsvrClient(kernel, process, () => node.server, rpc, tally),
      server,
      stalls: {
        busyWriters: () => server.admin.busyWriters(),
        tell: (news) => kernel.trace(process.name, () => JSON.stringify(news)),
      },
      waitedMs: () => process.waitedMs,
      workOf: (pid) => this.mysqld.alive.get(pid)?.work ?? { processorMs: 0, diskBytes: 0, sleeps: 0, threads: 0 },
      security: { clusterSecret: 'secret of a simulated cluster', tls: null },
      lease,
      syncMaster: this.#o.syncMaster?.() ?? false,
      batchApply: true,
      ...(this.reclone === null ? {} : { reclone: this.reclone(process) }),
      clock: process.clock,
      random,
      log: simLogger(kernel, process.name),
    });
  }
}

/** Serves binlogsvr's applied log from its process. Calls wait while that is frozen, and hang once it is dead. */
class ServedLog implements LogSource {
  readonly #process: SimProcess;
  readonly #log: LogSource;
  readonly #services: Server['services'];

  constructor({ process, services }: Server, log: LogSource) {
    this.#process = process;
    this.#log = log;
    this.#services = services;
  }

  get waiting(): Waiting {
    return this.#services.waiting;
  }

  get state(): LogSource['state'] {
    return this.#log.state;
  }

  readonly onChange: OnChange = (listener) => this.#services.replicatedLog.events.onChange(listener);
  readonly readLog: LogSource['readLog'] = (from, maxBytes) => this.#within(() => this.#log.readLog(from, maxBytes));
  readonly waitApplied: LogSource['waitApplied'] = (beyond, signal) =>
    this.#within(() => this.#log.waitApplied(beyond, signal));
  readonly formatDescriptionOf: LogSource['formatDescriptionOf'] = (file) =>
    this.#within(() => this.#log.formatDescriptionOf(file));
  readonly sampleFor: LogSource['sampleFor'] = (set) => this.#within(() => this.#log.sampleFor(set));
  readonly sampleWhile: LogSource['sampleWhile'] = (holds) => this.#within(() => this.#log.sampleWhile(holds));

  #within<T>(answer: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#process.deliver(() => void answer().then(resolve, reject));
    });
  }
}

/** Counts how often several appends are in flight, and how often one of them then fails. */
export function counted(store: AppendStore, tally: Tally): AppendStore {
  let inFlight = 0;
  return {
    awaitOlderAppends: (epoch) => store.awaitOlderAppends(epoch),
    append(...request) {
      inFlight += 1;
      if (inFlight > 1) tally.add('append behind another in flight');
      const result = store.append(...request);
      const ended = (accepted: boolean): void => {
        inFlight -= 1;
        if (!accepted && inFlight > 0) tally.add('append failed with others behind it');
      };
      result.then(
        ({ accepted }) => ended(accepted),
        () => ended(false),
      );
      return result;
    },
  };
}
