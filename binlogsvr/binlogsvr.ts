// Starts a binlogsvr: opens the store, connects to the peers and serves the gRPC API.

import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { Server } from '@grpc/grpc-js';
import { STORE_START_BYTES } from '../base/disk-budget.ts';
import { PhxError, reasonOf } from '../base/errors.ts';
import type { Clock, Logger, Random } from '../base/ports.ts';
import { directoryId } from '../base/system/directory-id.ts';
import { freeDiskBytes, hasFreeDisk, requireFreeDisk } from '../base/system/disk-space.ts';
import type { LeaseTimes, NodeAddress, Security } from '../base/topology.ts';
import type { NodeStatus, View } from '../proto/binlogsvr-types.ts';
import { SERVER_OPTIONS } from '../proto/rpc-channel.ts';
import { certificateStatus } from '../proto/tls-files.ts';
import { openWhenPossible } from './api/closed-store.ts';
import { RpcPort } from './api/rpc-port.ts';
import { type NodeTools, registerRpc } from './api/rpc-server.ts';
import type { PurgePolicy } from './core/log/purge-policy.ts';
import { Peers } from './core/peers/peers.ts';
import type { ReplicatedLog, ReplicatedLogOptions } from './core/replicated-log.ts';
import { hasStore, type StoreName } from './core/state/store-name.ts';
import type { PeerAddress } from './core/state/values.ts';
import { releaseBallast } from './core/store/ballast.ts';
import { deleteOlderForgotten, isGivenUp } from './core/store/directory.ts';
import { SegmentLogStore } from './core/store/log-store.ts';
import type { OpenReport } from './core/store/store-port.ts';
import type { Clients } from './drain/drainer.ts';
import { NodeServices } from './node-services.ts';

export type BinlogsvrOptions = Readonly<{
  cluster: string;
  self: NodeAddress;
  /** The address to listen on. The default is `self.host`. */
  listen?: string;
  /** All nodes, including this one. */
  nodes: readonly NodeAddress[];
  /** The directory that contains the store. */
  dataDir: string;
  security: Security;
  lease: LeaseTimes;
  /** How much of the log is kept. The default is DEFAULT_PURGE. */
  purge?: PurgePolicy;
  clock: Clock;
  random: Random;
  log: Logger;
  groupCommitMs?: number;
  /** True if this node does not bootstrap a cluster, but asks the nodes that it knows to add it as a learner. */
  join?: boolean;
  /**
   * How long a node that is configured alone waits to be contacted by an existing cluster before it bootstraps its own.
   * By default it does not wait.
   */
  listenMs?: number;
  /** A digest of the settings that all nodes must agree on. */
  configChecksum: Uint8Array;
  version?: string;
  /** MySQL's version, or '' on a node without MySQL. If it is absent, no versions are reported to peers. */
  mysqlVersion?: string;
  /** True if the previous process died of an error of its own, which its store may have caused. */
  suspectStore?: boolean;
  /**
   * If true, startup waits while the store's disk is full or failing, and every call is answered with that reason. By
   * default the error is thrown.
   */
  waitForStore?: boolean;
  /** The operator tools that this node serves over RPC. By default there are none. */
  tools?: NodeTools;
  /** The clients of this node's mysqld, which a switchover drains. By default there are none. */
  clients?: Clients;
  /** Whether this node re-clones itself if its data differs from the master's. By default it does not. */
  repairsItself?: () => boolean;
  /** Voters that are permanently lost (force-quorum.ts). By default there are none. */
  lost?: readonly StoreName[];
  /** What the host remembers of a cluster, and how to look for an original. By default the node knows of neither. */
  history?: Pick<ReplicatedLogOptions, 'dataNote' | 'hasEarlierData' | 'wasInCluster' | 'lookAt'>;
  /** Called when the store has failed. The process must then exit with a non-zero status, which is the default. */
  onFatal?: (error: unknown) => void;
}>;

export type Binlogsvr = Readonly<{
  replicatedLog: ReplicatedLog;
  services: NodeServices;
  view: () => View;
  status: () => NodeStatus;
  close: () => Promise<void>;
}>;

/**
 * Starts this node's binlogsvr, which stores the replicated binlog, runs Paxos with its peers, keeps the lease, and
 * serves the local agent and proxies. It starts listening without waiting for any peer. Until the node may vote, the
 * Status call gives the reason.
 * @throws PhxError PORT_IN_USE, DIR_IN_USE, DIR_FOREIGN, STORE_FORMAT, STORE_IO, DISK_TOO_SMALL
 */
