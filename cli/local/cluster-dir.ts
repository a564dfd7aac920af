import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, realpathSync } from 'node:fs';
import { join, resolve } from 'node:path';
import * as z from 'zod';
import { NODE_ID_MAX, type NodeId, nodeId } from '../../base/brands.ts';
import { PhxError, reasonOf } from '../../base/errors.ts';
import { invariant } from '../../base/invariant.ts';
import type { MysqlInstall } from '../../base/mysql-install.ts';
import { writeAtomically } from '../../base/system/durable-file.ts';
import { systemClock } from '../../base/system/system-clock.ts';
import type { NodeAddress } from '../../base/topology.ts';
import { MEMBERS_MAX } from '../../binlogsvr/core/state/membership.ts';
import type { JoinConfig } from '../../config/config.ts';
import { renderNodeConfig } from '../../config/config-render.ts';
import { DEFAULT_PORTS, NODES_MAX, nodeSchema } from '../../config/config-schema.ts';
import { commandTls, NODE_TLS, nodeFileOf } from '../../config/pki/paths.ts';
import { newPassword, parseSecret, readSecret } from '../../config/secret-file.ts';
import { FOUNDED_FOLDER } from '../../node/main/founding-record.ts';
import { lastBootstrapDay } from '../../node/main/lone-bootstrap.ts';
import type { StatusSource } from '../../observe/status/status-collector.ts';
import { withIdsOfCluster } from './new-node-settings.ts';
import { readSharedSettings, SETTINGS_FILE } from './shared-settings.ts';

/**
 * The directory of a one-machine cluster:
 *
 *    DIR/cluster.json     the nodes (written last: without it the directory is not a cluster)
 *        cluster.secret   root.password   mysql.json   settings.toml (if it was made with some)
 *        ca/              the authority of its certificates (pki/certificates.ts)
 *        founded/         the nodes that have been in the cluster (main/founding-record.ts)
 *        template/        a fresh MySQL data directory the nodes copy
 *        lock/            held by the manager            run/manager.json   log/manager.log
 *        node-1/          node.toml  lock/  run/pids.json  log/  and what the components keep
 */
export type Cluster = Readonly<{
  name: string;
  portOffset: number;
  nodes: readonly NodeAddress[];
  /** The ids of removed nodes, which are never reused. */
  removed: readonly number[];
  /** Nodes that an operator stopped. They stay down until they or the whole cluster are started. Absent: none. */
  stopped?: readonly number[];
}>;

export const CLUSTER_FORMAT = 1;
const DEFAULT_NAME = 'local';
const LOOPBACK = '127.0.0.1';
/** Each node's ports are this much above those of the node before. */
const PORT_STEP = 10;

const clusterSchema = z.object({
  format: z.literal(CLUSTER_FORMAT),
  name: z.string().min(1),
  portOffset: z.int(),
  nodes: z.array(nodeSchema).min(1).max(MEMBERS_MAX),
  removed: z.array(z.int()).default([]),
  stopped: z.array(z.int()).default([]),
});

/** The files that an interrupted creation of a cluster may have left. */
export const BEGUN: ReadonlySet<string> = new Set([
  'ca',
  'lock',
  'log',
  'run',
  'cluster.secret',
  'root.password',
  'mysql.json',
  SETTINGS_FILE,
]);

export const nodeDirOf = (dir: string, id: number): string => join(dir, `node-${id}`);
export const configFileOf = (dir: string, id: number): string => join(nodeDirOf(dir, id), 'node.toml');
export const passwordFileOf = (dir: string): string => join(dir, 'root.password');
export const secretFileOf = (dir: string): string => join(dir, 'cluster.secret');
const clusterFileOf = (dir: string): string => join(dir, 'cluster.json');
export const mysqlInstallFileOf = (dir: string): string => join(dir, 'mysql.json');

export function planCluster(count: number, portOffset: number): Cluster {
  const nodes = Array.from({ length: count }, (_, i) => nodeAt(i + 1, portOffset));
  refuseBadPorts(nodes, portOffset);
  return { name: DEFAULT_NAME, portOffset, nodes, removed: [] };
}

/** Adds a node with the next id that was never used, and with the ports for that id. */
export function withNewNode(
  cluster: Cluster,
  takenIds: readonly number[],
): Readonly<{ cluster: Cluster; node: NodeAddress }> {
  const known = [...cluster.nodes.map(({ id }) => id), ...cluster.removed, ...takenIds];
  const next = Math.max(...known) + 1;
  if (next > NODE_ID_MAX) {
    throw new PhxError(
      'CONFIG_INVALID',
      `Cannot add a node: ${NODE_ID_MAX} is the highest node id, and ids are never reused.`,
    );
  }
  const node = nodeAt(next, cluster.portOffset);
  const nodes = [...cluster.nodes, node];
  refuseBadPorts(nodes, cluster.portOffset);
  return { cluster: { ...cluster, nodes }, node };
}

