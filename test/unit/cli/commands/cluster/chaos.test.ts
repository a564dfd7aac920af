import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { NodePids } from '../../../../../base/messages/ipc.ts';
import { testCluster } from '../../../../../cli/commands/cluster/chaos.ts';
import { pidsOf } from '../../../../../cli/running-target.ts';

describe('the cluster that phxsql chaos is run against', () => {
  let dir: string;
  beforeEach(() => {
    dir = mkdtempSync(join(tmpdir(), 'phx-mark-'));
    writeFileSync(join(dir, 'secret'), 'a'.repeat(64));
    chmodSync(join(dir, 'secret'), 0o600);
  });
  afterEach(() => rmSync(dir, { recursive: true, force: true }));

  const configWith = (mark: string): string => {
    const file = join(dir, 'node.toml');
    const head = 'cluster = "c"\nnode = 1\ndata_dir = "data"\nsecret_file = "secret"\n';
    writeFileSync(file, `${head}[[nodes]]\nid = 1\nhost = "127.0.0.1"\n${mark}`);
    return file;
  };

  it.each(['', '[chaos]\n', '[chaos]\nallow = false\n'])(
    'is refused with the settings %j, which do not allow chaos',
    (mark) => {
      const config = configWith(mark);
      expect(() => testCluster({ dir: '', config })).toThrow(`not marked as a test cluster: ${config}`);
    },
  );

  it('is accepted if its configuration allows chaos', () => {
    const config = configWith('[chaos]\nallow = true\n');
    expect(testCluster({ dir: '', config })).toEqual({
      passwordFile: join(dir, 'data', 'root.password'),
      dir: null,
      leaseMs: 3000,
      tls: null,
      consistency: 'global',
    });
  });

  it('is spared the demand for linearizable reads on replicas only if it has chosen "session"', () => {
    const config = configWith('[chaos]\nallow = true\n[split]\nconsistency = "session"\n');
    expect(testCluster({ dir: '', config }).consistency).toBe('session');
  });

  it('is refused if its directory holds no cluster', () => {
    expect(() => testCluster({ dir })).toThrow(/contains secret, but no cluster.json/);
  });
});

describe('the processes that a fault sends its signal to', () => {
  const pids: NodePids = { supervisor: 1, mysqld: 2, binlogsvr: 3, agent: null, sync: 3, monitor: null, proxy: [5, 6] };
  it.each([
    ['node', [1, 2, 3, 5, 6]],
    ['proxy', [5, 6]],
    ['mysqld', [2]],
    ['agent', []],
  ] as const)('%s', (kind, expected) => {
    expect(pidsOf(pids, kind)).toEqual(expected);
  });
});