export async function startBinlogsvr(options: BinlogsvrOptions): Promise<Binlogsvr> {
  const { cluster, self, nodes, security, clock, random, log, lease } = options;
  const { store, report: opened } = options.waitForStore
    ? await openWhenPossible((onMigration) => openStore(options, onMigration), options)
    : await openStore(options);
  const peers = new Peers({ cluster, checksum: options.configChecksum, self, nodes, security, log });
  const server = new Server(SERVER_OPTIONS);
  const services = await NodeServices.open(
    {
      self: self.id,
      nodes: nodes.map((node) => node.id),
      store,
      report: opened,
      transport: peers,
      clock,
      random,
      log,
      lease,
      groupCommitMs: options.groupCommitMs,
      addresses: new Map(nodes.map((node) => [node.id, addressOf(node)])),
      ...(options.listenMs === undefined ? {} : { listenMs: options.listenMs }),
      ...(options.join ? { join: addressOf(self) } : {}),
      ...(options.mysqlVersion === undefined
        ? {}
        : { runs: { build: options.version ?? '', mysql: options.mysqlVersion } }),
      ...(options.purge === undefined ? {} : { purge: options.purge }),
      ...(options.lost === undefined ? {} : { lost: options.lost }),
      ...options.history,
      freeBytes: () => freeDiskBytes(join(options.dataDir, 'store')),
      onFatal: options.onFatal ?? (() => process.exit(1)),
    },
    {
      pid: process.pid,
      directory: { path: options.dataDir, id: directoryId(options.dataDir) },
      address: { ...self, split: self.split ?? 0 },
      version: options.version ?? '',
      configChecksum: Buffer.from(options.configChecksum).toString('hex'),
      certificates: () => certificateStatus(security.tls, clock.wall()),
      repairsItself: options.repairsItself,
      clients: options.clients,
    },
  );
  const replicatedLog = services.replicatedLog;
  deleteOldStoresOnceMember(replicatedLog, options);
  peers.register(server);
  registerRpc(server, services, security, self.id, options.tools ?? null);
  const port = new RpcPort(server, security, log, (incoming) => peers.accept(incoming));
  let closing: Promise<void> | null = null;
  const close = async (): Promise<void> => {
    await services.close();
    await peers.close();
    await port.close();
    await store.close();
  };
  try {
    await port.listen({ host: options.listen ?? self.host, rpc: self.rpc });
  } catch (error) {
    await close();
    throw error;
  }
  log.info('binlogsvr listens', { node: self.id, rpc: self.rpc, appliedIndex: replicatedLog.state.appliedIndex });
  return {
    replicatedLog,
    services,
    view: () => services.view(),
    status: () => services.status(),
    close: () => {
      closing ??= close();
      return closing;
    },
  };
}

/** A store that was set aside may have the last copy of a value, until the log has taken this one in its place. */
function deleteOldStoresOnceMember(replicatedLog: ReplicatedLog, { dataDir, log }: BinlogsvrOptions): void {
  const stop = replicatedLog.events.onChange(() => {
    if (!hasStore(replicatedLog.state.members, replicatedLog.self)) return;
    stop();
    deleteOlderForgotten(join(dataDir, 'store')).catch((error: unknown) => {
      log.warn('cannot delete the stores that were set aside earlier', { reason: reasonOf(error) });
    });
  });
}

function addressOf({ host, rpc, rw, ro, dump, mysql, http }: NodeAddress): PeerAddress {
  return { host, rpc, ports: { rw, ro, dump, mysql, http } };
}

/**
 * Opens the store. A store that has lost votes is set aside and replaced with an empty one. The new acceptor only
 * learns until a membership change in the log puts it in the old one's place.
 */
async function openStore(
  options: BinlogsvrOptions,
  onMigration?: (progress: string) => Promise<void>,
): Promise<{ store: SegmentLogStore; report: OpenReport }> {
  const { cluster, self, dataDir, log, clock } = options;
  const storeOptions = {
    dir: join(dataDir, 'store'),
    cluster,
    node: self.id,
    log,
    clockWall: () => clock.wall(),
    suspect: options.suspectStore ?? false,
    ...(onMigration === undefined ? {} : { onMigration }),
  };
  await mkdir(storeOptions.dir, { recursive: true, mode: 0o700 });
  if (!(await hasFreeDisk(storeOptions.dir, STORE_START_BYTES))) await releaseBallast(storeOptions.dir);
  await requireFreeDisk(storeOptions.dir, STORE_START_BYTES, 'the store');
  let reason: string;
  try {
    const opened = await SegmentLogStore.open(storeOptions);
    if (opened.report.amnesia === null) return opened;
    reason = opened.report.amnesia;
    await opened.store.close();
  } catch (error) {
    if (!(error instanceof PhxError) || error.code !== 'AMNESIA') throw error;
    reason = error.message;
  }
  const what = isGivenUp(storeOptions.dir) ? 'the store has another history' : 'THE STORE FORGOT WHAT IT VOTED FOR';
  log.event('store', `${what}: it is set aside, and this node joins again as a learner`, { node: self.id, reason });
  await SegmentLogStore.forget(storeOptions, reason);
  return SegmentLogStore.open(storeOptions);
}
