// Types the everyday tasks of docs/DOCKER.md in a fresh clone, which has no node_modules and no image.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import type { NodePids } from '../../../base/messages/ipc.ts';
import { buildImage, dockerMissing } from '../../support/compose.ts';
import { canRun } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { COMPOSE_TASKS as TASKS } from './compose-script.ts';
import { Terminal } from './terminal.ts';

describe.runIf(canRun(await dockerMissing()))('the everyday tasks under Compose', () => {
  /** Compose asks a registry before it builds. This one has no image, as Docker Hub has none of ours. */
  const registry = createServer((_, response) => response.writeHead(404).end());
  let user: Terminal;
  const orders = (node: number): Promise<string> => user.sql(node, 'SELECT GROUP_CONCAT(id) FROM shop.orders');

  beforeAll(async () => {
    await buildImage();
    user = await Terminal.open();
    await once(registry.listen(0, '127.0.0.1'), 'listening');
    user.env['PHXSQL_IMAGE'] = `127.0.0.1:${(registry.address() as AddressInfo).port}/phxsql`;
    user.write('.env', 'PHXSQL_ROOT_PASSWORD=first\n');
    await user.type(...TASKS.start);
    await user.sql(
      1,
      'CREATE DATABASE shop; CREATE TABLE shop.orders (id INT PRIMARY KEY); INSERT INTO shop.orders VALUES (1)',
    );
  }, 20 * 60_000);
  beforeEach(({ onTestFailed }) => onTestFailed(() => user.showLogs()));
  afterAll(async () => {
    registry.close();
    await user.type('docker image rm --force --no-prune "$PHXSQL_IMAGE"').finally(() => user.close());
  });

  test('a new password reaches all nodes, and the next `up` keeps it', async () => {
    expect(await user.type(...TASKS.showPassword)).toBe('first');
    const changed = await user.type(...TASKS.password, ...TASKS.showPassword);
    expect(changed).not.toBe('first');
    expect(await user.type(...TASKS.start, ...TASKS.showPassword)).toBe(changed);
    expect(await orders(2)).toBe('1');
    await user.type(
      'echo for-binlog-clients | docker compose exec -T node1 phxsql account replica set --password-file -',
    );
    expect(await user.type('docker compose exec node3 phxsql account replica show')).toContain('for-binlog-clients');
  });

  test('a setting that needs a restart reaches all nodes', async () => {
    await user.type(...TASKS.setting);
    for (const node of [1, 2, 3]) {
      const ask = `phxsql sql --node ${node} --direct -e 'SELECT @@innodb_read_io_threads' -- -N`;
      expect(await user.type(`docker compose exec node1 ${ask}`)).toBe('8');
    }
  });

  test('`node restart` restarts the processes of a node, and its container keeps running', async () => {
    const pids = async (): Promise<NodePids> =>
      JSON.parse(await user.type('docker compose exec node2 cat /var/lib/phxsql/run/pids.json')).pids;
    const before = await pids();
    expect(await user.type('docker compose exec node2 phxsql node restart 2>&1')).toContain('restarted node 2');
    const after = await pids();
    expect(after.supervisor).toBe(before.supervisor);
    for (const name of ['mysqld', 'binlogsvr', 'proxy'] as const) expect(after[name]).not.toEqual(before[name]);
  });

  test('a value out of range and a backup directory that the nodes do not share are refused', async () => {
    const config = 'docker compose exec node1 phxsql config';
    await expect(user.type(`${config} set backup.max_lag_ms=1`)).rejects.toThrow(
      /Nothing was changed: backup.max_lag_ms/,
    );
    await expect(user.type(`${config} set backup.target=/var/lib/phxsql/own`)).rejects.toThrow(
      /not the same directory on nodes.*undone/s,
    );
    expect(await user.type(`${config} list`)).not.toContain('backup.');
  });

  test('running nodes get a certificate for a new name', async () => {
    const verify = `docker compose exec node1 sh -c 'MYSQL_PWD=$(cat /etc/phxsql/root.password) mysql -uroot -h ${user.project}-node2-1 --ssl-mode=VERIFY_IDENTITY --ssl-ca=/etc/phxsql/ca.pem -Ne "SELECT 1"'`;
    await expect(user.type(verify)).rejects.toThrow(/SSL/);
    await user.type(`echo PHXSQL_SERVICE_NAMES=${user.project}-node2-1 >> .env`, ...TASKS.start);
    expect(await eventually('the new certificate', () => user.type(verify), { everyMs: 1000 })).toBe('1');
  });

  test('a new image replaces the old one', async () => {
    await user.type('echo LABEL next=yes >> deploy/Dockerfile', ...TASKS.newImage);
    const replaced = await user.type(`docker ps -q -f name=${user.project} -f label=next -f health=healthy | wc -l`);
    expect(replaced).toBe('3');
    expect(await orders(3)).toBe('1');
  });

  test('a backup and the archive are restored into a new project', async () => {
    await user.type(...TASKS.backup);
    await eventually(
      'the first backup',
      async () => /\bcomplete\b/.test(await user.type('docker compose exec node1 phxsql backup list')),
      { limitMs: 300_000, everyMs: 2000 },
    );
    await user.sql(1, 'INSERT INTO shop.orders VALUES (2)');
    await user.type('docker compose exec node2 phxsql backup archive');
    await expect(user.type('docker compose run --rm setup restore --from /old')).rejects.toThrow(/never overwrites/);

    const restored = `${user.project}-restored`;
    const [down = '', restore = '', up = ''] = TASKS.restore.map((command) =>
      command.replace('-p restored', `-p ${restored}`).replace('phxsql_backups', `${user.project}_backups`),
    );
    await user.type(down);
    user.env['COMPOSE_PROJECT_NAME'] = restored;
    await expect(user.type(`${restore}/mistyped`)).rejects.toThrow(/phxsql: .*mistyped/);
    await expect(user.type(up), 'a failed restore must not give an empty cluster').rejects.toThrow(/"setup"/);
    await user.type(restore, up);
    expect(await orders(3)).toBe('1,2');
    expect((await user.status()).voters.total).toBe(3);
  });

  test('the cluster grows to five voters, and then takes writes without two of the first three', async () => {
    const firstThree = (): Promise<string> =>
      user.type('docker inspect --format {{.State.StartedAt}} $(docker compose ps --quiet node1 node2 node3)');
    const before = await firstThree();
    await user.type(...TASKS.grow);
    expect(await firstThree()).toBe(before);
    const { voters, nodes } = await user.status();
    expect(voters.total).toBe(5);
    expect(nodes.map(({ split }) => split?.port)).toEqual(Array(5).fill(54323));
    await user.type('docker compose kill node1 node2');
    await eventually('a write', async () => (await user.sql(5, 'REPLACE INTO shop.orders VALUES (5)')) === '');
    expect(await orders(4)).toMatch(/^1,.*5$/);
  });
});
