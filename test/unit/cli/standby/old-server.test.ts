import { expect, test } from 'vitest';
import { OldServer } from '../../../../cli/commands/standby/old-server.ts';

test("the owner of a hosted server is told what the cluster's account could not check", async () => {
  const query = async (sql: string) => {
    if (sql.includes(' FROM ')) throw new Error('SELECT command denied');
    return [{ id: 1, skips: 'OFF' }];
  };
  const server: OldServer = Reflect.construct(OldServer, [{ query }]);
  const warnings: string[] = [];
  expect(await server.replicaFaults((warning) => warnings.push(warning))).toEqual([]);
  expect(warnings).toEqual([
    expect.stringMatching(/no replication filter.*SELECT command denied/),
    expect.stringMatching(/root@'%'.*SELECT command denied/),
  ]);
});
