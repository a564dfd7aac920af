import { expect, test } from 'vitest';
import { OldServer } from '../../../../cli/commands/standby/old-server.ts';

test("the owner of a hosted server is told what the cluster's account could not check", async () => {
  const query = () => Promise.reject(new Error('SELECT command denied'));
  const server: OldServer = Reflect.construct(OldServer, [{ query }]);
  const warnings: string[] = [];
  expect(await server.replicaFaults((warning) => warnings.push(warning))).toEqual([]);
  expect(warnings).toEqual([expect.stringMatching(/root@'%'.*SELECT command denied/)]);
});
