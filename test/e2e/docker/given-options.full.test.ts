// A container uses the options that it is given, or names them in `docker logs`, or refuses to start.

import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { buildImage, dockerMissing, IMAGE } from '../../support/compose.ts';
import { canRun } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { Terminal } from '../containers/terminal.ts';

describe.runIf(canRun(await dockerMissing()))('the options of a container', () => {
  let user: Terminal;
  let run: string;
  beforeAll(async () => {
    await buildImage();
    user = await Terminal.open();
    run = `docker run --pull never --network none --name ${user.project} -e MYSQL_ROOT_PASSWORD=a -e MYSQL_INITDB_SKIP_TZINFO=1`;
    user.write('data.cnf', '[mysqld]\ndatadir = /tmp/data\n');
    user.write('other.cnf', '[mysqld]\nwait_timeout = 77\n');
  }, 20 * 60_000);
  afterAll(() => user.close());

  const logs = (): Promise<string> => user.type(`docker logs ${user.project} 2>&1`);
  const sql = (text: string): Promise<string> =>
    user.type(`docker exec ${user.project} mysql -uroot -pa -Ne '${text}'`);

  async function start(words: string): Promise<void> {
    await user.type(`${run} -d -v ${user.project}:/var/lib/phxsql ${words}`);
    await eventually('the node serves', async () => (await sql('SELECT 1')) === '1', { limitMs: 240_000 });
  }

  test.each([
    `${IMAGE} --datadir=/tmp/data`,
    `-v "$PWD/data.cnf:/etc/mysql/conf.d/data.cnf" ${IMAGE}`,
    `-v "$PWD/data.cnf:/etc/my.cnf" ${IMAGE}`,
    `-e PHXSQL_DATA_DIR=/tmp/data ${IMAGE}`,
    `-e PHXSQL_COMPOSE=setup -v "$PWD/data.cnf:/etc/mysql/conf.d/data.cnf" ${IMAGE} init --hosts=a --out=/setup`,
  ])('no data is created outside the volume that is meant for it: %s', async (words) => {
    await expect(user.type(`${run} --rm -v ${user.project}-other:/tmp ${words}`)).rejects.toThrow(
      'keeps its data in /var/lib/phxsql',
    );
  });

  test('the log names what is ignored, and a node that has data still starts', async () => {
    const mounts = '-v "$PWD/other.cnf:/etc/mysql/my.cnf" -v "$PWD/other.cnf:/etc/mysql/conf.d/other.conf"';
    const options = '--datadir=/var/lib/mysql --init-file=/a.sql --port=3307 --max-connections=66 --max_connections=77';
    await start(`${mounts} -e PHXSQL_PROXY_WORKER=2 -e PHXSQL_LOG_KEEP_HOURS=3 ${IMAGE} ${options}`);
    const first = await logs();
    for (const name of ['datadir', 'init-file', 'port', '/etc/mysql/my.cnf', 'other.conf'])
      expect(first).toContain(`${name} is ignored`);
    expect(first).toContain('max-connections is given again');
    expect(first).toContain('PHXSQL_PROXY_WORKER in the environment is not a setting');
    expect(first).not.toContain('/etc/my.cnf');
    await sql('CREATE DATABASE kept');
    expect(await user.type(`docker exec ${user.project} phxsql config set log.keep_hours=5`)).toContain(
      'log.keep_hours is not in effect: PHXSQL_LOG_KEEP_HOURS',
    );
    const record = `docker exec ${user.project} cat run/mysqld-settings.json`;
    await eventually('the settings count as good', async () => JSON.parse(await user.type(record)).good !== null);
    await user.type(`docker stop -t 60 ${user.project}`, `docker rm ${user.project}`);

    await start(`-v ${user.project}-other:/tmp ${IMAGE} --datadir=/tmp/data --max-conections=88`);
    expect(await sql('USE kept; SELECT @@max_connections')).toBe('77');
    await eventually('the log names the fallback', async () =>
      /none of them is used.*max.conections/.test(await logs()),
    );
    expect(await logs()).toContain('datadir is on the volume at /tmp');
    expect(await logs()).toMatch(/have no effect: .*MYSQL_ROOT_PASSWORD/);
  });
});
