import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { getPriority, tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { containerHasCpuGroup } from '../../../../node/process/cpu/cpu-priority.ts';
import { findProgram } from '../../../../node/process/launcher.ts';
import { mayRaisePriority } from '../../../support/scheduling.ts';

const NORMAL = getPriority();
const LOWERED = Math.min(19, NORMAL + 19);
const RAISED = Math.max(-20, NORMAL - 12);
const WITHOUT_PRIVILEGE = [
  ...[findProgram('prlimit')!, '--nice=0'],
  ...(process.getuid?.() === 0 ? [findProgram('setpriv')!, '--bounding-set=-sys_nice', '--inh-caps=-sys_nice'] : []),
];
const source = (path: string): string => JSON.stringify(import.meta.resolve(`../../../../${path}`));

type Step = 'calm' | 'crowded' | 'restart';

/** Takes the steps in a new supervisor whose children only sleep, and returns the nice values that result. */
function nicesAfter(prefix: readonly string[], setting: string, hasOwnGroup: boolean, steps: readonly Step[]): unknown {
  const script = `
    import { spawn } from 'node:child_process';
    import { readdirSync } from 'node:fs';
    import { getPriority } from 'node:os';
    import { Priorities } from ${source('node/process/cpu/cpu-priority.ts')};
    const start = () => spawn('sh', ['-c', 'read line']).pid;
    const pids = { supervisor: process.pid, mysqld: start(), binlogsvr: start(), agent: null, monitor: start(), proxy: [start()] };
    const priorities = new Priorities('${setting}', ${hasOwnGroup});
    for (const step of ${JSON.stringify(steps)}) {
      if (step === 'restart') pids.mysqld = start();
      else priorities.arrange(pids, step === 'crowded');
    }
    const nices = (...ids) => [...new Set(ids.map((id) => getPriority(Number(id))))];
    const lease = nices(...readdirSync('/proc/self/task'), pids.binlogsvr);
    console.log(JSON.stringify({ lease, proxy: nices(...pids.proxy), queries: nices(pids.mysqld, pids.monitor) }));
    process.exit();`;
  const [file, ...args] = [...prefix, process.execPath, '--input-type=module', '--eval', script];
  return JSON.parse(execFileSync(file!, args, { encoding: 'utf8' }));
}

const NICES = {
  unchanged: { lease: [NORMAL], proxy: [NORMAL], queries: [NORMAL] },
  lowered: { lease: [NORMAL], proxy: [Math.max(NORMAL, LOWERED - 5)], queries: [LOWERED] },
  raised: { lease: [RAISED], proxy: [Math.max(RAISED, NORMAL - 5)], queries: [NORMAL] },
};

test.each([
  { setting: 'auto', hasOwnGroup: true, steps: ['calm'], result: 'unchanged' },
  { setting: 'auto', hasOwnGroup: true, steps: ['crowded', 'calm', 'restart', 'calm'], result: 'lowered' },
  { setting: 'auto', hasOwnGroup: false, steps: ['crowded'], result: 'unchanged' },
  { setting: 'lower', hasOwnGroup: false, steps: ['crowded'], result: 'lowered' },
] as const)(
  'without privileges, $setting leaves the priorities $result after $steps (own group: $hasOwnGroup)',
  ({ setting, hasOwnGroup, steps, result }) => {
    expect(nicesAfter(WITHOUT_PRIVILEGE, setting, hasOwnGroup, steps)).toEqual(NICES[result]);
  },
);

test.skipIf(!mayRaisePriority()).each([
  { steps: ['calm'], result: 'unchanged' },
  { steps: ['crowded', 'restart', 'crowded'], result: 'raised' },
  { steps: ['crowded', 'restart', 'calm'], result: 'unchanged' },
] as const)('with CAP_SYS_NICE, the priorities are $result after $steps', ({ steps, result }) => {
  expect(nicesAfter([], 'auto', true, steps)).toEqual(NICES[result]);
});

test.each([
  { files: ['cpu.stat', 'cpu.weight'], has: true },
  { files: ['cpu.stat'], has: false },
  { files: ['cpu/cpu.shares'], has: true },
  { files: ['cpu/cpu.shares', 'cpu/release_agent'], has: false },
])('a container that sees $files has a CPU group of its own: $has', ({ files, has }) => {
  using dir = mkdtempDisposableSync(join(tmpdir(), 'phx-cgroup-'));
  mkdirSync(join(dir.path, 'cpu'));
  for (const file of files) writeFileSync(join(dir.path, file), '');
  expect(containerHasCpuGroup(dir.path)).toBe(has);
});
