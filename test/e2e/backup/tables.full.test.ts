/** Undoes accidents in a running cluster, and lets a copy of that cluster try to use its target. The tests depend on their order. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { TestCluster } from '../../support/cluster.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { ALL_TYPES, allValuesOf } from '../../support/workloads/all-types.ts';
import { json } from './commands.ts';

describe.runIf(FULL)('one target', () => {
  let home = '';
  let target = '';
  let cluster: TestCluster;
  let before: unknown;
  let accident = '';

  const sql = async (text: string) => cluster.sql((await cluster.master()).rw, text);
  const restore = (...args: string[]) => ['restore', '--from', target, '--before-gtid', accident, ...args];

  beforeAll(async () => {
    home = mkdtempSync(join(tmpdir(), 'phx-tables-'));
    target = join(home, 'target');
    cluster = await TestCluster.start({ config: '[mysqld]\ndefault_time_zone = "+02:00"\n' });
    await cluster.cli(['backup', 'create', '--to', target]);
    await cluster.cli(['backup', 'archive', '--to', target]);
    await sql(ALL_TYPES.join(';'));
    await sql(
      "CREATE DATABASE odd; CREATE TABLE odd.t (vote ENUM('👍', '👎') PRIMARY KEY); INSERT INTO odd.t VALUES ('👎')",
    );
    before = await sql(allValuesOf('`größe`.`wérte`'));
    await sql('DELETE FROM `größe`.`wérte`');
    [{ gtid: accident }] = JSON.parse(
      await cluster.cli(['log', 'search', '--since', '1h', '--kind', 'delete', '--json']),
    );
  });
  afterAll(async () => {
    await cluster?.destroy();
    rmSync(home, { recursive: true, force: true });
  });

  test('A table comes back beside the damaged one, although the archive did not have the accident yet.', async () => {
    const said = await cluster.cli(restore('--table', 'größe.wérte', '--into', 'größe.früher', '--json'));
    expect(JSON.parse(said)).toMatchObject({
      wholeBackupReason: expect.stringContaining('is DDL that may change größe.wérte'),
      tables: [{ from: 'größe.wérte', to: 'größe.früher', rows: 2 }],
      leftOut: ['foreign key to_parent'],
      comparison: { tables: 1, differences: [] },
      warnings: [],
    });
    for (const { id } of (await cluster.converged()).nodes) {
      expect(await cluster.adminQuery(id, allValuesOf('`größe`.`früher`'))).toEqual(before);
    }
    expect(await sql('TABLE `größe`.`wérte`')).toEqual([]);
  });

  test('A whole schema comes back with its foreign keys, and without its stored code.', async () => {
    const { tables, leftOut } = JSON.parse(await cluster.cli(restore('--table', 'größe', '--into', 'past', '--json')));
    expect(tables.map(({ to }: { to: string }) => to)).toEqual(['past.parents', 'past.wérte']);
    expect(leftOut).toEqual([
      'procedure größe.counts',
      'view größe.a_names',
      'view größe.z_names',
      'trigger größe.renames',
    ]);
    expect(await sql(allValuesOf('past.`wérte`'))).toEqual(before);
    await expect(sql('DELETE FROM past.parents')).rejects.toThrow(/`past`.`wérte`, CONSTRAINT `to_parent`/);
  });

  test('Nothing is written if the name is taken, the table did not exist, or MySQL does not show its labels.', async () => {
    const { gtid } = await cluster.converged();
    expect(await cluster.refused(...restore('--table', 'größe.wérte', '--into', 'größe.parents'))).toMatch(
      /has größe.parents already/,
    );
    expect(await cluster.refused(...restore('--table', 'größe.typo', '--into', 'elsewhere'))).toMatch(
      /there was no table größe.typo/,
    );
    expect(await cluster.refused(...restore('--table', 'odd.t', '--into', 'elsewhere'))).toMatch(
      /Cannot copy `odd`.`t`.`vote`/,
    );
    expect((await cluster.converged()).gtid).toBe(gtid);
  });

  test('A table or a schema that is older than the backup is restored without the other tables.', async () => {
    await sql(`CREATE DATABASE small; USE small; CREATE TABLE parent (id INT PRIMARY KEY); CREATE VIEW v AS TABLE odd.t;
      CREATE TABLE bücher (id INT PRIMARY KEY, FOREIGN KEY (id) REFERENCES parent (id) ON DELETE CASCADE);
      CREATE TABLE other (id INT PRIMARY KEY); INSERT INTO parent VALUES (1), (2); INSERT INTO bücher TABLE parent`);
    await cluster.converged();
    await cluster.cli(['backup', 'create', '--to', target]);
    await sql('DELETE FROM small.parent WHERE id = 1');
    for (const [table, into] of [
      ['small.bücher', 'one'],
      ['small', 'every'],
    ] as const) {
      const said = await cluster.cli(['restore', '--from', target, '--table', table, '--into', into, '--json']);
      expect(JSON.parse(said).wholeBackupReason).toBeNull();
      expect(await sql(`TABLE ${into}.bücher`)).toEqual([{ id: 2 }]);
    }
  });

  test('A cluster that was rolled back to a snapshot is refused, and the target still restores the first history.', async () => {
    await sql('CREATE TABLE past.t (id INT PRIMARY KEY); INSERT INTO past.t VALUES (1), (2)');
    const { master } = await cluster.converged();
    const snapshot = join(home, 'snapshot');
    /** With the same master, both histories have the same GTIDs. */
    const resume = async (): Promise<void> => {
      await cluster.resume();
      if ((await cluster.healthy()).master !== master) await cluster.cli(['switchover', String(master)]);
    };
    await cluster.cli(['cluster', 'stop']);
    execFileSync('cp', ['-a', cluster.dir, snapshot]);
    await resume();
    for (const id of [3, 4]) await sql(`INSERT INTO past.t VALUES (${id})`);
    const { gtidSet } = JSON.parse(await cluster.cli(['backup', 'archive', '--to', target, '--json']));
    await cluster.cli(['cluster', 'stop']);
    rmSync(cluster.dir, { recursive: true });
    renameSync(snapshot, cluster.dir);
    await resume();
    for (const command of ['archive', 'create'])
      expect(await cluster.refused('backup', command, '--to', target)).toMatch(/another history.*not in this cluster/);
    for (const id of [101, 102, 103]) await sql(`INSERT INTO past.t VALUES (${id})`);
    for (const command of ['archive', 'create']) {
      expect(await cluster.refused('backup', command, '--to', target)).toMatch(
        /holds another history.*backup.target=NEW/s,
      );
    }
    await cluster.cli(['config', 'set', `backup.target=${target}`]);
    await eventually('the warning', async () =>
      /cannot archive the log: .* holds another history/.test(JSON.stringify(await cluster.status())),
    );
    expect(await json('backup', 'verify', '--from', target)).toMatchObject({ gtidSet });
  });
});
