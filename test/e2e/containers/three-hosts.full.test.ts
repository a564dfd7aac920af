// Follows "Three hosts" in docs/DOCKER.md. Each host is a Compose project with its own network and its own address.

import { expect, test } from 'vitest';
import { buildImage, dockerMissing, IMAGE } from '../../support/compose.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { canRun } from '../../support/tier.ts';
import { COMPOSE_TASKS } from './compose-script.ts';
import { Terminal } from './terminal.ts';

test.runIf(canRun(await dockerMissing()))('a cluster survives the loss of one host', async ({ onTestFinished }) => {
  await buildImage();
  const user = await Terminal.open();
  onTestFinished(() => user.close());
  const addresses: string[] = [];
  for (const id of [1, 2, 3]) {
    const name = `${user.project}-address-${id}`;
    const gateway = `docker network inspect -f '{{(index .IPAM.Config 0).Gateway}}' ${name}`;
    addresses.push(await user.type(`docker network create ${name}`, gateway));
  }
  const on = (id: number, command: string) =>
    user.type(`cd host${id}; export COMPOSE_PROJECT_NAME=${user.project}-${id} PHXSQL_SERVER_MEMORY=1G; ${command}`);
  const sql = async (id: number, text: string): Promise<unknown> => {
    const password = await on(id, 'cat node/root.password');
    const connection = await createConnection({
      host: addresses[id - 1]!,
      user: 'root',
      password,
      multipleStatements: true,
    });
    return (await connection.query(text).finally(() => connection.destroy()))[0];
  };
  await user.type(COMPOSE_TASKS.hosts[0].replace('phxsql', IMAGE).replace(/10\.\S+/, addresses.join()));
  for (const id of [1, 2, 3]) {
    await user.type(
      `mkdir host${id}; cp -r prod/node-${id} host${id}/node; cp deploy/compose.host.yaml host${id}/compose.yaml`,
    );
    for (const command of COMPOSE_TASKS.onHost) await on(id, command.replace('10.0.0.1', addresses[id - 1]!));
  }
  const healthy = (id: number) =>
    on(id, 'docker compose up --wait --wait-timeout 180 || { docker compose logs --tail 30; false; }');
  for (const id of [1, 2, 3]) await healthy(id);
  await sql(1, 'CREATE DATABASE d; CREATE TABLE d.t (a INT PRIMARY KEY) SELECT 1 AS a');

  const { master } = JSON.parse(await on(1, 'docker compose exec node phxsql status --json'));
  const other = (master % 3) + 1;
  await on(master, 'docker compose down -v -t 0');
  await expect.poll(() => sql(other, 'REPLACE INTO d.t VALUES (2)')).toBeDefined();
  expect(await on(other, COMPOSE_TASKS.hostStatus[0])).toContain('Start its container');
  await healthy(master);
  await on(other, `docker compose exec node phxsql repair ${master} --from ${other} --yes`);
  expect(await sql(master, 'TABLE d.t')).toEqual([{ a: 1 }, { a: 2 }]);
});