/** The cluster without a node, whose id stays taken. */
export function withoutNode(cluster: Cluster, id: number): Cluster {
  const nodes = cluster.nodes.filter((node) => node.id !== id);
  return { ...cluster, nodes, removed: [...new Set([...cluster.removed, id])].sort((a, b) => a - b) };
}

/** Records that an operator has stopped or started a node. */
export function withStopped(cluster: Cluster, id: number, stopped: boolean): Cluster {
  const others = (cluster.stopped ?? []).filter((each) => each !== id);
  return { ...cluster, stopped: stopped ? [...others, id] : others };
}

export function nodeAt(id: number, portOffset: number): NodeAddress {
  const port = (base: number): number => base + portOffset + PORT_STEP * (id - 1);
  return {
    id: nodeId(id),
    host: LOOPBACK,
    rw: port(DEFAULT_PORTS.rw),
    ro: port(DEFAULT_PORTS.ro),
    split: port(DEFAULT_PORTS.split),
    dump: port(DEFAULT_PORTS.dump),
    rpc: port(DEFAULT_PORTS.rpc),
    mysql: port(DEFAULT_PORTS.mysql),
    http: port(DEFAULT_PORTS.http),
  };
}

function refuseBadPorts(nodes: readonly NodeAddress[], portOffset: number): void {
  const all = nodes.flatMap(({ rw, ro, split, dump, rpc, mysql, http }) =>
    [rw, ro, split ?? [], dump, rpc, mysql, http].flat(),
  );
  if (Math.min(...all) < 1 || Math.max(...all) > 65535 || new Set(all).size !== all.length) {
    throw new PhxError(
      'CONFIG_INVALID',
      `--port-offset ${portOffset} puts a port outside of 1..65535, or uses one port twice.`,
      {
        hint: `The ports begin at ${Object.values(DEFAULT_PORTS)
          .sort((a, b) => a - b)
          .join(', ')} plus the offset`,
      },
    );
  }
}

/** Makes the path absolute and resolves links, so that every command names the directory alike. */
export function absoluteDir(dir: string): string {
  const path = resolve(dir);
  return existsSync(path) ? realpathSync(path) : path;
}

/** The cluster in `dir`, null if there is none (and the directory is free for one). Throws DIR_FOREIGN. */
export function readCluster(dir: string, begun: ReadonlySet<string> = BEGUN): Cluster | null {
  if (!existsSync(dir)) return null;
  let text: string;
  try {
    text = readFileSync(clusterFileOf(dir), 'utf8');
  } catch (error) {
    if (!(error instanceof Error && 'code' in error && error.code === 'ENOENT')) {
      throw new PhxError('DIR_FOREIGN', `Cannot read ${clusterFileOf(dir)}: ${reasonOf(error)}`, { cause: error });
    }
    const foreign = readdirSync(dir).filter(
      (name) => !begun.has(name.replace(/\.tmp$/, '')) && name !== 'cluster.json.tmp',
    );
    if (foreign.length === 0) return null;
    throw new PhxError(
      'DIR_FOREIGN',
      `Cannot use ${dir}: it contains ${foreign.slice(0, 3).join(', ')}, but no cluster.json.`,
      {
        hint: 'Name an empty or new directory with --dir.',
      },
    );
  }
  return parseCluster(text, clusterFileOf(dir));
}

export function parseCluster(text: string, path: string): Cluster {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    throw new PhxError('DIR_FOREIGN', `Cannot read ${path}: ${reasonOf(error)}`, { cause: error });
  }
  const format = typeof value === 'object' && value !== null && 'format' in value ? value.format : undefined;
  if (typeof format === 'number' && format > CLUSTER_FORMAT) {
    throw new PhxError(
      'DIR_FOREIGN',
      `${path} has format ${format}, but this release knows only format ${CLUSTER_FORMAT}.`,
    );
  }
  const result = clusterSchema.safeParse(value);
  if (!result.success) {
    throw new PhxError(
      'DIR_FOREIGN',
      `${path} is not a cluster.json of PhxSQL (${result.error.issues[0]?.message ?? ''})`,
    );
  }
  const { name, portOffset, nodes, removed, stopped } = result.data;
  const cluster = { name, portOffset, removed, nodes: nodes.map((node) => ({ ...node, id: nodeId(node.id) })) };
  return stopped.length === 0 ? cluster : { ...cluster, stopped };
}

/** The cluster in `dir`, for commands that need one. */
export function existingCluster(dir: string): Cluster {
  const cluster = readCluster(dir);
  if (cluster === null) {
    throw new PhxError('DIR_FOREIGN', `Cannot find a cluster: there is none in ${dir}`, {
      hint: 'Create one with `phxsql cluster start`, or name its directory with --dir or its configuration with --config.',
    });
  }
  return cluster;
}

