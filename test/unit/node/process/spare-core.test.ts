import { spawn } from 'node:child_process';
import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { silentLogger } from '../../../../base/ports.ts';
import { coresOf, cpuLimit } from '../../../../node/process/cpu/cpu-limit.ts';
import { coresForMysqld, SpareCore } from '../../../../node/process/cpu/spare-core.ts';

const NO_LIMIT = Number.POSITIVE_INFINITY;

test.each([
  ['0::/pod/node\n', { 'pod/cpu.max': '150000 100000\n', 'pod/node/cpu.max': 'max 100000\n' }, 1.5],
  [
    '5:cpuset:/\n3:cpu,cpuacct:/docker/a\n0::/\n',
    { 'cpu/cpu.cfs_quota_us': '40000\n', 'cpu/cpu.cfs_period_us': '100000\n' },
    0.4,
  ],
  ['3:cpu:/\n', { 'cpu/cpu.cfs_quota_us': '-1\n', 'cpu/cpu.cfs_period_us': '100000\n' }, NO_LIMIT],
  ['', {}, NO_LIMIT],
])('in the groups %j with the files %j, the limit is %d cores', (groups, files, cores) => {
  using mount = mkdtempDisposableSync(join(tmpdir(), 'phx-cgroup-'));
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(mount.path, name)), { recursive: true });
    writeFileSync(join(mount.path, name), text);
  }
  expect(cpuLimit(groups, mount.path)).toBe(cores);
});

test.each([
  [1.5, false, [4, 6, 7]],
  [3, false, null],
  [3, true, [4, 6, 7]],
  [3.5, true, null],
  [NO_LIMIT, true, null],
])('with a limit of %d of four cores (crowded: %s), mysqld gets %j', (limit, isCrowded, wanted) => {
  expect(coresForMysqld({ node: 1, cores: [4, 5, 6, 7], limit, isCrowded })).toEqual(wanted);
});

const cores = coresOf(process.pid);

test.runIf(cores.length > 1)('a real process loses a core under a limit, and gets it back', async () => {
  using child = spawn('cat');
  let limit = 0.4;
  const spare = new SpareCore(1, silentLogger, () => limit);
  await spare.arrange(child.pid!, false);
  expect(coresOf(child.pid!)).toEqual(cores.toSpliced(1, 1));
  limit = NO_LIMIT;
  await spare.arrange(child.pid!, false);
  expect(coresOf(child.pid!)).toEqual(cores);
});
