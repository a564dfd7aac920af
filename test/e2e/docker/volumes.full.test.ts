// The data of a container is where the user mounted it.

import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { buildImage, dockerMissing, IMAGE } from '../../support/compose.ts';
import { canRun } from '../../support/tier.ts';
import { Terminal } from '../containers/terminal.ts';

describe.runIf(canRun(await dockerMissing()))('the volumes of a container', () => {
  let user: Terminal;
  let run: string;
  beforeAll(async () => {
    await buildImage();
    user = await Terminal.open();
    run = `docker run --pull never --network none --name ${user.project} -e MYSQL_ROOT_PASSWORD=a -e MYSQL_INITDB_SKIP_TZINFO=1`;
  }, 20 * 60_000);
  afterAll(() => user.close());

  test('a folder of another user keeps the data, with a read-only image and the statement-aware port on 3306', async () => {
    user.write(
      'init.sql',
      `SET sql_mode = 'TRADITIONAL'; CREATE DATABASE d; USE d; CREATE TABLE a (x INT); CREATE TABLE b (x INT) ENGINE=MyISAM ROW_FORMAT=FIXED;
       BEGIN; INSERT INTO a VALUES (1); INSERT INTO b VALUES (1); COMMIT`,
    );
    const mounts = '-v "$PWD/own:/var/lib/mysql" -v "$PWD/init.sql:/docker-entrypoint-initdb.d/init.sql"';
    const start = `${run} -d --user 1000 --read-only -e PHXSQL_PROXY_EXTRA_SPLIT_PORT=3306 ${mounts} ${IMAGE}`;
    await user.type('install -d -o 1000 own', start);
    expect(await user.untilReady()).toContain('d.b was MyISAM');
    await user.type(
      `docker exec ${user.project} mysql -pa -e 'FLUSH LOGS; CREATE TABLE d.c (x INT) ENGINE=MEMORY; INSERT INTO d.b VALUES (2)'`,
    );
    await user.type(`docker rm -fv ${user.project}`, start);
    await user.untilReady();
    expect(await user.type(`docker exec ${user.project} phxsql sql -e 'SELECT SUM(x) FROM d.b' -- -N`)).toBe('3');
    expect(await user.type(`docker exec ${user.project} phxsql report --out - | tar tz`)).toContain('agent.log');
    await user.type(`docker rm -fv ${user.project}`);
  });

  test.each([
    ['-v "$PWD/own:/var/lib/phxsql"', 'Mount it at /var/lib/mysql'],
    ['-v "$PWD/own/phxsql-node:/var/lib/mysql"', 'Mount it at /var/lib/phxsql'],
    ['-v "$PWD/own/phxsql-node:/var/lib/phxsql" -v "$PWD/own:/var/lib/mysql"', 'data in both'],
    ['-v "$PWD/new:/var/lib/mysql"', 'chown -R 1000'],
    ['-v "$PWD/own/phxsql-node:/var/lib/phxsql" -v "$PWD/nested/data:/var/lib/mysql"', 'may hold data'],
    ['-v "$PWD/nested:/var/lib/mysql"', 'holds the folder data'],
    ['--tmpfs /var/lib/mysql -e PHXSQL_ADOPT=1', 'has no data'],
  ])('%s is refused', async (flags, text) => {
    await user.type('install -d -o 1000 nested', 'install -d -o 999 -g 999 -m 750 nested/data');
    await expect(user.type(`${run} --rm --user 1000 ${flags} ${IMAGE}`)).rejects.toThrow(text);
  });
});
