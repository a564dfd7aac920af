// Types the commands of the manual for operators. documents.test.ts checks that the scripts and the pages agree.

import { cpSync } from 'node:fs';
import { describe, test } from 'vitest';
import { dockerMissing } from '../../support/compose.ts';
import { PlainServer } from '../../support/plain-server.ts';
import { BACKUPS } from './backup-script.ts';
import { aside, CONTAINERS, EXAMPLES, EXISTING_SERVER, FIRST_CLUSTER, MOVING_IN, SEVERAL_HOSTS } from './scripts.ts';
import { TUTORIAL } from './tutorial-script.ts';
import { IS_ROOT, ROOT, startHosts } from './typist.ts';

describe.runIf(IS_ROOT)('the commands of the manual work', () => {
  test('README: a cluster on this machine, and the examples of CLI', async () => {
    const { checkout, type } = await startHosts('here');
    const folder = checkout();
    await type('here', folder, FIRST_CLUSTER);
    await type('here', folder, EXAMPLES);
  });

  test('TUTORIAL: a failover, and the restore of a dropped table', async () => {
    const { checkout, type } = await startHosts('here');
    // The test of README.md types `npm ci` and `npm link`. These links take their place.
    const installed = aside(`ln -s '${ROOT}node_modules' . && ln -s "$PWD/bin/phxsql.js" "$HOSTS_DIR/bin/phxsql"`);
    await type('here', checkout(), [installed, ...TUTORIAL]);
  });

  test('BACKUP: backups, and a restore to a point in time', async () => {
    const { checkout, type } = await startHosts('here');
    await type('here', checkout(), BACKUPS);
  });

  test('INSTALL: from an existing server', async () => {
    const { hosts, checkout, type } = await startHosts('old');
    const server = await PlainServer.make(hosts.at('old', '/var/lib/made'));
    await server.start(['--gtid-mode=ON', '--enforce-gtid-consistency=ON']);
    await server.query('CREATE DATABASE shop', 'CREATE TABLE shop.orders (id INT PRIMARY KEY)');
    await server.stop();
    // The directory must be on the file system of the data, because the data is moved.
    cpSync(checkout(), hosts.at('old', '/var/lib/checkout'), { recursive: true });
    const prepared = aside('mv /var/lib/made/data /var/lib/stopped-server');
    await type('old', '/var/lib/checkout', [prepared, ...EXISTING_SERVER]);
  });

  test('MIGRATE: moving a running server', async () => {
    const { hosts, checkout, type } = await startHosts('old');
    const server = await PlainServer.make(hosts.at('old', '/var/lib/made'));
    await server.start(['--gtid-mode=ON', '--enforce-gtid-consistency=ON']);
    await server.query(
      "INSTALL PLUGIN clone SONAME 'mysql_clone.so'",
      "CREATE USER mover IDENTIFIED BY 'moves'",
      'GRANT REPLICATION SLAVE, REPLICATION CLIENT, BACKUP_ADMIN, SYSTEM_VARIABLES_ADMIN ON *.* TO mover',
      'GRANT SELECT, SHOW VIEW, TRIGGER, EVENT, LOCK TABLES ON *.* TO mover',
      'GRANT RELOAD, REPLICATION_SLAVE_ADMIN, SET_ANY_DEFINER, SYSTEM_USER ON *.* TO mover',
      "CREATE USER root@'%' ACCOUNT LOCK",
      "GRANT ALL ON *.* TO root@'%' WITH GRANT OPTION",
    );
    await server.stop();
    const options =
      '--user=root --datadir=/var/lib/made/data --socket=/var/lib/made/s --mysqlx=OFF --secure-file-priv=NULL';
    const gtids = '--gtid-mode=ON --enforce-gtid-consistency=ON';
    const started = aside(`"$HOSTS_DIR/bin/server/mysqld" --no-defaults ${options} ${gtids} 2>&1`, {
      meanwhile: /ready for connections/,
    });
    await type('old', checkout(), [started, ...MOVING_IN]);
  });

  test('OPERATIONS: from three hosts to one that is left', async () => {
    const { checkout, type } = await startHosts('db1', 'db2', 'db3', 'db4', 'db5', 'db6', 'db7');
    const folder = checkout();
    for (const [places, typed] of SEVERAL_HOSTS) {
      for (const place of places) await type(place, place === null ? folder : '~', typed);
    }
  });

  test('DOCKER: without a registry', async (context) => {
    const missing = await dockerMissing();
    if (missing !== null) context.skip(missing);
    const { checkout, type } = await startHosts();
    await type(null, checkout(), CONTAINERS);
  });
});
