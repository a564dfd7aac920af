/** Clones a standby's master while it ignores a hosted service's heartbeats, whose GTIDs it stores out of order. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { FULL } from '../../support/tier.ts';
import { Application } from './application.ts';
import { initStandby, StockSource, untilItHas } from './site.ts';

test.runIf(FULL)('the new node has every row', async () => {
  const home = mkdtempSync(join(tmpdir(), 'phx-e2e-heartbeat-'));
  onTestFinished(() => rmSync(home, { recursive: true, force: true }));
  const source = await StockSource.make(home);
  onTestFinished(() => source.server.kill());
  await source.start();
  await source.populate();
  await source.allowFollowing();
  await source.server.query('CREATE TABLE mysql.rds_heartbeat2 (id INT PRIMARY KEY AUTO_INCREMENT)');
  const standby = await initStandby(join(home, 'standby'), source.url, source.passwordFile, '--logical');
  onTestFinished(() => standby.destroy());
  await standby.resume();
  await untilItHas(standby, await source.executed());

  // With slow commits and a backlog, a heartbeat has often overtaken a transaction that is waiting.
  await standby.adminQuery(1, 'SET GLOBAL binlog_group_commit_sync_delay = 400000');
  const application = new Application(source.port, 1);
  onTestFinished(() => application.stop());
  const beat = () => void source.server.query('INSERT INTO mysql.rds_heartbeat2 VALUES ()').catch(() => {});
  const heartbeat = setInterval(beat, 30);
  await standby.cli(['member', 'add', '--timeout', '150']).finally(() => clearInterval(heartbeat));
  await application.stop();
  await standby.adminQuery(1, 'SET GLOBAL binlog_group_commit_sync_delay = 0');

  await untilItHas(standby, await source.executed());
  const { nodes } = await standby.converged();
  expect(nodes).toHaveLength(2);
  for (const { id } of nodes) {
    const rows = await standby.adminQuery<{ id: string }>(id, "SELECT CONCAT(w, ':', n) AS id FROM shop.orders");
    expect([...application.acked.difference(new Set(rows.map((row) => row.id)))], `node ${id}`).toEqual([]);
  }
});
