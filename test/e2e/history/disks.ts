// What operators do to the disks of a cluster on one machine, and a ledger of the rows that were acknowledged.

import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { configFileOf, existingCluster, nodeAt, withStopped, writeCluster } from '../../../cli/local/cluster-dir.ts';
import { type HostPort, TestCluster } from '../../support/cluster.ts';
import { fetchWithToken } from '../../support/node-http.ts';
import { eventually } from '../../support/wait.ts';

export const NODES = [1, 2, 3];
export const TABLE = 'CREATE DATABASE d; CREATE TABLE d.ledger (id INT PRIMARY KEY)';
const DISKS = ['store', 'mysql'];

/** Inserts rows with the next ids, one in each transaction, and returns the ids. */
export async function insert(cluster: TestCluster, first: number, count: number): Promise<number[]> {
  const ids = Array.from({ length: count }, (_, i) => first + i);
  const master = await eventually('a master', async () => (await cluster.status()).master);
  const { rw } = await cluster.node(master);
  await cluster.sql(rw, ids.map((id) => `INSERT INTO d.ledger VALUES (${id})`).join('; '));
  return ids;
}

export const rowsAt = async (cluster: TestCluster, at: HostPort): Promise<number[]> =>
  (await cluster.sql<{ id: number }>(at, 'SELECT id FROM d.ledger ORDER BY id')).map(({ id }) => id);

/** The commands would wait for a health that these tests are about to ruin, so this tells the manager directly. */
function setStopped(cluster: TestCluster, ids: readonly number[], stopped: boolean): Promise<unknown> {
  writeCluster(
    cluster.dir,
    ids.reduce((now, id) => withStopped(now, id, stopped), existingCluster(cluster.dir)),
  );
  return eventually(`nodes ${ids} ${stopped ? 'have stopped' : 'answer'}`, async () => {
    const nodes = (await cluster.status()).nodes.filter(({ id }) => ids.includes(id));
    return nodes.every(({ reachable, pids }) => (stopped ? !reachable && pids.supervisor === null : reachable));
  });
}
export const stopNodes = (cluster: TestCluster, ids: readonly number[]) => setStopped(cluster, ids, true);
export const startNodes = (cluster: TestCluster, ids: readonly number[]) => setStopped(cluster, ids, false);

/** Gives the folders of a stopped node the suffix `to` in place of `from`. The empty suffix is that of the ones in use. */
export function moveDisks(cluster: TestCluster, id: number, from: string, to: string): void {
  for (const disk of DISKS) renameSync(join(cluster.nodeDir(id), disk + from), join(cluster.nodeDir(id), disk + to));
}

export function untilItWaitsForItsCluster(cluster: TestCluster, ids: readonly number[]): Promise<unknown> {
  return eventually(`nodes ${ids} wait for their cluster`, async () => {
    const nodes = (await cluster.status()).nodes.filter(({ id }) => ids.includes(id));
    return nodes.every(({ notes }) => notes.some(({ text }) => text.includes('it has been in a cluster')));
  });
}

/** Makes the nodes forget that they have run, as those of an installation with no place for that record do. */
export const forgetFounding = (cluster: TestCluster): void => rmSync(join(cluster.dir, 'founded'), { recursive: true });

export function snapshot(cluster: TestCluster, id: number): void {
  for (const disk of DISKS) execFileSync('cp', ['-a', disk, `${disk}.snapshot`], { cwd: cluster.nodeDir(id) });
}

export function rollBack(cluster: TestCluster, id: number): void {
  for (const disk of DISKS) rmSync(join(cluster.nodeDir(id), disk), { recursive: true });
  moveDisks(cluster, id, '.snapshot', '');
}

export function setAsideOn(cluster: TestCluster, id: number): string[] {
  const folders = [cluster.nodeDir(id), join(cluster.nodeDir(id), 'store')].filter((folder) => existsSync(folder));
  return folders.flatMap((folder) => readdirSync(folder)).filter((name) => /set-aside|forgotten/.test(name));
}

/** Copies a stopped cluster, and gives the copy other ports as "Change addresses" in docs/OPERATIONS.md says. */
export function copyWithOtherPorts(original: TestCluster): TestCluster {
  const dir = mkdtempSync(join(tmpdir(), 'phx-e2e-'));
  execFileSync('cp', ['-a', `${original.dir}/.`, dir]);
  const offset = TestCluster.nextOffset();
  const before = existingCluster(dir);
  writeCluster(dir, { ...before, nodes: before.nodes.map((node) => ({ ...node, ...nodeAt(node.id, offset) })) });
  for (const file of before.nodes.map(({ id }) => configFileOf(dir, id))) {
    const moved = (_: string, key: string, port: string): string =>
      `${key} = ${Number(port) + offset - original.offset}`;
    const text = readFileSync(file, 'utf8').replace(/^(rw|ro|split|dump|rpc|mysql|http) = (\d+)/gm, moved);
    writeFileSync(file, text.replaceAll(original.dir, dir));
  }
  return TestCluster.at(dir, offset);
}

/** Returns the status and the text of a health check. */
export async function check(cluster: TestCluster, at: HostPort, path: string): Promise<string> {
  const answer = await fetchWithToken(cluster, at, path).catch(() => null);
  return answer === null ? 'no answer' : `${answer.status} ${await answer.text()}`;
}
