// A whole node in the world `history`, with all that its operator can do to its disks.

import { delay } from '../../../base/async.ts';
import type { NodeId } from '../../../base/brands.ts';
import { type Sighting, sightingOf } from '../../../binlogsvr/core/history/copy-check.ts';
import type { StoreName } from '../../../binlogsvr/core/state/store-name.ts';
import type { PeerAddress } from '../../../binlogsvr/core/state/values.ts';
import { DEFAULT_RECLONE_POLICY, type RecloneJournal, type ReclonePolicy } from '../../../mysqld/clone/reclone-plan.ts';
import type { NodeStatus } from '../../../proto/binlogsvr-types.ts';
import type { MemoryDisk } from '../../support/fakes/memory-store.ts';
import { peerAddressOf, placeOf, type Site } from '../machine/addresses.ts';
import { copyOf } from '../machine/disk.ts';
import { QUICK_RPC, type Server } from '../machine/rpc.ts';
import { simCloneHost } from '../mysqld/clone-host.ts';
import { MysqlSide } from '../mysqld/mysql-side.ts';
import type { MysqldNode } from '../mysqld/node.ts';
import type { DatadirSnapshot } from '../mysqld/storage/disk.ts';
import { type NodeContext, SimNode } from '../node.ts';

/** No applier gets past a transaction with such a key, as with the statements that LIMITS.md lists. */
export const POISON = 'poison';
/** A member dials a returning node within this time. */
const LISTEN_MS = 2_500;

export type Part = 'store' | 'data' | 'both';

/** The contents of a data_dir. */
export type Volume = Readonly<{
  store: MemoryDisk | null;
  data: DatadirSnapshot | null;
  journal: RecloneJournal | null;
  lost: readonly StoreName[];
  hasFounded: boolean;
}>;
const EMPTY: Volume = { store: null, data: null, journal: null, lost: [], hasFounded: false };

export type HostContext = NodeContext &
  Readonly<{
    hosts: () => readonly Host[];
    divergedData: ReclonePolicy['divergedData'];
    cloneMs: number;
    syncMaster: boolean;
    /** True if the hosts have a place for node/main/founding-record.ts. */
    remembers: boolean;
  }>;

export class Host {
  readonly node: SimNode;
  /** A witness has none. */
  readonly mysqld: MysqldNode | null;
  /** What the product has set aside. */
  asideData: DatadirSnapshot[] = [];
  readonly asideStores: MemoryDisk[] = [];
  /** The proper disk, while it is not mounted. */
  unmounted: Volume | null = null;
  lost: readonly StoreName[] = [];
  /** This is kept outside data_dir, so it stays whatever happens to the volume. */
  wasInCluster = false;
  #hasFounded = false;
  #bootsAt = 0;
  readonly #context: HostContext;

