import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempDisposableSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { prepareCluster } from '../../../cli/local/cluster-prepare.ts';
import { findMysqld } from '../../../config/install/mysql-provision.ts';
import { BIN, TestCluster } from '../../support/cluster.ts';
import { FIRST_RELEASE, inHistory, unpackBuild } from '../../support/older-build.ts';
import { FULL } from '../../support/tier.ts';

const SECRET = '5'.repeat(64);

test.runIf(FULL && inHistory(FIRST_RELEASE))(
  'a cluster whose secret was a comment is upgraded, and warns',
  async () => {
    using older = mkdtempDisposableSync(join(tmpdir(), 'phx-e2e-release-'));
    unpackBuild(FIRST_RELEASE, older.path);
    await using cluster = TestCluster.at(mkdtempSync(join(tmpdir(), 'phx-e2e-')), TestCluster.nextOffset());
    const { lock } = await prepareCluster(
      cluster.dir,
      { portOffset: cluster.offset },
      () => {},
      (progress) => findMysqld({ env: process.env, progress }),
    );
    await lock.release();
    const write = (name: string, text: string): void => writeFileSync(join(cluster.dir, name), text, { mode: 0o600 });
    write('cluster.secret', `# The secret of our production cluster, never share it\n${SECRET}\n`);
    write('root.password', 'with a space \n');
    // The first release does not know this setting of new clusters.
    for (const file of [1, 2, 3].map((id) => `node-${id}/node.toml`))
      write(file, readFileSync(join(cluster.dir, file), 'utf8').replace('distinct_connection_ids = false', ''));
    const nodes = new Map<number, ChildProcess>();
    const start = (id: number, bin: string): void => {
      const args = [bin, 'node', '--config', join(cluster.nodeDir(id), 'node.toml')];
      nodes.set(id, spawn(process.execPath, args, { stdio: 'ignore' }));
    };
    const stop = async (node: ChildProcess): Promise<void> => {
      node.kill('SIGTERM');
      await once(node, 'exit');
    };
    const expectWrite = async (id: number, password: string): Promise<void> => {
      await cluster.converged();
      const connection = await cluster.connect((await cluster.node(id)).rw, undefined, { user: 'root', password });
      await connection.query(`CREATE DATABASE d${nodes.get(id)?.pid}`);
      connection.destroy();
    };
    for (const id of [1, 2, 3]) start(id, join(older.path, 'bin', 'phxsql.js'));
    await cluster.converged();

    await Promise.all([...nodes.values()].map(stop));
    for (const id of [1, 2, 3]) start(id, BIN);
    for (const id of [1, 2, 3]) await expectWrite(id, 'with a space ');
    const { warnings } = await cluster.converged();
    expect(warnings.join('\n')).toMatch(/Line 1 of .* is a comment.*account admin set/s);
    await cluster.cli(['verify']);

    write('given', '\uFEFFa clean password \r\n');
    await cluster.cli(['account', 'admin', 'set', '--password-file', join(cluster.dir, 'given')]);
    write('cluster.secret', `${SECRET}\n`);
    for (const [id, node] of [...nodes]) {
      await stop(node);
      start(id, BIN);
      await expectWrite(id, 'a clean password');
    }
    expect((await cluster.converged()).warnings).toEqual([]);
  },
);
