// Ends the CLONE of a backup at each step of its start, which a distant donor draws out.

import { mkdtempDisposableSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { INTERNAL_ACCOUNTS } from '../../../base/accounts.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { endCopies } from '../../../mysqld/clone/end-copies.ts';
import type { Query } from '../../../mysqld/mysqld-admin.ts';
import { runToEnd } from '../../support/cluster.ts';
import { DISTANT_HOST, DistantLink } from '../../support/faults/distant-link.ts';
import { WITH_CLONE } from '../../support/fixtures/plain-backup.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { freePort } from '../../support/mysqld.ts';
import { PlainServer } from '../../support/plain-server.ts';
import { eventually } from '../../support/wait.ts';
import { withTimeout } from '../../support/workloads/writers.ts';

const ROUND_TRIP_MS = 60;
/** Both connections of a CLONE have been made after fewer sends than this. */
const START_SENDS_MAX = 32;
const ANSWER_MS_MAX = 30_000;

test('mysqld never hangs, whenever a CLONE from another server is ended', async () => {
  using home = mkdtempDisposableSync(join(tmpdir(), 'phx-end-copies-'));
  await using servers = new AsyncDisposableStack();
  const start = async (name: string, user: string, ...settings: string[]): Promise<PlainServer> => {
    const server = servers.adopt(await PlainServer.make(join(home.path, name)), (each) => each.kill());
    await server.start([WITH_CLONE, '--loose-clone-donor-timeout-after-network-failure=0', ...settings]);
    await server.query(`CREATE USER ${user}`, `GRANT ALL ON *.* TO ${user}`);
    return server;
  };
  const port = await freePort();
  const donors = `--clone-valid-donor-list=${DISTANT_HOST}:${port}`;
  const [recipient, donor] = await Promise.all([
    start('recipient', INTERNAL_ACCOUNTS.agent, donors, '--clone-max-data-bandwidth=1'),
    start('donor', 'copier', '--skip-networking=OFF', '--bind-address=127.0.0.1', `--port=${port}`),
  ]);
  using link = new DistantLink(ROUND_TRIP_MS);
  await link.forward([port]);
  // On one processor the killed thread often runs before the KILL has ended, as it does on a busy host.
  const [, processor = ''] = /Cpus_allowed_list:\s+(\d+)/.exec(readFileSync('/proc/self/status', 'utf8')) ?? [];
  const pid = readFileSync(`${recipient.socket}.pid`, 'utf8').trim();
  await runToEnd('taskset', ['--all-tasks', '--pid', '--cpu-list', processor, pid], ANSWER_MS_MAX);

  const copy = join(home.path, 'copy');
  const ask = ((sql) => withTimeout(recipient.query(sql), ANSWER_MS_MAX)) as Query;
  for (let step = 0; step <= START_SENDS_MAX; step += 1) {
    link.sends = 0;
    const work = await createConnection({ socketPath: recipient.socket, user: INTERNAL_ACCOUNTS.agent });
    let outcome = '';
    void work
      .query(`CLONE INSTANCE FROM copier@'${DISTANT_HOST}':${port} IDENTIFIED BY '' DATA DIRECTORY = '${copy}'`)
      .then(() => 'It has finished.', String)
      .then((text) => (outcome = text));
    await eventually('the step', () => link.sends >= step, { everyMs: 2 });
    await expect(
      endCopies(ask, systemClock, () => outcome === ''),
      `at step ${step}`,
    ).resolves.toBeUndefined();
    expect(outcome, `at step ${step}`).toMatch(/Connection lost|interrupted/);
    work.destroy();
    await eventually('the donor is free', async () => {
      const sessions = await donor.query("SELECT ID FROM performance_schema.processlist WHERE USER = 'copier'");
      for (const { ID } of sessions) await donor.query(`KILL ${ID}`);
      return sessions.length === 0;
    });
    rmSync(copy, { recursive: true, force: true });
  }
});
