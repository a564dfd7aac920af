import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { delay } from '../../../base/async.ts';
import { type NodeId, nodeId } from '../../../base/brands.ts';
import { PhxError } from '../../../base/errors.ts';
import { writeDurably } from '../../../base/system/durable-file.ts';
import { FileLock } from '../../../base/system/file-lock.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { nodeList, shellWord } from '../../../base/text/wording.ts';
import { type JoinConfig, readNodeConfig } from '../../../config/config.ts';
import { checkDisk, checkPorts, portsOf } from '../../../node/process/host-checks.ts';
import { endAllOf } from '../../../observe/pids/end-all.ts';
import type { ClusterClient } from '../../cluster-client.ts';
import { provideClusterCertificates } from '../../local/cluster-certificates.ts';
import {
  type Cluster,
  configFileOf,
  ensureNode,
  existingCluster,
  nodeDirOf,
  withNewNode,
  withoutNode,
  writeCluster,
} from '../../local/cluster-dir.ts';
import { removeUnlessInUse } from '../../local/cluster-stop.ts';
import { managedNodes, managerOf, NODE_STOP_MS } from '../../local/manager.ts';

/**
 * Adds and removes the nodes of a cluster on this machine. cluster.json lists them, and the cluster's manager starts
 * and stops them to match it, also at the next `cluster start`.
 */
const POLL_MS = 100;

/** Allows one change of the directory at a time. @throws PhxError DIR_IN_USE */
export async function lockMembers(dir: string): Promise<FileLock> {
  const lock = await FileLock.tryAcquire(join(dir, 'run', 'member.lock'));
  if (lock !== null) return lock;
  throw new PhxError('DIR_IN_USE', `Another phxsql command is changing the nodes in ${dir}.`, {
    hint: 'Wait until it is done. `phxsql member list` shows its progress.',
  });
}

export function requireManager(dir: string): void {
  if (managerOf(dir) !== null) return;
  throw new PhxError('UNAVAILABLE', `The cluster in ${dir} is not running.`, {
    hint: `Start it with \`phxsql cluster start --detach --dir ${shellWord(dir)}\`.`,
  });
}

/** It says for what a node was created, and exists until a command has finished that work. */
const purposeFileOf = (dir: string, id: number): string => join(dir, 'run', `node-${id}.unfinished`);

/** Returns the node that an earlier command has created for `purpose`, if that was interrupted or has failed. */
export function unfinishedNode(dir: string, purpose: string): number | undefined {
  const isFor = (file: string): boolean => existsSync(file) && readFileSync(file, 'utf8') === purpose;
  return existingCluster(dir).nodes.find(({ id }) => isFor(purposeFileOf(dir, id)))?.id;
}

export const finishNode = (dir: string, id: number): void => rmSync(purposeFileOf(dir, id), { force: true });

/** Creates the next node, which the manager then starts, or continues with the node that is named. */
export async function beginNode(
  dir: string,
  wanted: number | undefined,
  join: JoinConfig,
  purpose: string,
  takenIds: readonly number[],
  say: (line: string) => void,
): Promise<Readonly<{ node: NodeId; join: JoinConfig }>> {
  const before = existingCluster(dir);
  if (wanted !== undefined) return { node: ownNode(before, dir, wanted), join: joinOf(dir, wanted) ?? join };
  const { cluster, node } = withNewNode(before, takenIds);
  await checkDisk(dir, 1, 0);
  await checkPorts(portsOf([node]), say);
  await provideClusterCertificates(dir, cluster, systemClock.wall());
  await writeDurably(purposeFileOf(dir, node.id), purpose);
  ensureNode(dir, cluster, node.id, join);
  readNodeConfig(configFileOf(dir, node.id));
  writeCluster(dir, cluster);
  say(`Node ${node.id} is starting in ${nodeDirOf(dir, node.id)}.`);
  return { node: node.id, join };
}

/** Returns the [join] table of a node in this directory, or null for one of the cluster's first nodes. */
export function joinOf(dir: string, id: number): JoinConfig | null {
  return existsSync(configFileOf(dir, id)) ? readNodeConfig(configFileOf(dir, id)).join : null;
}

/** Has the manager stop the node. Afterwards none of its processes is left, and with `deleteData` none of its files. */
export async function dropNode(
  dir: string,
  id: number,
  deleteData: boolean,
  { clock, signal }: ClusterClient,
): Promise<void> {
  const nodeDir = nodeDirOf(dir, id);
  writeCluster(dir, withoutNode(existingCluster(dir), id));
  finishNode(dir, id);
  const end = clock.now() + NODE_STOP_MS;
  while (managedNodes(dir).includes(id) && clock.now() < end) await delay(clock, POLL_MS);
  if (existsSync(nodeDir)) await endAllOf(nodeDir, 'node', clock);
  signal.throwIfAborted();
  if (deleteData) await removeUnlessInUse(nodeDir);
}

function ownNode(cluster: Cluster, dir: string, id: number): NodeId {
  if (cluster.nodes.some((node) => node.id === id)) return nodeId(id);
  const known = nodeList(cluster.nodes.map((node) => node.id));
  throw new PhxError('CONFIG_INVALID', `There is no node ${id}. The cluster in ${dir} has ${known}.`, {
    hint: 'Without a number, `phxsql member add` creates the next node.',
  });
}
