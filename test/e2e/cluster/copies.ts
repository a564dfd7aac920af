/** What the tests of `phxsql init --from-copy` share: snapshots of running nodes, and clusters that are made of them. */
import { cpSync, lstatSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { allPids, readLivePids } from '../../../observe/pids/pids-file.ts';
import { kill, TestCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/wait.ts';
import { phxsql } from '../standby/site.ts';

export const SHOP = `CREATE DATABASE shop; CREATE TABLE shop.orders (id INT PRIMARY KEY);
  INSERT INTO shop.orders VALUES (1), (2), (3);
  CREATE USER app IDENTIFIED BY 'app password'; GRANT ALL ON shop.* TO app;
  CREATE EVENT shop.bill ON SCHEDULE EVERY 1 HOUR DO DO MD5('bill');
  CREATE EVENT shop.off ON SCHEDULE EVERY 1 HOUR DISABLE DO DO 0`;
export const APP = { user: 'app', password: 'app password' };
export const EVENT_STATES = 'SELECT EVENT_NAME AS name, STATUS AS status FROM information_schema.EVENTS ORDER BY 1';

const isFrozen = (pid: number): boolean =>
  readdirSync(`/proc/${pid}/task`).every((task) =>
    /\) T /.test(readFileSync(`/proc/${pid}/task/${task}/stat`, 'utf8')),
  );

/** Copies a node's directory as of one moment, as a file system's snapshot does. The node is frozen meanwhile. */
export async function snapshotOf(nodeDir: string, to: string): Promise<string> {
  const pids = allPids(readLivePids(nodeDir));
  try {
    for (const pid of pids) kill(pid, 'SIGSTOP');
    await eventually('the node is frozen', async () => pids.every(isFrozen));
    cpSync(nodeDir, to, { recursive: true, verbatimSymlinks: true, filter: (path) => !lstatSync(path).isSocket() });
  } finally {
    for (const pid of pids) kill(pid, 'SIGCONT');
  }
  return to;
}

/** Lists everything below `dir`, with what any write would change. It follows no link, since those lead to the original. */
export const stateOf = (dir: string): readonly string[] =>
  readdirSync(dir).flatMap((name) => {
    const path = join(dir, name);
    const file = lstatSync(path);
    return [`${path} ${file.ctimeMs}`, ...(file.isDirectory() ? stateOf(path) : [])];
  });

/** Runs `init --from-copy`, and returns a cluster of one node that has not been started, and what the command said. */
export async function initFromCopy(from: string, dir: string): Promise<Readonly<{ copy: TestCluster; said: string }>> {
  const offset = TestCluster.nextOffset();
  const { code, stdout, stderr } = await phxsql(
    'init',
    '--from-copy',
    from,
    '--dir',
    dir,
    '--port-offset',
    `${offset}`,
  );
  expect(code, stderr).toBe(0);
  return { copy: TestCluster.at(dir, offset), said: `${stderr}${stdout}` };
}
