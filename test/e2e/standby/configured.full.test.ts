/** A standby begins on a host of its own: `init --follow --config`, and then `phxsql node`. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parse, stringify } from 'smol-toml';
import { describe, expect, onTestFinished, test } from 'vitest';
import { nodeAt } from '../../../cli/local/cluster-dir.ts';
import { BIN, TestCluster } from '../../support/cluster.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { APP, phxsql, StockSource } from './site.ts';

describe.runIf(FULL)('a standby that is made from the configuration of a node', () => {
  test('it copies the source, follows it, and takes writes after promote', async () => {
    const home = mkdtempSync(join(tmpdir(), 'phx-e2e-configured-'));
    onTestFinished(() => rmSync(home, { recursive: true, force: true }));
    const source = await StockSource.make(home);
    onTestFinished(() => source.server.kill());
    await source.start();
    await source.populate();
    await source.allowFollowing();
    await source.server.query('INSERT INTO shop.orders VALUES (1, 1)');

    const made = await phxsql('init', '--hosts', '127.0.0.1', '--out', home, '--data-dir', join(home, 'data'));
    expect(made.code, made.stderr).toBe(0);
    const file = join(home, 'node-1', 'node.toml');
    const node = nodeAt(1, TestCluster.nextOffset());
    writeFileSync(file, stringify({ ...parse(readFileSync(file, 'utf8')), listen: '127.0.0.1', nodes: [node] }));
    const follow = ['init', '--follow', source.url, '--password-file', source.passwordFile, '--config', file];
    const copied = await phxsql(...follow);
    expect(copied.code, copied.stderr).toBe(0);
    expect(await phxsql(...follow)).toMatchObject({ code: 1, stderr: expect.stringContaining(join(home, 'data')) });

    const running = spawn(process.execPath, [BIN, 'node', '--config', file], { stdio: 'ignore' });
    const ended = once(running, 'exit');
    onTestFinished(async () => void (running.kill('SIGTERM') && (await ended)));
    const query = async (sql: string): Promise<unknown> => {
      const session = await createConnection({ host: '127.0.0.1', port: node.rw, ...APP });
      return (await session.query(sql).finally(() => session.destroy()))[0];
    };
    const rows = (): Promise<unknown> => query('SELECT n FROM shop.orders ORDER BY n');
    await eventually('the standby serves reads', rows, { everyMs: 250 });
    await source.server.query('INSERT INTO shop.orders VALUES (1, 2)');
    await expect.poll(rows).toEqual([{ n: 1 }, { n: 2 }]);
    await expect(query('INSERT INTO shop.orders VALUES (1, 3)')).rejects.toMatchObject({ errno: 1290 });

    const promoted = await phxsql('promote', '--config', file);
    expect(promoted.code, promoted.stderr).toBe(0);
    expect(promoted.stdout).toContain('The source can still take writes');
    expect(promoted.stdout).not.toContain('every transaction');
    await query('INSERT INTO shop.orders VALUES (1, 3)');
    expect(await rows()).toEqual([{ n: 1 }, { n: 2 }, { n: 3 }]);
  });
});
