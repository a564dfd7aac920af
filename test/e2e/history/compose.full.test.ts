// The volumes of a Compose cluster are missing at a start, and return one by one.

import { execFileSync } from 'node:child_process';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { ContainerNetwork } from '../../chaos/docker/network.ts';
import { buildImage, ComposeCluster, dockerMissing, type Published } from '../../support/compose.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { canRun } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { TABLE } from './disks.ts';

const RPC_PORT = 17_000;
const TAKE_AWAY = 'mv "$1" "$1.away"; mkdir "$1"; chown --reference "$1.away" "$1"';
const BRING_BACK = 'rm -r "$1"; mv "$1.away" "$1"';

describe.runIf(canRun(await dockerMissing()))('a Compose cluster', () => {
  let cluster: ComposeCluster;

  beforeAll(async () => {
    await buildImage();
    cluster = await ComposeCluster.create();
  }, 20 * 60_000);
  afterAll(() => cluster?.down());

  async function sql(node: number, port: Published, text: string): Promise<unknown> {
    const login = { user: 'root', password: await cluster.rootPassword(), multipleStatements: true };
    const connection = await createConnection({ ...(await cluster.port(node, port, 'ask')), ...login });
    const [rows] = await connection.query({ sql: text, rowsAsArray: true }).finally(() => connection.destroy());
    return rows;
  }
  const rowsAt = async (node: number, port: Published): Promise<number[]> =>
    ((await sql(node, port, 'SELECT id FROM d.ledger ORDER BY id')) as number[][]).flat();

  async function createLedger(first: number): Promise<number[]> {
    const ids = Array.from({ length: 30 }, (_, i) => first + i);
    const { master } = await cluster.healthy();
    await sql(master!, 'rw', [TABLE, ...ids.map((id) => `INSERT INTO d.ledger VALUES (${id})`)].join('; '));
    for (const node of cluster.nodes) await serves(node, ids);
    return ids;
  }

  async function serves(node: number, ids: readonly number[]): Promise<void> {
    for (const port of ['rw', 'ro'] as const) {
      const rows = await eventually('the rows', () =>
        rowsAt(node, port).then((all) => all.length >= ids.length && all),
      );
      expect(rows).toEqual(ids);
    }
  }

  /** Runs a script with the folder of a stopped node's volume as $1. */
  function change(node: number, script: string): void {
    const inspect = ['volume', 'inspect', '--format', '{{.Mountpoint}}', `${cluster.project}_node${node}-data`];
    execFileSync('sh', ['-ec', script, 'sh', execFileSync('docker', inspect, { encoding: 'utf8' }).trim()]);
  }

  async function restart(node: number, script: string): Promise<void> {
    await cluster.docker(['stop'], node);
    change(node, script);
    await cluster.docker(['start'], node);
  }

  test('begins anew only when told to, and keeps both histories apart, also with a distant and a hung node', async () => {
    await cluster.up();
    const original = await createLedger(1);

    for (const script of [TAKE_AWAY, BRING_BACK]) {
      await restart(3, script);
      await cluster.healthy();
      await serves(3, original);
    }

    await cluster.compose(['stop']);
    for (const node of cluster.nodes) change(node, TAKE_AWAY);
    await cluster.compose(['up', '--detach']);
    await eventually('the nodes wait for their cluster', async () =>
      (await cluster.status()).nodes.every(({ reason }) => /has been in a cluster/.test(reason)),
    );
    await cluster.exec(1, ['rm', '-r', '/passwords/founded']);
    await cluster.compose(['stop']);
    await cluster.up();
    const accidental = await createLedger(1000);

    const [place] = await cluster.places();
    await using network = new ContainerNetwork(place!.gateway, RPC_PORT, () => cluster.places());
    await restart(1, BRING_BACK);
    await network.slow(1, 100);
    const refusal = (port: Published) => rowsAt(1, port).then(JSON.stringify, String);
    await eventually('the refusal', async () => /another history/.test(await refusal('rw')));
    expect(await refusal('ro')).toMatch(/another history/);
    await serves(2, accidental);

    const keep = () => cluster.exec(1, ['phxsql', 'keep-history', '1', '--yes']);
    await cluster.docker(['pause'], 3);
    await expect(keep()).rejects.toThrow(/node 3 may have more of it but does not answer/);
    await cluster.docker(['unpause'], 3);
    await eventually('all answer', async () => (await cluster.status()).nodes.every(({ state }) => state !== 'down'));
    await keep();
    await cluster.healthy(240_000);
    for (const node of cluster.nodes) await serves(node, original);
    for (const node of [2, 3])
      expect(await cluster.exec(node, ['sh', '-c', 'ls /var/lib/phxsql/mysql.set-aside-*/d'])).toBe('ledger.ibd\n');
  });
});
