import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { BIN, TestCluster } from '../../support/cluster.ts';
import { compareNodes } from '../../support/compare-nodes.ts';
import { writeUnlogged } from '../../support/faults/unlogged.ts';
import { noOtherMysql, otherMysql } from '../../support/mysql-versions.ts';
import { testMysqlInstall } from '../../support/mysqld.ts';
import { FIRST_RELEASE, inHistory, SECOND_RELEASE, unpackBuild } from '../../support/older-build.ts';
import { FULL } from '../../support/tier.ts';
import { HARMLESS_OBJECTS } from '../../support/workloads/harmless-objects.ts';
import { VERIFIED_TABLES } from '../../support/workloads/verified-tables.ts';
import { RunningNode } from '../cluster/upgrade-nodes.ts';

describe.runIf(FULL)('the background check during an upgrade', () => {
  const nodes = new Map<number, RunningNode>();
  let home = '';
  let cluster: TestCluster;

  beforeEach(() => {
    home = mkdtempSync(join(tmpdir(), 'phx-e2e-check-upgrade-'));
  });
  afterEach(async () => {
    await Promise.all([...nodes.values()].map((node) => node.stop()));
    nodes.clear();
    await cluster?.destroy().finally(() => rmSync(home, { recursive: true, force: true }));
  });

  const runNodes = async (bin: string): Promise<void> => {
    await cluster.cli(['cluster', 'stop']);
    for (const id of [1, 2, 3]) {
      const config = join(cluster.nodeDir(id), 'node.toml');
      writeFileSync(`${config}.plain`, readFileSync(config));
      await run(id, bin);
    }
    await cluster.converged();
  };
  /** Starts the node anew. An older build would refuse the settings of the check. */
  const run = async (id: number, bin: string, edit = (text: string): string => text): Promise<void> => {
    await nodes.get(id)?.stop();
    const config = join(cluster.nodeDir(id), 'node.toml');
    const check = bin === BIN ? '\n[check]\npause_ms = 2000\nmax_cpu_percent = 25\n' : '';
    writeFileSync(config, `${edit(readFileSync(`${config}.plain`, 'utf8'))}${check}`);
    nodes.set(id, new RunningNode(cluster.dir, id, bin));
  };
  const sql = async (text: string): Promise<unknown> => cluster.sql((await cluster.master()).rw, text);
  const makeMaster = async (id: number): Promise<void> => {
    if ((await cluster.converged()).master !== id) await cluster.cli(['switchover', String(id), '--timeout', '60']);
    await cluster.converged();
  };

  for (const commit of [SECOND_RELEASE, FIRST_RELEASE]) {
    test.runIf(inHistory(commit))(
      `from ${commit} it compares the upgraded nodes, and leaves the way back open until the last one`,
      async () => {
        const older = unpackBuild(commit, join(home, 'older'));
        cluster = await TestCluster.start({ program: older });
        await runNodes(older);
        await sql('CREATE DATABASE s; CREATE TABLE s.t (id INT PRIMARY KEY); INSERT INTO s.t VALUES (1)');
        await makeMaster(3);
        for (const id of [1, 2]) {
          await run(id, BIN);
          await cluster.converged();
        }
        // Under an older master, this build's verify compares the tables, and says what it cannot compare.
        const mixed = await compareNodes(cluster);
        expect(mixed).toMatchObject({ nodes: [1, 2, 3], rows: 1, differences: [], leftOut: new Map() });
        expect([...mixed.skipped.keys()]).toContain('accounts');

        await makeMaster(1);
        expect(await cluster.nextPass()).toMatchObject({
          survivesFailover: false,
          lastPass: { rows: 1, leftOut: [3], skipped: [] },
        });
        expect(await compareNodes(cluster)).toMatchObject({ differences: [], leftOut: new Map(), skipped: new Map() });
        // `cluster.cli` is the older build, whose verify holds the upgraded nodes.
        expect(await cluster.cli(['verify'])).toContain('no difference');

        const current = TestCluster.at(cluster.dir, cluster.offset);
        expect(await current.cli(['status'])).toContain(
          'Until all nodes are upgraded, a new master starts the pass over',
        );
        // The preview cannot open a migrated store.
        for (const bin of commit === SECOND_RELEASE ? [older, BIN] : []) {
          await run(2, bin);
          await sql('INSERT INTO s.t SELECT MAX(id) + 1 FROM s.t');
          await cluster.converged();
        }

        await run(3, BIN);
        await cluster.converged();
        await cluster.untilCheck(
          'a pass over all, in a log that keeps it',
          ({ lastPass, survivesFailover }) => lastPass?.leftOut.length === 0 && survivesFailover,
        );
        cluster.expectDifferences(/^s\.t$/);
        await current.cli(['config', 'set', 'check.repair=off']);
        await writeUnlogged(cluster, 2, 'INSERT INTO s.t VALUES (9)');
        await cluster.untilCheck('the alarm', ({ differing }) => differing.join() === '2');
        await current.cli(['repair', '--from', '1'], 300_000);
        await cluster.untilCheck('the end of the alarm', ({ differing }) => differing.length === 0);
      },
    );
  }

  const isMixed = FULL && noOtherMysql() === '' && !testMysqlInstall().version.startsWith('8.');
  test.runIf(isMixed)('of MySQL it raises no alarm, whichever series has created an object', async () => {
    cluster = await TestCluster.start({ mysql: (await otherMysql('8.4.2')).root });
    await runNodes(BIN);
    const file = join(home, 'mysql.json');
    writeFileSync(file, JSON.stringify(testMysqlInstall()));
    const upgrade = (id: number): Promise<void> =>
      run(id, BIN, (text) => text.replace(/^mysql_install_file = .*$/m, `mysql_install_file = "${file}"`));
    const expectEqual = async (): Promise<void> => {
      await cluster.converged();
      const versionOf = async (id: number) => (await cluster.adminQuery(id, 'SELECT @@version AS v'))[0]?.['v'];
      const [ofMaster, ...versions] = await Promise.all([(await cluster.master()).id, 1, 2, 3].map(versionOf));
      const others = [1, 2, 3].filter((id) => versions[id - 1] !== ofMaster);
      const { leftOut, ...result } = await compareNodes(cluster);
      expect(result).toMatchObject({ differences: [], warnings: [], skipped: new Map() });
      expect([...leftOut]).toEqual(others.map((id) => [id, expect.stringContaining('another series')]));
      await cluster.nextPass();
    };
    await makeMaster(1);
    await sql(
      `${VERIFIED_TABLES}; CREATE VIEW v.early AS SELECT MD5(w) AS digest, NOT n IN (1, 2) AS odd FROM v.words`,
    );
    await upgrade(3);
    await cluster.converged();
    await sql(
      `${HARMLESS_OBJECTS}; CREATE VIEW v.later AS SELECT MD5(w) AS digest, SHA1(w) AS other, NOT n IN (1, 2) AS odd FROM v.words;
       CREATE VIEW v.rest AS SELECT id FROM h.t WHERE NOT EXISTS (SELECT 1 FROM h.parts) EXCEPT SELECT t FROM h.child`,
    );
    await expectEqual();
    for (const id of [2, 1]) {
      await upgrade(id);
      await cluster.converged();
    }
    await expectEqual();
  });
});
