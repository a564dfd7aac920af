// Tests with real processes that work is seen, and that its absence is.

import { spawn } from 'node:child_process';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { Clock } from '../../../../base/ports.ts';
import { workOf } from '../../../../base/system/process-work.ts';
import { systemClock } from '../../../../base/system/system-clock.ts';
import { whenFrozen } from '../../../../node/process/frozen.ts';
import { eventually } from '../../../support/wait.ts';

test('a process counts as frozen only when it has not run between two looks', async () => {
  const child = spawn(process.execPath, ['-e', 'for (;;);']);
  onTestFinished(() => void child.kill('SIGKILL'));
  let look = (): void => {};
  const after: Clock['after'] = (_, fire) => {
    look = fire;
    return () => {};
  };
  const onFrozen = vi.fn();
  whenFrozen(child.pid!, { ...systemClock, after }, onFrozen);
  const before = workOf(child.pid!).processorMs;
  await eventually('it has run', () => workOf(child.pid!).processorMs > before);
  look();
  expect(onFrozen).not.toHaveBeenCalled();
  child.kill('SIGSTOP');
  await eventually('it is found frozen', () => {
    look();
    return onFrozen.mock.calls.length === 1;
  });
});
