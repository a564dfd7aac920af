import { join } from 'node:path';
import { expect, test } from 'vitest';
import { TestCluster } from '../../support/cluster.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { Crowd } from '../../support/workloads/crowd.ts';

const MAX_CONNECTIONS = 30;

test.runIf(FULL)(
  'Backups, verify and a re-clone work while clients have used up max_connections on every node.',
  { timeout: 400_000 },
  async () => {
    await using cluster = await TestCluster.start({ config: `[mysqld]\nmax_connections = ${MAX_CONNECTIONS}` });
    await cluster.sql(
      (await cluster.master()).rw,
      'CREATE DATABASE shop; CREATE TABLE shop.t (id INT PRIMARY KEY); INSERT INTO shop.t VALUES (1), (2)',
    );

    // An earlier release created the accounts without the privilege for the administrative port.
    const revoke = 'REVOKE SERVICE_CONNECTION_ADMIN ON *.* FROM phxsql_clone, phxsql_verify';
    await cluster.adminQuery((await cluster.master()).id, revoke);
    await cluster.converged();
    await cluster.cli(['verify']);
    await cluster.cli(['switchover']);

    const { nodes, epoch } = await cluster.converged();
    const master = (await cluster.master()).id;
    const replica = nodes.find(({ id }) => id !== master)!;
    const observer = await cluster.admin(master);
    {
      await using crowds = new AsyncDisposableStack();
      for (const { mysql } of nodes) {
        const crowd = crowds.use(new Crowd(cluster, mysql, MAX_CONNECTIONS + 5));
        await eventually('mysqld refuses clients', () => crowd.refused.some((said) => /^1040/.test(said)));
      }

      await cluster.cli(['verify']);
      const target = join(cluster.dir, 'backups');
      await cluster.cli(['backup', 'create', '--to', target, '--node', String(master)]);
      expect(JSON.parse(await cluster.cli(['backup', 'list', '--from', target, '--json']))).toMatchObject([
        { state: 'complete' },
      ]);
      const [limit] = await observer.query('SELECT @@GLOBAL.max_connections AS most');
      expect(limit).toEqual([{ most: MAX_CONNECTIONS }]);
      await cluster.cli(['node', 'restart', String(replica.id), '--new-data']);
    }
    observer.destroy();
    expect(await cluster.converged()).toMatchObject({ master, epoch });
    expect(await cluster.adminQuery(replica.id, 'SELECT id FROM shop.t')).toEqual([{ id: 1 }, { id: 2 }]);
  },
);