  constructor(context: HostContext, id: NodeId, site: Site, isWitness: boolean) {
    this.#context = context;
    const node = new SimNode(context, id, site);
    this.node = node;
    const side = isWitness ? null : this.#addMysql();
    this.mysqld = side?.mysqld ?? null;
    node.disk.onSetAside = (memory) => this.asideStores.push(memory);
    const { hostFacts: ofData, onServer } = node;
    const isAlone = context.nodes.length === 1 && !node.joins;
    const own = peerAddressOf(site.configured(id));
    node.hostFacts = () => ({
      ...ofData(),
      ...(isAlone && (this.#hasFounded ? { join: own } : { listenMs: LISTEN_MS })),
      wasInCluster: this.wasInCluster,
      lost: this.lost,
      lookAt: (other, address) => this.#lookAt(other, address),
    });
    node.onServer = (server) => {
      onServer?.(server);
      server.services.replicatedLog.onApplied(() => {
        this.#hasFounded = true;
        this.wasInCluster = context.remembers;
      });
    };
  }

  get id(): NodeId {
    return this.node.id;
  }

  get place(): NodeId {
    return this.node.site.place;
  }

  get server(): Server | null {
    return this.node.server;
  }

  get status(): NodeStatus | null {
    return this.server?.services.status() ?? null;
  }

  get volume(): Volume {
    const { memory } = this.node.disk;
    const disk = this.mysqld?.disk;
    return {
      store: memory.identity === null ? null : copyOf(memory),
      data: disk?.present ? disk.snapshot() : null,
      journal: disk?.journal ?? null,
      lost: this.lost,
      hasFounded: this.#hasFounded,
    };
  }

  stop(): void {
    this.node.cutPower(false);
  }

  start(): void {
    if (this.#context.kernel.now >= this.#bootsAt) this.node.power();
  }

  /** No operator exchanges a disk, and no mysqld starts, within one lease. */
  bootSlowly(): void {
    const { kernel, lease } = this.#context;
    this.#bootsAt = kernel.now + lease.leaseMs;
    kernel.post(lease.leaseMs + 1, () => this.start());
  }

  /** Stops the node, and replaces that part of its data_dir. */
  put({ store, data, journal, lost, hasFounded }: Volume = EMPTY, part: Part = 'both'): void {
    this.stop();
    if (part !== 'data') {
      this.node.disk.wipe();
      if (store !== null) this.node.disk.memory = copyOf(store);
    }
    const disk = this.mysqld?.disk;
    if (part !== 'store' && disk !== undefined) {
      const kept = part === 'both' ? journal : disk.journal;
      disk.wipe();
      if (data !== null) disk.restore(data);
      disk.present = data !== null;
      disk.journal = kept;
    }
    if (part !== 'both') return;
    this.lost = lost;
    this.#hasFounded = hasFounded;
  }

  /** Does what node/main/history-tools.ts does. */
  dropStore(): void {
    this.#context.kernel.post(1, () => {
      this.stop();
      this.lost = [];
      this.node.disk.memory.amnesia = 'an operator has chosen another history';
      this.node.power();
    });
  }

  /** Does what the call ForceQuorum does. Returns the reason for a refusal, or ''. */
  forceQuorum(lost: readonly StoreName[]): string {
    const { server } = this;
    if (server === null) return 'it does not answer';
    const refusal = server.services.forceRefusal(lost, server.services.replicatedLog.state.configVersion);
    if (refusal !== '') return refusal;
    this.lost = [...this.lost, ...lost];
    server.process.kill('force-quorum');
    return '';
  }

  /** Does what the call NotACopy does. */
  notACopy(): void {
    const { server, status } = this;
    const request = { storeId: status?.view.history?.storeId ?? '', checkOnly: false };
    const restart = (): void => void this.#context.kernel.post(1, () => server?.process.kill('not-a-copy'));
    server?.process.deliver(() => void server.services.notACopy(request, restart).catch(() => {}));
  }

  #addMysql(): MysqlSide {
    const { node } = this;
    const { kernel, network, tally, lease, hosts, divergedData, cloneMs, syncMaster } = this.#context;
    const nodes = [...new Set([...this.#context.nodes, node.id])];
    const rpc = () => QUICK_RPC;
    const side = new MysqlSide({
      kernel,
      node,
      nodes,
      random: kernel.fork(),
      lease,
      rpc,
      tally,
      syncMaster: () => syncMaster,
    });
    node.onPowerCut = () => side.powerCut();
    side.mysqld.disk.fits = (key) => !key.startsWith(POISON);
    side.mysqld.disk.namesConflict = true;
    const at = (place: number): Host | undefined => hosts().find((host) => host.place === place);
    const world = {
      network,
      cloneMs,
      members: () =>
        (this.server?.services.replicatedLog.state.members ?? []).flatMap(({ address, kind, node: id }) => {
          const host = address === undefined || id === node.id ? undefined : at(placeOf(address));
          return host === undefined || kind === 'witness' ? [] : [host.node];
        }),
      mysqldOf: (place: number) => at(place)?.mysqld as MysqldNode,
      onSetAside: () => this.asideData.push(side.mysqld.disk.snapshot()),
      onCloned: () => tally.add('re-cloned by its agent'),
    };
    side.reclone = (agent) => ({
      host: simCloneHost(world, node, agent),
      policy: { ...DEFAULT_RECLONE_POLICY, divergedData },
    });
    return side;
  }

  async #lookAt(id: NodeId, address: PeerAddress): Promise<Sighting> {
    const { hosts, network } = this.#context;
    const own = this.node.processes.get('binlogsvr');
    if (own !== undefined) await delay(own.clock, 2);
    const host = hosts().find(({ place }) => place === placeOf(address));
    const view = host?.id === id && !network.isBlocked(this.place, host.place) ? host.status?.view : undefined;
    return view === undefined ? 'nobody' : sightingOf(view);
  }
}
