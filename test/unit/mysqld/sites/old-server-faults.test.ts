import { expect, test } from 'vitest';
import { oldServerFaults, setupOf } from '../../../../mysqld/old-server-faults.ts';

const UTC = { time_zone: 'SYSTEM', system_time_zone: 'UTC', server_id: '1' };

const serverWith =
  (variables: Record<string, string>, times = 'noon', filters: readonly string[] | Error = []) =>
  async (sql: string) => {
    if (sql.includes('CONVERT_TZ')) return [{ times }];
    if (!sql.includes('FILTER'))
      return Object.entries({ ...UTC, ...variables }).map(([name, value]) => ({ Variable_name: name, Value: value }));
    if (filters instanceof Error) throw filters;
    return filters.map((name) => ({ name }));
  };

async function faultsOf(oldServer: ReturnType<typeof serverWith>, isOldServerInUse = false, warn = (_: string) => {}) {
  const faults = await oldServerFaults({ master: await setupOf(serverWith({})), oldServer, isOldServerInUse, warn });
  return faults.map(({ todo }) => todo);
}

test('a zone counts by its times, and not by its name', async () => {
  expect(await faultsOf(serverWith({ time_zone: '+00:00' }))).toEqual([]);
  expect(await faultsOf(serverWith({ system_time_zone: 'CET' }, 'one'))).toEqual(["SET PERSIST time_zone = '+00:00'"]);
});

test('the side that applications use has the right settings', async () => {
  const server = serverWith({ div_precision_increment: '8' });
  expect(await faultsOf(server, true)).toEqual(['run `phxsql config set div_precision_increment=8`']);
  expect(await faultsOf(server, false)).toEqual(['SET PERSIST div_precision_increment = 4']);
});

test.each([
  [serverWith({ replica_exec_mode: 'IDEMPOTENT' }), /replica_exec_mode = STRICT/],
  [serverWith({ default_storage_engine: 'MyISAM' }), /default_storage_engine = InnoDB/],
  [serverWith({ replica_skip_errors: '1062' }), /restart it/],
  [serverWith({ server_id: '1002' }), /server_id = 1/],
  [serverWith({}, 'noon', ['REPLICATE_DO_DB']), /CHANGE REPLICATION FILTER/],
])('a server that would leave changes out is refused (%#)', async (server, todo) => {
  expect(await faultsOf(server)).toEqual([expect.stringMatching(todo)]);
});

test("the owner of a hosted server is told if the cluster's account cannot read the filters", async () => {
  const warnings: string[] = [];
  const server = serverWith({}, 'noon', new Error('SELECT command denied'));
  expect(await faultsOf(server, false, (warning) => void warnings.push(warning))).toEqual([]);
  expect(warnings).toEqual([expect.stringMatching(/no replication filter.*SELECT command denied/)]);
});
