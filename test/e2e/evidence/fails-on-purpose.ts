// This test fails while a session waits for a lock, and leaves a daemon behind. evidence.test.ts runs it.

import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { createConnection } from '../../support/mysql-client.ts';
import { startTestMysqld } from '../../support/mysqld.ts';
import { eventually } from '../../support/wait.ts';

test('it removes its server before its failure is known', async () => {
  const daemon = execFileSync('sh', ['-c', 'setsid sleep 600 >/dev/null 2>&1 & echo $!'], { encoding: 'utf8' });
  console.log(`The daemon is ${daemon}`);
  await using server = await startTestMysqld();
  const [holder, waiter] = await Promise.all([1, 2].map(() => createConnection(server.connectionOptions())));
  await holder!.on('error', () => {}).query("DO GET_LOCK('held', 0)");
  waiter!
    .on('error', () => {})
    .query("DO GET_LOCK('held', 600)")
    .catch(() => {});
  const waiting = "SELECT 1 FROM performance_schema.processlist WHERE state = 'User lock' AND time > 0";
  await eventually('the wait', async () => (await server.query(waiting)).length > 0);
  expect('this').toBe('a failure');
});
