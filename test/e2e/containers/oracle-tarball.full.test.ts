// Follows "Oracle's own MySQL" in docs/DOCKER.md. The tests depend on their order. A build of conda-forge, packed in the
// layout of Oracle's archive for generic Linux, stands for that archive.

import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { shellWord } from '../../../base/text/wording.ts';
import { buildImage, dockerMissing, IMAGE } from '../../support/compose.ts';
import { noOtherMysql, otherMysql } from '../../support/mysql-versions.ts';
import { canRun } from '../../support/tier.ts';
import { Terminal } from './terminal.ts';

const FOLDER = 'mysql-8.4.0-linux-glibc2.28-x86_64';
const TARBALL = `${FOLDER}.tar.gz`;

describe.runIf(canRun((await dockerMissing()) ?? noOtherMysql()))("an image with Oracle's MySQL", () => {
  let user: Terminal;
  let image: string;
  beforeAll(async () => {
    await buildImage();
    const { root } = await otherMysql('8.4.0');
    user = await Terminal.open();
    image = `${user.project}:oracle`;
    user.env['PHXSQL_IMAGE'] = image;
    await user.type(
      `mkdir ${FOLDER}; cp -a ${shellWord(root)}/{bin,include,lib,share} ${FOLDER}`,
      `touch ${FOLDER}/bin/mysqld-debug`,
      `tar -c --owner 7161 --group 31415 ${FOLDER} | gzip -1 > ${TARBALL}; rm -r ${FOLDER}`,
      `echo PHXSQL_MYSQL_TARBALL=${TARBALL} >> .env`,
      'echo PHXSQL_MYSQL_SERIES=8.4 >> .env',
    );
  }, 30 * 60_000);
  afterAll(async () => {
    await user.type(`docker rm -fv ${user.project}; docker rmi ${image} || true`);
    await user.close();
  });

  async function start(name: string): Promise<string> {
    const variables = '-e MYSQL_ROOT_PASSWORD=a -e MYSQL_INITDB_SKIP_TZINFO=1';
    const volume = `-v ${user.project}:/var/lib/mysql`;
    await user.type(`docker run -d --pull never --network none --name ${user.project} ${variables} ${volume} ${name}`);
    return await user.untilReady();
  }
  const stop = (): Promise<string> => user.type(`docker stop -t 600 ${user.project}`, `docker rm -v ${user.project}`);
  const sql = (text: string): Promise<string> =>
    user.type(`docker exec ${user.project} mysql -pa -Ne ${shellWord(text)}`);

  test(
    "is built with the libraries that Oracle's programs need, and without those for debugging",
    async () => {
      await user.type('docker compose build');
      // The stand-in does not ask for these libraries by itself. The loader complains of one that it cannot find.
      const script = `LD_PRELOAD='libaio.so.1 libnuma.so.1 libncurses.so.6 libtinfo.so.6' mysqld --version 2>&1
        find /opt/mysql -name mysqld-debug -o ! -user root`;
      expect(await user.type(`docker run --rm --network none ${image} bash -c ${shellWord(script)}`)).toMatch(
        /^\/opt\/mysql\/bin\/mysqld +Ver 8\.4\.0 .*$/,
      );
    },
    20 * 60_000,
  );

  test('serves, and says that its MySQL is far behind', async () => {
    expect(await start(image)).toContain('MySQL 8.4.0 is far behind its series');
    const statements = 'CREATE DATABASE d; CREATE TABLE d.t (a INT PRIMARY KEY) SELECT 7 AS a; SELECT VERSION()';
    expect(await sql(statements)).toBe('8.4.0');
    expect(await user.type(`docker exec ${user.project} phxsql doctor`)).toMatch(/^warning +versions: .* far behind/m);
    await stop();
  });

  test('leaves a volume that the default image upgrades', async () => {
    expect(await start(IMAGE)).not.toContain('is older than');
    expect(await sql('SELECT a FROM d.t')).toBe('7');
    await stop();
  });

  test('then says that it is too old for the volume, and does no harm to it', async () => {
    await user.type(`docker run -d --network none --name ${user.project} -v ${user.project}:/var/lib/mysql ${image}`);
    const log = (): Promise<string> => user.type(`docker logs ${user.project} 2>&1`);
    await expect.poll(log).toMatch(/MySQL 8.4.0 is older than \S+ which last opened the data\. MySQL cannot open/);
    await expect.poll(log).toMatch(/mysqld ended/);
    await stop();
    await start(IMAGE);
    expect(await sql('SELECT a FROM d.t')).toBe('7');
  });
});
