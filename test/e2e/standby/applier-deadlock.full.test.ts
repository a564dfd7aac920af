// A standby follows its source past workers that wait for each other.

import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { readWorkers } from '../../../mysqld/applier/worker-waits.ts';
import { contentsOf, differenceOf } from '../../support/differential/contents.ts';
import { contentsAt, countLogged, countRescues, withNode } from '../../support/differential/copies.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { eventually } from '../../support/wait.ts';
import { deadlocks, GAP_CONFLICTS, writeGapConflicts } from '../../support/workloads/gap-conflicts.ts';
import { initStandby, StockSource, untilItHas } from './site.ts';

test('a standby gets through backlogs of deadlocks, and then has all its workers again', async () => {
  using home = mkdtempDisposableSync(join(tmpdir(), 'phx-e2e-deadlock-'));
  const source = await StockSource.make(home.path);
  onTestFinished(() => source.server.kill());
  await source.start();
  await source.populate();
  await source.allowFollowing();
  await using standby = await initStandby(join(home.path, 'standby'), source.url, source.passwordFile);
  await standby.resume();
  await standby.cli(['member', 'add']);
  await standby.converged();
  standby.expectDifferences(/full_text/, 'fulltext');
  const rescues = await countRescues(standby);
  const { id } = await standby.master();

  // A worker that writes a binlog releases its gaps before it waits for its turn, so a reader has to close this cycle.
  await source.server.query('INSERT INTO shop.orders VALUES (1, 1), (2, 2)');
  await untilItHas(standby, await source.executed());
  const reader = await standby.admin(id);
  await reader.query('BEGIN; SELECT * FROM shop.orders WHERE w = 1 AND n = 1 FOR SHARE');
  await source.server.query('DELETE FROM shop.orders WHERE w = 1', 'DELETE FROM shop.orders WHERE w = 2');
  await eventually('the second worker waits for the first', async () =>
    (await withNode(standby, id, readWorkers)).some(({ state }) => state.includes('preceding transaction')),
  );
  const [rows] = await reader.query('SELECT n FROM shop.orders WHERE w = 2 AND n = 2 FOR SHARE');
  reader.destroy();
  expect(rows).toEqual([{ n: 2 }]);
  await untilItHas(standby, await source.executed());
  expect(await countLogged(standby, 'deadlocked', id)).toBe(1);

  /** The standby's applier waits for a table until `write` is done. */
  const asBacklog = async (write: () => Promise<unknown>): Promise<void> => {
    const lock = await standby.admin(id);
    await lock.query('LOCK TABLES shop.orders READ');
    await source.server.query('TRUNCATE shop.orders');
    await write().finally(() => lock.destroy());
    await untilItHas(standby, await source.executed());
  };
  await asBacklog(() => source.server.query(...deadlocks('shop.cycles', 10).split(';')));
  const connect = () => createConnection({ socketPath: source.server.socket, user: 'root' });
  for (const [name, workload] of Object.entries(GAP_CONFLICTS)) {
    await asBacklog(() => writeGapConflicts(connect, `shop.${name}`, workload, 60));
    await eventually('all workers run', async () => (await withNode(standby, id, readWorkers)).length === 16);
  }

  const expected = await contentsOf((sql) => source.server.query(sql), 'shop');
  for (const node of (await standby.converged()).nodes) {
    expect(differenceOf(expected, await contentsAt(standby, node.id, 'shop'))).toBeNull();
  }
  expect(await countRescues(standby)).toBe(rescues);
});
