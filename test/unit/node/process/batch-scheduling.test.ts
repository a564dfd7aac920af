import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { silentLogger } from '../../../../base/ports.ts';
import { batchScheduling } from '../../../../node/process/cpu/batch-scheduling.ts';
import { Launcher } from '../../../../node/process/launcher.ts';
import { policyOf, SCHED_BATCH } from '../../../support/scheduling.ts';
import { Arena } from './fake/events.ts';

const COMMAND = {
  file: '/bin/sh',
  args: ['-c', 'echo "$$ $WORD $1"; read line', 'sh', '--pid'],
  env: { WORD: 'kept' },
};

test('a command runs under SCHED_BATCH, and keeps its pid, environment and options', async () => {
  await using arena = new Arena();
  const child = new Launcher(arena.dir, silentLogger).spawn(batchScheduling(silentLogger)(COMMAND), 'pipe');
  const [line] = await once(child.stdout!, 'data');
  expect(String(line)).toBe(`${child.pid} kept --pid\n`);
  expect(policyOf(child.pid)).toBe(SCHED_BATCH);
});

test.each([
  { script: null, reason: 'chrt (util-linux) is not installed' },
  { script: 'echo "Operation not permitted" >&2; exit 1', reason: 'Operation not permitted' },
  { script: 'ulimit -c 0; kill -SYS $$', reason: 'chrt ended with SIGSYS' },
])('a command is left unchanged, with a warning: $reason', async ({ script, reason }) => {
  await using arena = new Arena();
  const chrt = join(arena.dir, 'chrt');
  writeFileSync(chrt, `#!/bin/sh\n${script}\n`, { mode: 0o700 });
  const warn = vi.fn();
  expect(batchScheduling({ warn }, script === null ? null : chrt)(COMMAND)).toBe(COMMAND);
  expect(warn).toHaveBeenCalledExactlyOnceWith(expect.stringContaining('batch_scheduling'), { reason });
});
