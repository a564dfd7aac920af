import { expect, test } from 'vitest';
import { tasksOf } from '../../../../../base/background.ts';
import { instanceId } from '../../../../../base/brands.ts';
import { silentLogger } from '../../../../../base/ports.ts';
import { StateSaver, UNSAVED_BYTES_MAX } from '../../../../../binlogsvr/core/log/state-saver.ts';
import { initialState, stateFromJson } from '../../../../../binlogsvr/core/state/state-machine.ts';
import type { LogStore, Sample, SavedState } from '../../../../../binlogsvr/core/store/store-port.ts';
import { DEFAULT_PACE } from '../../../../../binlogsvr/core/upkeep-pace.ts';
import { HandClock } from '../../../../support/fakes/hand-clock.ts';
import { UUID } from '../../log-world.ts';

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

/** A sample is due after every four values. A save takes 10 ms. */
function saving() {
  const clock = new HandClock();
  const saves: { index: number; samples: number[] }[] = [];
  const saveState = ({ appliedIndex, json }: SavedState, samples: readonly Sample[]): Promise<void> => {
    expect(stateFromJson(json).appliedIndex).toBe(appliedIndex);
    for (const { instance, json } of samples) expect(stateFromJson(json).appliedIndex).toBe(instance - 1);
    saves.push({ index: appliedIndex, samples: samples.map(({ instance }) => instance - 1) });
    return new Promise((resolve) => void clock.after(10, resolve));
  };
  const pace = { ...DEFAULT_PACE, sampleInstances: 4 };
  const saver = new StateSaver({ saveState } as LogStore, silentLogger, clock, initialState(), pace);
  const applied = (index: number, bytes = 1, isInChunk = false): void => {
    const chunk = isInChunk ? { gtid: `${UUID}:1`, firstInstance: instanceId(1), crc: 0 } : null;
    saver.applied({ ...initialState(), appliedIndex: instanceId(index), chunk }, bytes, clock.now());
  };
  const close = () => Promise.all([saver.close(clock.now()), clock.pass(20)]);
  return { clock, saver, saves, applied, close };
}

test('A sample is taken after enough values or bytes, and never in the middle of a transaction.', async () => {
  const { saves, applied, close } = saving();
  for (let i = 1; i <= 16; i += 1) applied(i, i === 12 || i === 13 ? 512 * 1024 : 1, i === 8 || i === 9);
  await close();
  expect(saves).toEqual([{ index: 16, samples: [4, 10, 13] }]);
});

test('The state is saved after 256 small values, one save at a time, and once more when the log closes.', async () => {
  const { saver, saves, applied, close } = saving();
  for (let i = 1; i <= 600; i += 1) applied(i);
  expect([saves.length, saver.savedIndex]).toEqual([1, 256]);
  await close();
  await close();
  expect(saves.map(({ index, samples }) => [index, samples.length])).toEqual([
    [256, 64],
    [600, 86],
  ]);
});

test('A last value is saved soon, or when the log closes, and only once.', async () => {
  const { clock, saver, saves, applied, close } = saving();
  applied(1);
  for (const count of [0, 1, 1, 1]) {
    await clock.pass(400);
    saver.tick(clock.now());
    expect(saves).toHaveLength(count);
  }
  await clock.pass(1000);
  applied(2);
  applied(3);
  await close();
  expect(saves.map(({ index }) => index)).toEqual([1, 2, 3]);
});

test('Nothing from before a snapshot is saved after it.', async () => {
  const { saver, saves, applied, close } = saving();
  for (let i = 1; i <= 5; i += 1) applied(i);
  saver.installed({ ...initialState(), appliedIndex: instanceId(100) });
  expect(saver.savedIndex).toBe(100);
  await close();
  applied(101);
  await close();
  expect(saves).toEqual([{ index: 101, samples: [] }]);
});
