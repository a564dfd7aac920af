// Each release writes data, a backup and an archive. All its nodes stop, and this build opens what they have left.

import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { atLeast, type MysqlVersion, parseMysqlVersion } from '../../../base/mysql-install.ts';
import { readSettingsRecord } from '../../../config/mysqld/last-good.ts';
import { readJournal } from '../../../observe/journal/journal-file.ts';
import { program, TestCluster } from '../../support/cluster.ts';
import { testMysqlInstall } from '../../support/mysqld.ts';
import {
  buildUnavailable,
  FIRST_RELEASE,
  RELEASE,
  RELEASES,
  SECOND_RELEASE,
  unpackBuild,
} from '../../support/older-build.ts';
import { requireInCi } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { insert, NODES, rowsAt, setAsideOn, TABLE } from '../history/disks.ts';
import { RunningNode, untilNewestLogVersion } from './upgrade-nodes.ts';

const OBJECTS = `CREATE TABLE d.kinds (id INT PRIMARY KEY, j JSON, b LONGBLOB, t DATETIME(6));
  INSERT INTO d.kinds VALUES (1, '{"a": [1.5, "é"]}', REPEAT(RANDOM_BYTES(1000), 3000), NOW(6));
  CREATE VIEW d.few AS SELECT id FROM d.ledger WHERE id < 3;
  CREATE EVENT d.off ON SCHEDULE EVERY 1 SECOND DISABLE DO DO 1;
  CREATE EVENT d.runs ON SCHEDULE EVERY 1 SECOND DO DO 1;
  CREATE USER app IDENTIFIED BY 'a password'; GRANT SELECT ON d.* TO app`;
const APP = { user: 'app', password: 'a password' };
/** Release 0.1.0 accepts these values, and this build refuses them. */
const UNSAFE_IN_FILE = '[mysqld]\nreplica_type_conversions = "ALL_LOSSY"';
const UNSAFE_IN_LOG = 'innodb_flush_log_at_timeout=600';
const ADVICE = 'upgrade all nodes to 0.5.0 first, or stop all nodes and start them with the new release';

