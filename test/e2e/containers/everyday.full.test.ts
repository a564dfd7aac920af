// Types the everyday tasks of docs/DOCKER.md in a fresh clone, which has no node_modules and no image.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { buildImage, dockerMissing } from '../../support/compose.ts';
import { canRun } from '../../support/tier.ts';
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

  test('a new image replaces the old one', async () => {
    await user.type('echo LABEL next=yes >> deploy/Dockerfile', ...TASKS.newImage);
    const replaced = await user.type(`docker ps -q -f name=${user.project} -f label=next -f health=healthy | wc -l`);
    expect(replaced).toBe('3');
    expect(await orders(3)).toBe('1');
  });
});
