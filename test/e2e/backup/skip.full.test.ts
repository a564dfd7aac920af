// A restore names a transaction that no applier can get past, and leaves it out only when it is told to.

import { existsSync, mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { TestCluster } from '../../support/cluster.ts';
import { FULL } from '../../support/tier.ts';
import { phxsql } from './commands.ts';

test.runIf(FULL)('restore offers --skip-gtid for a transaction that it cannot apply', async () => {
  using work = mkdtempDisposableSync(join(tmpdir(), 'phx-skip-'));
  const [target, dir, offset] = [join(work.path, 'target'), join(work.path, 'restored'), TestCluster.nextOffset()];
  await using cluster = await TestCluster.start();
  const { rw } = await cluster.master();
  await cluster.cli(['backup', 'create', '--to', target]);
  const { gtid: inBackup } = await cluster.converged();
  // An applier looks for the row in the spatial index, and never finds it.
  await cluster.sql(
    rw,
    `CREATE DATABASE d; USE d; CREATE TABLE t (id INT, g POINT NOT NULL SRID 0, SPATIAL KEY (g));
     INSERT INTO t VALUES (1, POINT(1, 1)), (2, POINT(2, 2));
     DELETE FROM t WHERE id = 1; DELETE FROM t WHERE id = 2; INSERT INTO t VALUES (3, POINT(3, 3))`,
  );
  await cluster.converged();
  expect(new Set(await cluster.checksums('d')).size).toBe(1);
  await cluster.cli(['backup', 'archive', '--to', target]);
  await cluster.cli(['cluster', 'stop']);

  const restore = (...args: string[]) =>
    phxsql('restore', '--from', target, '--dir', dir, '--port-offset', String(offset), ...args);
  const refused = async (...args: string[]): Promise<string> => {
    const { code, stderr } = await restore(...args);
    expect([code, existsSync(dir)], stderr).toEqual([1, false]);
    return stderr;
  };
  const offered = (text: string): string =>
    /cannot apply [\w:-]+ \(error 1032\).*--skip-gtid (\S+)/s.exec(text)?.[1] ?? text;
  expect(await refused('--skip-gtid', 'all')).toContain("'all' is not a set of GTIDs");
  expect(await refused('--skip-gtid', inBackup)).toMatch(/backup \S+ holds those changes/);
  expect(await refused('--skip-gtid', inBackup.replace(/:.*/, ':9999'))).toContain('because the restore ends with');
  const first = offered(await refused());
  const both = offered(await refused('--skip-gtid', first));
  const second = String(GtidSet.parse(both).subtract(GtidSet.parse(first)));
  const { code, stderr } = await restore('--skip-gtid', first, '--skip-gtid', second);
  expect([code, stderr]).toEqual([0, expect.stringContaining(`the changes of ${both} have been left out`)]);
  await using restored = TestCluster.at(dir, offset);
  await restored.resume();
  expect(await restored.adminQuery(1, 'SELECT id FROM d.t ORDER BY id')).toEqual([{ id: 1 }, { id: 2 }, { id: 3 }]);
});
