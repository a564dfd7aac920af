import { expect, test } from 'vitest';
import { tasksOf } from '../../../../../base/background.ts';
import { instanceId } from '../../../../../base/brands.ts';
import { silentLogger } from '../../../../../base/ports.ts';
import { StateSaver, UNSAVED_BYTES_MAX } from '../../../../../binlogsvr/core/log/state-saver.ts';
import { initialState } from '../../../../../binlogsvr/core/state/state-machine.ts';
import type { LogStore } from '../../../../../binlogsvr/core/store/store-port.ts';
import { HandClock } from '../../../../support/fakes/hand-clock.ts';

test('During a bulk load the state is saved by the bytes applied, however little time passes.', async () => {
  const saved: number[] = [];
  const store: Pick<LogStore, 'saveState'> = { saveState: async ({ appliedIndex }) => void saved.push(appliedIndex) };
  const clock = new HandClock();
  const saver = new StateSaver(store as LogStore, silentLogger, clock, initialState());
  for (let i = 1; i <= 13; i += 1) {
    saver.applied({ ...initialState(), appliedIndex: instanceId(i) }, UNSAVED_BYTES_MAX / 4, clock.now());
    await clock.pass(1);
  }
  expect(saved).toEqual([4, 8, 12]);
});

test('A state that can no longer be saved is a task that keeps failing.', async () => {
  const store: Pick<LogStore, 'saveState'> = { saveState: () => Promise.reject(new Error('the disk is read-only')) };
  const clock = new HandClock();
  const saver = new StateSaver(store as LogStore, silentLogger, clock, initialState());
  for (let i = 1; i <= 7; i += 1) {
    saver.applied({ ...initialState(), appliedIndex: instanceId(i) }, UNSAVED_BYTES_MAX, clock.now());
    await clock.pass(10_000);
  }
  expect(tasksOf(clock).failing).toEqual([{ task: 'state_save', reason: 'the disk is read-only' }]);
});