for (const { name, commit } of RELEASES) {
  describe.runIf(requireInCi(buildUnavailable(commit)))(`a cluster of ${name}`, () => {
    const isPreview = commit === FIRST_RELEASE;
    const rows: number[] = [];
    let home: string;
    let release: string;
    let old: TestCluster;
    let cluster: TestCluster;
    let archived: readonly number[];
    let kinds: unknown;

    const write = async (): Promise<void> => void rows.push(...(await insert(cluster, rows.length + 1, 20)));
    const sql = async (text: string) => await cluster.sql((await cluster.master()).rw, text);
    const onAll = (text: string) => Promise.all(NODES.map((id) => cluster.adminQuery(id, text)));

    beforeAll(async () => {
      home = mkdtempSync(join(tmpdir(), 'phx-e2e-release-'));
      release = unpackBuild(commit, join(home, 'release'));
      old = await TestCluster.start({ program: release, config: commit === SECOND_RELEASE ? UNSAFE_IN_FILE : '' });
      cluster = TestCluster.at(old.dir, old.offset);
      await sql(`${TABLE}; ${OBJECTS}`);
      await write();
      kinds = await sql('CHECKSUM TABLE d.kinds');
      if (!isPreview) await configureAndBackUp();
      await old.cli(['cluster', 'stop']);
    });
    /** The preview can do neither. */
    async function configureAndBackUp(): Promise<void> {
      await old.cli(['config', 'set', 'max_connections=500', ...(commit === SECOND_RELEASE ? [UNSAFE_IN_LOG] : [])]);
      // Later releases would revoke it.
      if (name < '0.4.0') await sql('CREATE USER dba; GRANT SYSTEM_VARIABLES_ADMIN ON *.* TO dba');
      await cluster.converged();
      await old.cli(['backup', 'create', '--to', join(home, 'target')]);
      await write();
      await cluster.converged();
      await old.cli(['backup', 'archive', '--to', join(home, 'target')]);
      archived = [...rows];
    }
    afterAll(async () => {
      await cluster?.destroy();
      rmSync(home, { recursive: true, force: true });
    });

    test.skipIf(commit === RELEASE)('goes on without a node of this build, and both sides say what to do', async () => {
      const nodes = NODES.map((id) => new RunningNode(cluster.dir, id, id === 3 ? program() : release));
      try {
        const advice = `Node 1 runs a build that is too old for an upgrade node by node: ${ADVICE}.`;
        await eventually('the warning', async () => (await cluster.status()).warnings.includes(advice));
        await eventually('the command shows it', async () => (await cluster.output('status')).includes(advice));
        expect(await cluster.output('doctor')).not.toMatch(/Open the rpc port|the same version everywhere/);
        const log = join(cluster.nodeDir(1), 'log', 'binlogsvr.log');
        await eventually('the advice on the old node', () => readFileSync(log, 'utf8').includes(ADVICE));
        await write();
      } finally {
        await Promise.all(nodes.map((node) => node.stop()));
      }
    });

    test('has all its data when all nodes start with this build', async () => {
      await cluster.resume();
      await untilNewestLogVersion(cluster);
      const { nodes, histories } = await cluster.converged();
      expect(histories).toBeUndefined();
      expect(NODES.flatMap((id) => setAsideOn(cluster, id))).toEqual([]);
      expect(await onAll('TABLE d.ledger ORDER BY id')).toEqual(NODES.map(() => rows.map((id) => ({ id }))));
      expect(await onAll('CHECKSUM TABLE d.kinds')).toEqual(NODES.map(() => kinds));
      expect(await onAll('SELECT @@max_connections = 500 AS isSet')).toEqual(NODES.map(() => [{ isSet: +!isPreview }]));
      const client = await cluster.connect(nodes[0]!.rw, 'd', APP);
      expect((await client.query('TABLE few').finally(() => client.destroy()))[0]).toEqual([{ id: 1 }, { id: 2 }]);
      expect(await cluster.cli(['verify'])).toContain('no difference');
    });

    test('takes writes, and keeps the states of its events at a switchover', async () => {
      await sql('SET @t = NOW(); CREATE EVENT d.variable ON SCHEDULE EVERY 1 SECOND STARTS @t DISABLE DO DO 1');
      await cluster.cli(['switchover', '--timeout', '60']);
      await write();
      expect(await rowsAt(cluster, (await cluster.master()).rw)).toEqual(rows);
      const states = await eventually('the new master has set the states', async () => {
        const found = await sql('SELECT STATUS AS status FROM information_schema.EVENTS ORDER BY EVENT_NAME');
        return !JSON.stringify(found).includes('SIDE') && found.map(({ status }) => status);
      });
      expect(states).toEqual(['DISABLED', 'ENABLED', 'DISABLED']);
    });

    test.runIf(isPreview)('has migrated each store once, and keeps partial_revokes ON until told', async () => {
      for (const id of NODES) {
        const events = (await readJournal(cluster.nodeDir(id), 0, 10_000)).filter(({ kind }) => kind === 'store');
        expect(events.map(({ what }) => what)).toEqual([
          expect.stringMatching(/^migrating the store from format [12]/),
          'the store was migrated to format 3',
        ]);
      }
      const values = async () => (await onAll('SELECT @@partial_revokes AS v')).map(([row]) => row?.['v']).join();
      expect(await values()).toBe('1,1,1');
      await expect(sql('DELETE FROM mysql.user')).rejects.toThrow(/denied/);
      await cluster.cli(['account', 'wildcards', 'enable', '--yes']);
      await eventually('OFF on all nodes', async () => (await values()) === '0,0,0');
    });

    test.runIf(commit === SECOND_RELEASE)('keeps its handling of foreign keys, and stores that', async () => {
      const logsCascades = atLeast(parseMysqlVersion(testMysqlInstall().version) as MysqlVersion, [9, 6, 0]);
      const modes = await onAll("SHOW GLOBAL VARIABLES LIKE 'innodb_native_foreign_keys'");
      expect(modes).toMatchObject(NODES.map(() => (logsCascades ? [{ Value: 'OFF' }] : [])));
      const isStored = async () => /innodb_native_foreign_keys\W+OFF/.test(await cluster.cli(['config', 'list']));
      await expect.poll(isStored, { interval: 500 }).toBe(logsCascades);
      const hasArrived = (id: number) => readSettingsRecord(cluster.nodeDir(id)).keepsLoggedCascades === false;
      await eventually('every node has the setting', () => NODES.every(hasArrived));
      expect((await cluster.status()).warnings.join()).not.toContain('restart is needed');
    });

    test.runIf(commit === SECOND_RELEASE)('runs without its unsafe options, and warns of them', async () => {
      expect(await onAll('SELECT @@innodb_flush_log_at_timeout AS s, @@replica_type_conversions AS c')).toEqual(
        NODES.map(() => [{ s: 1, c: '' }]),
      );
      const warnings = async (): Promise<string> => (await cluster.status()).warnings.join('\n');
      await eventually('the warning', async () => /flush_log_at_timeout is not in effect/.test(await warnings()));
      expect(await warnings()).toContain('mysqld.replica_type_conversions is ignored');
      await cluster.cli(['config', 'check']);
      await cluster.cli(['config', 'set', 'max_connections=600']);
      await cluster.cli(['config', 'unset', 'innodb_flush_log_at_timeout']);
      await eventually('no such warning', async () => !(await warnings()).includes('flush_log_at_timeout'));
      expect(await cluster.refused('config', 'set', UNSAFE_IN_LOG)).toContain('may not have the value 600');
    });

    test.runIf(name < '0.4.0')('lets an account keep the privilege that it had, and revokes a new one', async () => {
      const grants = async () => JSON.stringify(await sql('SHOW GRANTS FOR dba'));
      await sql('GRANT BINLOG_ADMIN ON *.* TO dba');
      await eventually('the REVOKE', async () => !(await grants()).includes('BINLOG_ADMIN'));
      expect(await grants()).toContain('SYSTEM_VARIABLES_ADMIN');
      expect((await cluster.status()).nodes.filter(({ unlogged }) => unlogged)).toEqual([]);
    });

    test.skipIf(isPreview)('is restored from the backup and the archive that the release wrote', async () => {
      await cluster.cli(['cluster', 'stop']);
      await using restored = TestCluster.at(join(home, 'restored'), TestCluster.nextOffset());
      await restored.cli(['restore', '--from', join(home, 'target'), '--port-offset', String(restored.offset)]);
      await restored.resume();
      expect(await rowsAt(restored, (await restored.master()).rw)).toEqual(archived);
      expect(await restored.adminQuery(1, 'CHECKSUM TABLE d.kinds')).toEqual(kinds);
    });
  });
}
