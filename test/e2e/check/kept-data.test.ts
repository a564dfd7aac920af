import { readdirSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { TestCluster } from '../../support/cluster.ts';
import { writeUnlogged } from '../../support/faults/unlogged.ts';
import { eventually } from '../../support/wait.ts';
import { stopNodes } from '../history/disks.ts';

describe('right data is never replaced with wrong data', () => {
  let cluster: TestCluster;
  let [first, wrong, right] = [0, 0, 0];
  beforeAll(async () => {
    cluster = await TestCluster.start({ config: '[check]\nmax_cpu_percent = 25\n' });
    await cluster.keepDifferences(/^s\.t$/);
    await write(
      'CREATE DATABASE s; CREATE TABLE s.t (id INT PRIMARY KEY, n INT); INSERT INTO s.t VALUES (1, 1), (2, 2)',
    );
    first = (await cluster.converged()).master as number;
    [wrong, right] = [1, 2, 3].filter((id) => id !== first) as [number, number];
    await writeUnlogged(cluster, wrong, 'DELETE FROM s.t');
    await cluster.untilCheck('the alarm', ({ differing }) => differing.join() === String(wrong));
  });
  afterAll(() => cluster?.destroy());

  const write = async (sql: string) => cluster.sql((await cluster.master()).rw, sql);
  const rowsThrough = async (node: number, how: string) => {
    const sql = "SELECT IFNULL(GROUP_CONCAT(n ORDER BY id), 'none') FROM s.t";
    return (await cluster.cli(['sql', how, '--node', String(node), '-e', sql])).trim().split('\n').at(-1);
  };
  const setAside = (node: number) => readdirSync(cluster.nodeDir(node)).filter((name) => name.includes('set-aside'));
  const keepsData = (node: number) =>
    eventually(`node ${node} keeps its data`, async () => (await cluster.node(node)).keepsData);

  test('the read-only port avoids the suspect, and an operator can still see its rows', async () => {
    expect((await cluster.node(wrong)).suspect).toBe(`its data differs from that of node ${first}`);
    await eventually('the right rows', async () => (await rowsThrough(wrong, '--read-only')) === '1,2');
    expect(await rowsThrough(wrong, '--direct')).toBe('none');
  });

  test('a master that is stopped while the trusted replica stalls does not hand over to the suspect', async () => {
    const [stalled, supervisor] = [
      (await cluster.node(right)).pids.mysqld,
      (await cluster.node(first)).pids.supervisor,
    ];
    const { epoch } = await cluster.status();
    process.kill(stalled as number, 'SIGSTOP');
    await eventually('the stall shows', async () => (await cluster.node(right)).reason.includes('does not answer'));
    process.kill(supervisor as number, 'SIGTERM');
    await eventually('the suspect waits', async () =>
      (await cluster.node(wrong)).notes.some(({ text }) => text.includes('goes first')),
    );
    if (cluster.owns(stalled as number)) process.kill(stalled as number, 'SIGCONT');
    expect((await cluster.master()).id).not.toBe(wrong);
    expect((await cluster.status()).epoch).toBe(epoch + 1);
    await eventually('the node has ended', () => !cluster.owns(supervisor as number));
    await cluster.converged();
  });

  test('under a wrong master the right replicas stop, keep their data and vote, and can take over again', async () => {
    expect(await cluster.refused('switchover', String(wrong))).toContain(
      `only with phxsql switchover ${wrong} --force`,
    );
    await cluster.cli(['switchover', String(wrong), '--force', '--timeout', '60']);
    await cluster.converged();
    await write('INSERT INTO s.t VALUES (1, 7) ON DUPLICATE KEY UPDATE n = n + 7');
    const [{ stoppedAt }] = [await keepsData(first), await keepsData(right)];
    await write('INSERT INTO s.t VALUES (3, 3)');
    const status = await cluster.cli(['status', '--timeout', '10']);
    expect(status).toContain(`phxsql repair ${first} --from ${wrong}`);
    expect(status).toContain(`phxsql skip-transaction ${stoppedAt}`);
    await eventually('its rows', async () => (await rowsThrough(first, '--direct').catch(String)) === '1,2');

    await cluster.cli(['node', 'stop', String(wrong), '--force']);
    await cluster.cli(['skip-transaction', String(stoppedAt), '--discard-its-changes']);
    await cluster.master();
    expect(await cluster.refused('node', 'start', String(wrong), '--timeout', '1')).toContain('not healthy yet');
    await keepsData(wrong);
    expect([1, 2, 3].flatMap(setAside)).toEqual([]);
    await cluster.cli(['repair', '--from', String(right)], 300_000);
    await cluster.untilCheck('the end of the alarm', ({ differences }) => differences.length === 0);
    await cluster.converged();
    for (const node of [1, 2, 3]) expect(await rowsThrough(node, '--direct')).toBe('1,2,3');
  });

  test('a repair fails if its donor goes away, and a second one deletes nothing that was set aside', async () => {
    const master = (await cluster.master()).id;
    const donor = master === first ? right : first;
    await cluster.cli(['config', 'set', 'recovery.clone_max_mib_per_s=2']);
    const failed = cluster.refused('repair', String(wrong), '--from', String(donor));
    await eventually('the data is set aside', () => setAside(wrong).length === 2);
    const kept = setAside(wrong);
    // `phxsql node stop` would wait for the repair.
    await stopNodes(cluster, [donor]);
    expect(await failed).toContain('The node waits for its donor');
    await cluster.cli(['config', 'set', 'recovery.clone_max_mib_per_s=0']);
    await cluster.cli(['repair', String(wrong), '--from', String(master)], 300_000);
    expect(setAside(wrong)).toEqual(kept);
    expect(await cluster.output('doctor')).toContain(kept[0]);
  });
});
