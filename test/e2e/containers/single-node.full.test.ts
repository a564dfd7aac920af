// Uses the image as people use the official mysql image for development.

import { gzipSync, zstdCompressSync } from 'node:zlib';
import { MySqlContainer } from '@testcontainers/mysql';
import { afterEach, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest';
import { shellWord } from '../../../base/text/wording.ts';
import { buildImage, dockerMissing, IMAGE } from '../../support/compose.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { canRun } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { COMPOSE_TASKS } from './compose-script.ts';
import { Terminal } from './terminal.ts';

const PASSWORD = `it's "#1" \\ $x`;

describe.runIf(canRun(await dockerMissing()))('a single node', () => {
  let user: Terminal;
  beforeAll(() => buildImage(), 20 * 60_000);
  beforeEach(async () => {
    user = await Terminal.open();
  });
  afterEach(() => user.close());

  const logs = (): Promise<string> => user.type(`docker logs ${user.project} 2>&1`);
  const untilHealthy = async (): Promise<void> => {
    const state = `docker inspect --format '{{.State.Status}} {{.State.Health.Status}}' ${user.project}`;
    const last = await user.type(`while [ "$(${state})" = 'running starting' ]; do sleep 1; done; ${state}`);
    expect(last, await logs()).toBe('running healthy');
  };

  test("works with testcontainers' MySQL module", async () => {
    // Its reaper needs an image from a registry.
    vi.stubEnv('TESTCONTAINERS_RYUK_DISABLED', 'true');
    vi.stubEnv('TESTCONTAINERS_HOST_OVERRIDE', '127.0.0.1');
    await using container = await new MySqlContainer(IMAGE).withName(user.project).start();
    const connection = await createConnection({ uri: container.getConnectionUri() });
    try {
      await connection.query('CREATE TABLE t (at CHAR(19) PRIMARY KEY)');
      await connection.query("INSERT INTO t VALUES (CONVERT_TZ('2026-01-01 12:00', 'UTC', 'Asia/Tokyo'))");
      await expect(connection.query('CREATE DATABASE other')).rejects.toThrow(/Access denied/);
    } finally {
      connection.destroy();
    }
    expect(await container.executeQuery('SELECT * FROM test.t', [], true)).toContain('2026-01-01 21:00:00');
    await expect(container.executeQuery('SET sql_log_bin = 0', [], true)).rejects.toThrow();
    await user.type(`docker exec ${user.project} mysqladmin ping -h localhost`);
  });

  test('runs every kind of script, begins again after an interruption, and never runs them on existing data', async () => {
    const add = (word: string): string => `INSERT INTO steps (word) VALUES ('${word}');`;
    user.write(
      'initdb/1.sql',
      `SET sql_log_bin = 0;
      CREATE TABLE steps (id SERIAL PRIMARY KEY, word TEXT); ${add('größe')}
      CREATE VIEW words AS SELECT GROUP_CONCAT(word ORDER BY id) AS words FROM steps;
      GRANT ALL ON *.* TO app; FLUSH PRIVILEGES; SET PERSIST max_connections = 99;`,
    );
    user.write('initdb/2.sql.gz', gzipSync(add('gz')));
    user.write('initdb/3.sql.zst', zstdCompressSync(add('zst')));
    user.write(
      'initdb/4 run.sh',
      `#!/bin/sh\nmysql -uroot -p"$MYSQL_ROOT_PASSWORD" "$MYSQL_DATABASE" -e "${add('run')}"`,
      0o755,
    );
    user.write('initdb/5.sh', 'echo waiting; sleep infinity');
    user.write('initdb/6.sql', add('xz'));
    user.write('initdb/7.sql', add('bz2'));
    user.write('initdb/notes.txt', '');
    user.write('password', `${PASSWORD}\n`);
    await user.type('xz initdb/6.sql; bzip2 initdb/7.sql');
    const flags = [
      `--name ${user.project} -v ${user.project}:/var/lib/phxsql -v "$PWD/initdb:/docker-entrypoint-initdb.d:ro"`,
      '-e MYSQL_DATABASE=my-shop -e MYSQL_USER=app -e MYSQL_PASSWORD_FILE=/password -v "$PWD/password:/password:ro"',
      '-e MYSQL_INITDB_SKIP_TZINFO=1 -e MYSQL_ONETIME_PASSWORD=1',
    ];
    const run = COMPOSE_TASKS.single[0].replace(':3306:', '::').replace(/phxsql$/, () => `${flags.join(' ')} ${IMAGE}`);
    const client = `docker exec -e LANG=C.UTF-8 ${user.project} mysql -uapp -p${shellWord(PASSWORD)} my-shop -Ne`;
    const words = `${client} 'SELECT words, @@max_connections FROM words'`;

    await user.type(`${run} --max-connections=77 --bind-address=0.0.0.0`);
    await eventually('the fifth script', async () => /^(waiting|phxsql:)/m.test(await logs()));
    await user.type(`docker stop ${user.project}`);
    expect(await logs()).toContain('/5.sh was interrupted');

    user.write('initdb/5.sh', `docker_process_sql <<< "${add('sourced')}"`);
    await user.type(`docker start ${user.project}`);
    await untilHealthy();
    for (const said of [
      '/5.sh did not finish',
      'notes.txt is ignored',
      'the values of SET PERSIST in /var/lib/phxsql/mysqld-auto.cnf are not used',
      'MYSQL_ONETIME_PASSWORD is not supported',
      "revoking from 'app'",
    ]) {
      expect(await logs()).toContain(said);
    }
    expect(await user.type(words)).toBe('größe,gz,zst,run,sourced,xz,bz2\t77');

    await user.type(
      `${client} "${add('later')}"`,
      `docker rm -f ${user.project}`,
      `${run} mysqld --max-connections=88`,
    );
    await untilHealthy();
    expect(await user.type(words)).toBe('größe,gz,zst,run,sourced,xz,bz2,later\t88');
    await user.type(`docker exec ${user.project} phxsql sql -e 'DO 1'`);
  });

  test('says what is wrong with its arguments', async () => {
    const run = `docker run --rm --name ${user.project}`;
    await expect(user.type(`${run} ${IMAGE}`)).rejects.toThrow(/Set MYSQL_ROOT_PASSWORD/);
    await expect(user.type(`${run} -e MYSQL_ROOT_HOST=localhost ${IMAGE}`)).rejects.toThrow(/cannot limit root/);
    await expect(user.type(`${run} -e MYSQL_ROOT_PASSWORD=a ${IMAGE} --max-conections=5`)).rejects.toThrow(
      /max_connections/,
    );
  });
});
