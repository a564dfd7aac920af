// A volume of the official image of MySQL 8.4 moves into our image, and back. A plain mysqld of user 999 stands for that.

import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { shellWord } from '../../../base/text/wording.ts';
import { buildImage, dockerMissing, IMAGE } from '../../support/compose.ts';
import { canRun } from '../../support/tier.ts';
import { COMPOSE_TASKS } from './compose-script.ts';
import { Terminal } from './terminal.ts';

const OLDER = 'phxsql:test-8.4';
const OFFICIAL = `chown -R 999:999 /var/lib/mysql; cd /
  server='setpriv --reuid 999 --regid 999 --clear-groups mysqld --defaults-file=/dev/null --datadir=/var/lib/mysql'
  [ -d /var/lib/mysql/mysql ] || $server --initialize-insecure; exec $server`;

describe.runIf(canRun(await dockerMissing()))('a volume of the mysql image', () => {
  let user: Terminal;
  beforeAll(async () => {
    await buildImage();
    await buildImage(OLDER, { PHXSQL_MYSQL_SERIES: '8.4' });
    user = await Terminal.open();
    user.env['PHXSQL_IMAGE'] = OLDER;
  }, 30 * 60_000);
  afterAll(() => user.close());

  const type = (...commands: readonly string[]) =>
    user.type(
      ...commands.map((each) => each.replace(/ phxsql( |$)/, ` ${OLDER}$1`).replaceAll(/\bdb\b/g, user.project)),
    );
  const sql = (text: string, login = '-uapp -pold') => type(`docker exec db mysql ${login} -Ne ${shellWord(text)}`);
  const once = (words: string) => type(`docker run --rm --network none -v db:/var/lib/mysql ${words}`);
  const files = () => once(`--user 0 phxsql bash -c 'ls -lR --full-time /var/lib/mysql | md5sum'`);

  async function startOfficial(): Promise<void> {
    await type(
      `docker run -d --name db --network none --user 0 -v db:/var/lib/mysql phxsql bash -c ${shellWord(OFFICIAL)}`,
    );
    await user.untilReady();
  }

  test('is left untouched while something speaks against its adoption', async () => {
    await startOfficial();
    await sql(
      `CREATE DATABASE d; CREATE TABLE d.t (a INT PRIMARY KEY) ENGINE=MyISAM SELECT 1 AS a;
       CREATE USER root IDENTIFIED BY 'secret', app IDENTIFIED BY 'old'; GRANT ALL ON d.* TO app;
       GRANT ALL ON *.* TO root WITH GRANT OPTION; SET PASSWORD = 'secret'; SET PERSIST max_connections = 99`,
      '',
    );
    await type('docker exec db mysqldump -psecret --all-databases > all.sql');
    await expect(once('-e PHXSQL_ADOPT=1 phxsql')).rejects.toThrow('still runs');
    await type('docker stop db', 'docker rm db');
    const before = await files();
    await expect(once('-e MYSQL_ROOT_PASSWORD=a phxsql')).rejects.toThrow('PHXSQL_ADOPT=1');
    await expect(once(`-e PHXSQL_ADOPT=1 ${IMAGE}`)).rejects.toThrow(/d\.t \(MyISAM.*PHXSQL_MYSQL_SERIES=8.4/s);
    expect(await files()).toBe(before);
  });

  test('is adopted after a kill, also if the adoption is interrupted', async () => {
    await startOfficial();
    await sql('ALTER TABLE d.t ENGINE=InnoDB; INSERT INTO d.t VALUES (2)');
    await type('docker rm -f db', ...COMPOSE_TASKS.adopt);
    await expect.poll(() => type('docker exec db ls /var/lib/mysql')).toContain('phxsql_adopt.');
    await type('docker rm -f db', ...COMPOSE_TASKS.adopt);
    expect(await user.untilReady()).toContain('SET PERSIST');
    expect(await sql('INSERT INTO d.t VALUES (4); SELECT SUM(a), @@sql_mode FROM d.t')).toMatch(/^7\t.*NO_ENGINE_SUB/);
    await expect(once('phxsql return-volume')).rejects.toThrow('runs or was killed');
  });

  test('goes back to the mysql image', async () => {
    await type(...COMPOSE_TASKS.back, 'docker rm db');
    await startOfficial();
    expect(await sql('INSERT INTO d.t VALUES (8); SELECT SUM(a), @@max_connections FROM d.t')).toBe('15\t99');
    expect(await sql("SET sql_log_bin = 0; SELECT user FROM mysql.user WHERE user LIKE 'phx%'", '-psecret')).toBe('');
    await type('docker stop db', 'docker rm db');
  });

  test('becomes the start of three nodes, which outlast the loss of the volume `setup`', async ({ onTestFailed }) => {
    onTestFailed(() => user.showLogs());
    await type(...COMPOSE_TASKS.adoptThree);
    const keys = () => user.type('docker compose exec node2 md5sum /etc/phxsql/secret /etc/phxsql/ca.pem');
    const before = await keys();
    await user.type('docker compose rm -f setup', `docker volume rm ${user.project}_setup`, 'docker compose up --wait');
    expect(await user.type('docker compose logs setup')).toContain('PHXSQL_NEW_AUTHORITY=1');
    expect(await keys()).toBe(before);
    await user.type(
      'docker compose down',
      'docker compose run --rm -e PHXSQL_NEW_AUTHORITY=1 setup',
      'docker compose up --wait',
    );
    await user.type('docker compose kill node1');
    await expect.poll(() => user.sql(2, 'SELECT SUM(a) FROM d.t')).toBe('15');
    await user.type('docker compose down -t 0');
  });

  test('a dump of all its databases is an init script for a newer series, on a tmpfs', async () => {
    const flags =
      '--tmpfs /var/lib/mysql -v "$PWD/all.sql:/docker-entrypoint-initdb.d/all.sql" -e MYSQL_ROOT_PASSWORD=secret';
    await type(`docker run -d --name db --network none ${flags} ${IMAGE}`);
    await user.untilReady();
    expect(await sql('TABLE d.t')).toBe('1');
  });
});
