// Statements that a stock replica rejects or gets wrong reach the replicas, a standby cluster and a restore intact.

import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { atLeast, type MysqlVersion, parseMysqlVersion } from '../../../base/mysql-install.ts';
import { TestCluster } from '../../support/cluster.ts';
import {
  ACCOUNTS,
  type Case,
  CHILD_OVERTAKES_PARENT,
  OPTIMIZE_BESIDE_XA,
  REBUILD_WITH_ORPHAN,
  REJECTED_CASES,
  REQUIREMENTS,
  REQUIREMENTS_SQL,
  SESSION_CASES,
  SILENT_CASES,
} from '../../support/differential/cases.ts';
import { differenceOf } from '../../support/differential/contents.ts';
import {
  beginRestore,
  contentsAt,
  countLogged,
  countRescues,
  differenceOfReplicas,
  differencesOfRestore,
} from '../../support/differential/copies.ts';
import { testMysqlInstall } from '../../support/mysqld.ts';
import { extraIf } from '../../support/tier.ts';
import { authorityOf, initStandby, untilItHas } from '../standby/site.ts';

const canLogCascades = atLeast(parseMysqlVersion(testMysqlInstall().version) as MysqlVersion, [9, 6, 0]);
const CASES = [
  ...SILENT_CASES,
  ...REJECTED_CASES,
  ...SESSION_CASES,
  CHILD_OVERTAKES_PARENT,
  REBUILD_WITH_ORPHAN,
  OPTIMIZE_BESIDE_XA,
];

async function commit(cluster: TestCluster, [schema, tables, statement]: Case): Promise<void> {
  const connection = await cluster.admin((await cluster.master()).id);
  try {
    await connection.query(`CREATE DATABASE ${schema}; USE ${schema}; ${tables}`);
    // InnoDB's own handling of foreign keys refuses some of these statements.
    await connection.query(statement).catch((error) => expect([1451, 1452, 1761], schema).toContain(error.errno));
  } finally {
    connection.destroy();
  }
}

describe.each([
  ["InnoDB's cascades", false],
  ['logged cascades', true],
])('with %s', (_, logsCascades) => {
  // Logged cascades are not the default, and each variant takes two minutes, so CI runs only the first.
  test.runIf(!logsCascades || canLogCascades)(
    "the replicas, a standby and a restore get the master's data without a re-clone",
    extraIf(logsCascades),
    async () => {
      using home = mkdtempDisposableSync(join(tmpdir(), 'phx-repaired-'));
      // A replica that writes a binlog needs more help with OPTIMIZE_BESIDE_XA, so one variant has such replicas.
      const config = logsCascades
        ? '[mysqld]\ninnodb_native_foreign_keys = false\n[replication]\nlog_replica_updates = true\n'
        : '';
      await using cluster = await TestCluster.start({ config, longLease: true });
      const master = await cluster.master();
      const source = `phxsql://127.0.0.1:${master.rw.port}${authorityOf(cluster)}`;
      await using standby = await initStandby(join(home.path, 'standby'), source, join(cluster.dir, 'cluster.secret'));
      await standby.resume();
      using restore = await beginRestore(cluster);

      const commitAndCompare = async (cases: readonly Case[]): Promise<void> => {
        for (const each of cases) {
          await commit(cluster, each);
          expect(await differenceOfReplicas(cluster, each[0])).toBeNull();
          if (SILENT_CASES.includes(each)) expect(await countLogged(cluster, 'appliers stopped'), each[0]).toBe(0);
        }
      };
      // A standby cannot tell the rows of a logged cascade from the others in a child without a key (docs/LIMITS.md).
      const followed = CASES.filter(([schema]) => !logsCascades || !schema.startsWith('joined_delete_'));
      await cluster.sql(master.rw, ACCOUNTS);
      await commitAndCompare(followed);
      await untilItHas(standby, (await cluster.converged()).gtid);
      await standby.converged();
      expect(await standby.adminQuery(1, REQUIREMENTS_SQL)).toEqual(REQUIREMENTS);
      for (const [schema] of followed) {
        const expected = await contentsAt(cluster, master.id, schema);
        expect(differenceOf(expected, await contentsAt(standby, 1, schema))).toBeNull();
      }
      await standby.cli(['cluster', 'stop']);

      await commitAndCompare(CASES.filter((each) => !followed.includes(each)));
      for (const id of [1, 2, 3]) expect(await cluster.adminQuery(id, REQUIREMENTS_SQL)).toEqual(REQUIREMENTS);
      expect(await countLogged(cluster, 'sent again row by row')).toBeGreaterThanOrEqual(REJECTED_CASES.length);
      expect(await countRescues(cluster)).toBe(0);

      const schemas = CASES.map(([schema]) => schema);
      await restore.use(async (restored) => {
        expect(await differencesOfRestore(cluster, restored, schemas)).toEqual(new Map());
        expect(await restored(REQUIREMENTS_SQL)).toEqual(REQUIREMENTS);
      });

      const findings = JSON.parse(await cluster.cli(['doctor', '--json'])) as Record<string, string>[];
      expect(findings.find(({ check }) => check === 'cascades')).toMatchObject(
        logsCascades
          ? {
              level: 'warning',
              what: expect.stringContaining('grandchild_without_a_map.c, grandchild_without_a_map.g'),
              remedy: expect.stringContaining('phxsql config set mysqld.innodb_native_foreign_keys=ON'),
            }
          : { level: 'ok' },
      );
      if (!logsCascades) return;
      await cluster.cli(['config', 'set', 'mysqld.innodb_native_foreign_keys=ON']);
      await cluster.cli(['config', 'apply']);
      expect(await cluster.cli(['doctor', '--all'])).toContain('InnoDB runs the cascades');
      expect(await cluster.cli(['doctor'])).not.toContain('cascades');
    },
  );
});
