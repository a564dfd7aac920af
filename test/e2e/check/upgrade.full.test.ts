import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { BIN, TestCluster } from '../../support/cluster.ts';
import { compareNodes } from '../../support/compare-nodes.ts';
import { noOtherMysql, otherMysql } from '../../support/mysql-versions.ts';
import { testMysqlInstall } from '../../support/mysqld.ts';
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

  const runNodes = async (): Promise<void> => {
    await cluster.cli(['cluster', 'stop']);
    for (const id of [1, 2, 3]) {
      const config = join(cluster.nodeDir(id), 'node.toml');
      writeFileSync(`${config}.plain`, readFileSync(config));
      await run(id);
    }
    await cluster.converged();
  };
  /** Starts the node anew. */
  const run = async (id: number, edit = (text: string): string => text): Promise<void> => {
    await nodes.get(id)?.stop();
    const config = join(cluster.nodeDir(id), 'node.toml');
    const check = '\n[check]\npause_ms = 2000\nmax_cpu_percent = 25\n';
    writeFileSync(config, `${edit(readFileSync(`${config}.plain`, 'utf8'))}${check}`);
    nodes.set(id, new RunningNode(cluster.dir, id, BIN));
  };
  const sql = async (text: string): Promise<unknown> => cluster.sql((await cluster.master()).rw, text);
  const makeMaster = async (id: number): Promise<void> => {
    if ((await cluster.converged()).master !== id) await cluster.cli(['switchover', String(id), '--timeout', '60']);
    await cluster.converged();
  };

  const isMixed = FULL && noOtherMysql() === '' && !testMysqlInstall().version.startsWith('8.');
  test.runIf(isMixed)('of MySQL it raises no alarm, whichever series has created an object', async () => {
    cluster = await TestCluster.start({ mysql: (await otherMysql('8.4.2')).root });
    await runNodes();
    const file = join(home, 'mysql.json');
    writeFileSync(file, JSON.stringify(testMysqlInstall()));
    const upgrade = (id: number): Promise<void> =>
      run(id, (text) => text.replace(/^mysql_install_file = .*$/m, `mysql_install_file = "${file}"`));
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
