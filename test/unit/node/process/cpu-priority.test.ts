import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { getPriority, tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { containerHasCpuGroup } from '../../../../node/process/cpu-priority.ts';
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

/** Applies each of the settings in turn in a new process, and returns the nice values that result. */
function nicesAfter(prefix: readonly string[], settings: readonly string[], hasOwnGroup: boolean): unknown {
  const script = `
    import { execFileSync } from 'node:child_process';
    import { readdirSync } from 'node:fs';
    import { getPriority } from 'node:os';
    import { arrangePriorities } from ${source('node/process/cpu-priority.ts')};
    const priorities = ${JSON.stringify(settings)}.map((each) => arrangePriorities(each, { info() {} }, ${hasOwnGroup})).at(-1);
    const { file, args } = priorities.queries({ file: ${JSON.stringify(findProgram('nice'))}, args: [] });
    const supervisor = [...new Set(readdirSync('/proc/self/task').map((thread) => getPriority(Number(thread))))];
    console.log(JSON.stringify({ supervisor, mysqld: Number(execFileSync(file, args)) }));`;
  const [file, ...args] = [...prefix, process.execPath, '--input-type=module', '--eval', script];
  return JSON.parse(execFileSync(file!, args, { encoding: 'utf8' }));
}

test.each([
  { setting: 'auto', hasOwnGroup: true, mysqld: LOWERED },
  { setting: 'auto', hasOwnGroup: false, mysqld: NORMAL },
  { setting: 'lower', hasOwnGroup: false, mysqld: LOWERED },
  { setting: 'off', hasOwnGroup: true, mysqld: NORMAL },
])(
  'without privileges, $setting gives mysqld nice $mysqld (own group: $hasOwnGroup)',
  ({ setting, hasOwnGroup, mysqld }) => {
    expect(nicesAfter(WITHOUT_PRIVILEGE, [setting], hasOwnGroup)).toEqual({ supervisor: [NORMAL], mysqld });
  },
);

test.skipIf(!mayRaisePriority()).each([
  { settings: ['auto', 'auto'], supervisor: RAISED },
  { settings: ['auto', 'off'], supervisor: NORMAL },
])('with CAP_SYS_NICE, $settings leaves mysqld as it was', ({ settings, supervisor }) => {
  expect(nicesAfter([], settings, false)).toEqual({ supervisor: [supervisor], mysqld: NORMAL });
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
