// Tests that a read-only session never reads older data after it has lost its replica.

import { expect, onTestFinished, test } from 'vitest';
import { systemClock } from '../../../../base/system/system-clock.ts';
import type { NodeConfig } from '../../../../node/config/config.ts';
import { LiveConfig } from '../../../../node/config/live-config.ts';
import { fallbackOptions } from '../../../../node/main/proxy.ts';
import { LogPosition } from '../../../../proxy/split/consistency/log-position.ts';
import { DEFAULT_SPLIT_SETTINGS } from '../../../support/fakes/split-settings.ts';
import { createConnection } from '../../../support/mysql-client.ts';
import { TestWorker } from '../fakes.ts';
import { FakeMysqld, LOG } from './fake-mysqld.ts';

test('a read-only session that loses its replica does not read from one that is further behind', async () => {
  await using master = await FakeMysqld.start('master');
  await using ahead = await FakeMysqld.start('ahead');
  await using behind = await FakeMysqld.start('behind');
  for (const server of [master, ahead, behind]) server.executed = 4;
  const position: LogPosition = new LogPosition(systemClock, (ticket) => {
    setImmediate(() => position.answered(ticket, `${LOG}:1-9`));
  });
  const live = new LiveConfig({ split: { limits: {} }, proxy: { limits: {} } } as NodeConfig);
  const readOnlyFallback = fallbackOptions(DEFAULT_SPLIT_SETTINGS, live, position);
  await using proxy = await TestWorker.start({}, { readOnlyFallback });
  proxy.master(1, master.port, 1);
  const client = await createConnection({
    host: '127.0.0.1',
    port: proxy.worker.ports.ro,
    user: 'app',
    password: 'pw',
  });
  onTestFinished(() => client.destroy());
  client.on('error', () => {});
  const read = async () => (await client.query('SELECT name'))[0];

  proxy.replicas({ node: 2, port: ahead.port });
  expect(await read()).toEqual([{ name: 'ahead' }]);
  master.executed = 9;
  ahead.executed = 9;
  expect(await read()).toEqual([{ name: 'ahead' }]);

  proxy.replicas({ node: 3, port: behind.port });
  expect(await read()).toEqual([{ name: 'master' }]);
});