/** Flags that are repeated for an existing cluster must match it. */
export function checkFlags(
  cluster: Cluster,
  dir: string,
  flags: Readonly<{ nodes?: number; portOffset?: number }>,
): void {
  const wrong: string[] = [];
  if (flags.nodes !== undefined && flags.nodes !== cluster.nodes.length) {
    wrong.push(`--nodes ${flags.nodes} (it has ${cluster.nodes.length})`);
  }
  if (flags.portOffset !== undefined && flags.portOffset !== cluster.portOffset) {
    wrong.push(`--port-offset ${flags.portOffset} (it has ${cluster.portOffset})`);
  }
  if (wrong.length === 0) return;
  throw new PhxError(
    'CONFIG_INVALID',
    `Cannot start the cluster in ${dir}: ${wrong.join(' and ')} contradicts its cluster.json`,
    {
      hint: 'Leave out the flag to start this cluster, or name another directory with --dir.',
    },
  );
}

/** Writes cluster.json last, so that a half-made directory is not taken for a cluster. */
export function foundCluster(
  dir: string,
  cluster: Cluster,
  mysqlInstall: MysqlInstall,
  rootPassword: string | undefined,
): void {
  writeSecrets(dir, rootPassword);
  writeMysqlInstall(dir, mysqlInstall);
  writeCluster(dir, cluster);
}

/** Writes the secret and root's password, and returns the secret. With `keep`, an existing secret stays. */
export function writeSecrets(dir: string, rootPassword: string | undefined, keep?: 'keep'): string {
  if (keep === undefined || !existsSync(secretFileOf(dir))) {
    writeAtomically(secretFileOf(dir), `${randomBytes(32).toString('hex')}\n`, 'durable');
  }
  writeAtomically(passwordFileOf(dir), `${rootPassword?.trim() || newPassword()}\n`, 'durable');
  return readSecret(secretFileOf(dir)).trim();
}

/** The cluster's manager watches this file, and starts and stops nodes to match it. */
export function writeCluster(dir: string, { name, portOffset, nodes, removed, stopped = [] }: Cluster): void {
  const rest = { ...(removed.length === 0 ? {} : { removed }), ...(stopped.length === 0 ? {} : { stopped }) };
  const value = { format: CLUSTER_FORMAT, name, portOffset, nodes, ...rest };
  writeAtomically(clusterFileOf(dir), `${JSON.stringify(value, null, 2)}\n`, 'durable');
}

export function writeMysqlInstall(dir: string, mysqlInstall: MysqlInstall): void {
  writeAtomically(mysqlInstallFileOf(dir), `${JSON.stringify(mysqlInstall, null, 2)}\n`, 'durable');
}

/** Creates each node's directory and configuration if they are missing. An existing file is left alone. */
export function ensureNodes(dir: string, cluster: Cluster): void {
  for (const { id } of cluster.nodes) ensureNode(dir, cluster, id);
}

/** With `joins`, the node joins the existing nodes. */
export function ensureNode(dir: string, cluster: Cluster, id: NodeId, joins?: JoinConfig): void {
  mkdirSync(nodeDirOf(dir, id), { recursive: true, mode: 0o700 });
  if (existsSync(configFileOf(dir, id))) return;
  const self = cluster.nodes.find((node) => node.id === id);
  invariant(self !== undefined, `node ${id} is not of this cluster`);
  // A new date would let a node whose directory is missing bootstrap a second cluster.
  const isNewAndAlone = cluster.nodes.length === 1 && !existsSync(join(dir, FOUNDED_FOLDER));
  const text = renderNodeConfig({
    cluster: cluster.name,
    node: id,
    ...(joins === undefined
      ? {
          nodes: cluster.nodes,
          ...(isNewAndAlone ? { foundUntil: lastBootstrapDay(systemClock.wall()) } : {}),
        }
      : { join: joins, nodes: [...cluster.nodes.filter((node) => node.id !== id).slice(1 - NODES_MAX), self] }),
    dataDir: '.',
    secretFile: '../cluster.secret',
    rootPasswordFile: '../root.password',
    oneMachine: { mysqlInstallFile: '../mysql.json', mysqlTemplateDir: '../template' },
    ...(existsSync(nodeFileOf(nodeDirOf(dir, id))) ? { tls: NODE_TLS } : {}),
    settings: withIdsOfCluster(
      readSharedSettings(dir),
      cluster.nodes.map((node) => configFileOf(dir, node.id)),
    ),
  });
  writeAtomically(configFileOf(dir, id), text, 'durable');
}

/** How to ask the cluster in `dir` for its status. */
export function statusSourceOf(dir: string, cluster: Cluster): StatusSource {
  return {
    cluster: cluster.name,
    nodes: cluster.nodes,
    security: {
      ...parseSecret(readSecret(secretFileOf(dir)), secretFileOf(dir), true),
      tls: commandTls(dir, cluster.name),
    },
    nodeDirs: new Map(cluster.nodes.map(({ id }): [NodeId, string] => [id, nodeDirOf(dir, id)])),
  };
}
