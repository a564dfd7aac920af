import { appendFileSync, mkdirSync, mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { Cluster } from '../../../../cli/local/cluster-dir.ts';
import { watchRefusals } from '../../../../cli/local/node-refusals.ts';

test('a start names each new refusal once, and gives up when all nodes have repeated theirs', () => {
  using dir = mkdtempDisposableSync(join(tmpdir(), 'phx-refusals-'));
  let pid = 0;
  const refuse = (node: number): void => {
    const logs = join(dir.path, `node-${node}`, 'log');
    mkdirSync(logs, { recursive: true });
    appendFileSync(join(logs, 'supervisor.log'), `{"msg":"trying"}\nphxsql: mysqld ${++pid} ended.\nhint: Use 8.4.\n`);
  };
  refuse(1);
  const said: string[] = [];
  const look = watchRefusals(dir.path, { nodes: [{ id: 1 }, { id: 2 }] } as unknown as Cluster, (line) =>
    said.push(line),
  );
  for (const node of [2, 2, 1, 1]) {
    expect(look()).toBeNull();
    refuse(node);
  }
  expect(look()).toMatchObject({ message: expect.stringContaining('stopped: mysqld 5 ended.'), hint: 'Use 8.4.' });
  expect(said).toEqual([
    'Node 2 has ended, and is started again: mysqld 2 ended.\nhint: Use 8.4.',
    'Node 1 has ended, and is started again: mysqld 4 ended.\nhint: Use 8.4.',
  ]);
});
