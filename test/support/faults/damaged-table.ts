// Damages the file of a table on a stopped node, and observes what the cluster makes of it.

import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { nodePaths } from '../../../mysqld/host/files/node-paths.ts';
import type { TestCluster } from '../cluster.ts';
import { eventually } from '../wait.ts';

const PAGE_BYTES = 16_384;
/** Page 9 is a leaf in a table of `tableSql`. */
const LEAF = 9 * PAGE_BYTES;
export const ROWS = 900;

export const tableSql = (name: string): string =>
  `CREATE TABLE s.${name} (id INT PRIMARY KEY, v CHAR(200));
   INSERT INTO s.${name} WITH RECURSIVE r (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < ${ROWS}) SELECT n, n FROM r;`;

const HARMS = {
  page: (bytes: Buffer) => bytes.fill(0xa5, LEAF + 2048, LEAF + 2560),
  zeros: (bytes: Buffer) => bytes.fill(0, LEAF, LEAF + PAGE_BYTES),
  truncated: (bytes: Buffer) => bytes.subarray(0, LEAF),
};

export function damageTable(
  cluster: TestCluster,
  node: number,
  name: string,
  harm: keyof typeof HARMS | 'missing',
): void {
  const { datadir } = nodePaths(cluster.nodeDir(node));
  const file = join(datadir, 's', `${name}.ibd`);
  if (harm === 'missing') rmSync(file);
  else writeFileSync(file, HARMS[harm](readFileSync(file)));
  // With these files InnoDB might mend the page at its start, or read it before anybody asks for it.
  for (const each of readdirSync(datadir)) if (/\.dblwr$|^ib_buffer_pool$/.test(each)) rmSync(join(datadir, each));
}

export const crashesOf = (cluster: TestCluster, node: number): number =>
  readFileSync(nodePaths(cluster.nodeDir(node)).errorLog, 'latin1').split(/^\S+ UTC - mysqld got signal/m).length - 1;

export const asidesOf = (cluster: TestCluster, node: number): number =>
  readdirSync(cluster.nodeDir(node)).filter((name) => name.includes('set-aside')).length;

/** Waits until the status lists exactly this damage, each entry as `NODE TABLE`. */
export async function untilDamage(cluster: TestCluster, ...wanted: string[]): Promise<void> {
  const look = async (): Promise<boolean> => {
    const { damage = [] } = await cluster.status();
    const listed = damage.map(({ node, table }) => `${node} ${table}`);
    if (listed.sort().join() === wanted.sort().join()) return true;
    throw new Error(JSON.stringify(damage));
  };
  await eventually(`the damage [${wanted}]`, look, { everyMs: 200 });
}

/** Waits until the node has set its data aside `times` times in all, and the cluster is whole again. */
export async function untilRecloned(cluster: TestCluster, node: number, times: number): Promise<void> {
  await eventually('a re-clone', () => asidesOf(cluster, node) === times);
  await cluster.converged();
  await untilDamage(cluster);
}
