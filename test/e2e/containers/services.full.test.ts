// Services that were written for the official mysql image run with only the image's name changed.

import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { buildImage, dockerMissing } from '../../support/compose.ts';
import { canRun } from '../../support/tier.ts';
import { Terminal } from './terminal.ts';

describe.runIf(canRun(await dockerMissing()))('a mysql service', () => {
  let user: Terminal;
  beforeAll(async () => {
    await buildImage();
    user = await Terminal.open();
    user.folder = 'test/e2e/containers/services';
    user.write('password', 'secret\n');
    user.write('create.sh', 'mysql --user=root --password="$MYSQL_ROOT_PASSWORD" <<< "CREATE DATABASE app"');
  }, 20 * 60_000);
  afterEach(async ({ task }) => {
    if (task.result?.state === 'fail') await user.showLogs();
    await user.type('docker compose down -v -t 0');
  });
  afterAll(() => user.close());

  test.each([
    ['ghost', '-uapp -psecret', true],
    ['gitea', '-uapp -psecret', true],
    ['nextcloud', '-uapp -psecret', true],
    ['zabbix', '-psecret', true],
    ['sail', '-psecret', true],
    ['temporal', '-psecret', false],
    ['rails', '', false],
  ])('like that of %s starts, and its volume keeps its rows', async (name, login, hasVolume) => {
    const [up, exec] = [`docker compose up --wait ${name}`, `docker compose exec -T ${name}`];
    await user.type(
      up,
      `${exec} mysql ${login} -e 'CREATE DATABASE IF NOT EXISTS app; CREATE TABLE app.t SELECT 7 AS a'`,
    );
    await user.type(`${exec} mysqldump ${login} --single-transaction app > dump`, `${exec} mysql ${login} app < dump`);
    if (hasVolume) await user.type('docker compose down', up);
    expect(await user.type(`${exec} phxsql sql -e 'TABLE app.t' -- -N`)).toBe('7');
  });
});
