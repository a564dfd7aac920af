// Runs examples/wordpress. Debian's WordPress and PHP stand in for the official image, so that no registry is needed.

import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { shellWord } from '../../../base/text/wording.ts';
import { installWordPress } from '../../clients/install.ts';
import { buildImage, dockerMissing } from '../../support/compose.ts';
import { canRun } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { Terminal } from './terminal.ts';

const PHP_IMAGE = `FROM debian:sid-slim
RUN apt-get -o Acquire::Check-Valid-Until=false update && apt-get install -y --no-install-recommends php-cli php-mysql
CMD ["sleep", "infinity"]
`;
const LOGIN =
  'DB_SERVER=$WORDPRESS_DB_HOST DB_NAME=$WORDPRESS_DB_NAME DB_USER=$WORDPRESS_DB_USER DB_PASSWORD=$WORDPRESS_DB_PASSWORD';
const UP = 'docker compose up --wait';

describe.runIf(canRun(await dockerMissing()))('WordPress on the cluster', () => {
  let user: Terminal;
  let php: readonly string[];
  const request = async (action: string, title: string): Promise<unknown> => {
    const command = `${LOGIN} ${[...php, '3306', 'wp_', action, title].map(shellWord).join(' ')}`;
    return JSON.parse(await user.type(`docker compose exec wordpress sh -c ${shellWord(command)}`));
  };

  beforeAll(async () => {
    await buildImage();
    php = await installWordPress();
    user = await Terminal.open();
    user.folder = 'examples/wordpress';
    user.env['WORDPRESS_IMAGE'] = 'phxsql-test-php';
    user.write('Dockerfile', PHP_IMAGE);
    const volumes = php.slice(-2).map((path) => `${path}:${path}:ro`);
    user.write('compose.override.yaml', JSON.stringify({ services: { wordpress: { volumes } } }));
    await user.type(
      'docker build --tag phxsql-test-php - < Dockerfile',
      "sed -i 's/# volumes:/volumes:/' database.yaml",
      "sed -i 's|environment:|&\\n      TZ: Asia/Tokyo|' database.yaml",
    );
  }, 20 * 60_000);
  beforeEach(({ onTestFailed }) => onTestFailed(() => user.showLogs()));
  afterAll(() => user.close());

  test('a script that fails is named, and no node starts until it is mended', async () => {
    user.write('initdb/1.sql', 'CREATE TABLE runs (id SERIAL PRIMARY KEY); INSERT INTO runs VALUES ();');
    user.write('initdb/2.sql', 'INSERT INTO mistyped VALUES ();');
    await expect(user.type(UP)).rejects.toThrow(/"setup"/);
    expect(await user.type('docker compose logs setup')).toContain('/docker-entrypoint-initdb.d/2.sql failed');
    expect(await user.type('docker compose ps --quiet')).toBe('');
    await expect(user.type('docker compose run --rm --no-deps node1')).rejects.toThrow(/has not finished/);
    user.write('initdb/2.sql', 'INSERT INTO runs VALUES ();');
    await user.type(UP);
    expect(await user.sql(2, 'SELECT COUNT(*) FROM wordpress.runs')).toBe('2');
    expect(await user.status()).toMatchObject({ master: 1, voters: { total: 3 } });
  });

  test('the nodes have the time zone that `setup` was given', async () => {
    expect(await user.sql(2, 'SELECT @@system_time_zone')).toBe('JST');
  });

  test('both new nodes copy the first data at their first attempt', async () => {
    expect(await user.type('docker compose logs node2 node3')).not.toContain('"attempt":2');
  });

  test("both posts are kept when the master's container is killed between them", async () => {
    // The installer writes a post of its own.
    expect(await request('install', 'Before')).toMatchObject({ posts: 2, newest: 'Before', errors: [] });
    await user.type(`docker compose kill node${(await user.status()).master}`);
    expect(await eventually('the site', () => request('read', '-'))).toMatchObject({ newest: 'Before' });
    expect(await request('post', 'After')).toMatchObject({ posts: 3, newest: 'After', errors: [] });
  });

  test('the scripts do not run again when node 1 has lost its volume', async () => {
    await user.type('docker compose rm --stop --force node1 setup', `docker volume rm ${user.project}_node1-data`, UP);
    expect(await user.type('docker compose logs setup')).toMatch(/exists already.*MYSQL_DATABASE.*2\.sql/);
    await user.type('docker compose exec node1 phxsql switchover 1');
    expect(await user.sql(1, 'SELECT COUNT(*) FROM wordpress.runs')).toBe('2');
    expect(await request('read', '-')).toMatchObject({ posts: 3, newest: 'After' });
  });
});
