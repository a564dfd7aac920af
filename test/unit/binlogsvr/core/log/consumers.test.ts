import { expect, test, vi } from 'vitest';
import { instanceId } from '../../../../../base/brands.ts';
import { Consumers, nextAfter, RESUME_MS } from '../../../../../binlogsvr/core/log/consumers.ts';
import { HandClock } from '../../../../support/fakes/hand-clock.ts';
import { stateAt } from './stored-log.ts';

function dumpPort() {
  const clock = new HandClock();
  const consumers = new Consumers({ clock, store: {} as never, state: () => stateAt(0) });
  const attach = (user: string, index: number) => {
    const position = () => ({ ...stateAt(0), appliedIndex: instanceId(dump.index) });
    const dump = { user, index, address: '', serverId: 7, close: vi.fn() };
    const attached = consumers.attach({ ...dump, position });
    return Object.assign(dump, { leave: () => attached[Symbol.dispose]() });
  };
  const pass = (ms: number): void => {
    clock.mono += ms;
    consumers.note(clock.now());
  };
  return { consumers, attach, pass, next: (user: string) => consumers.needsOf(user).map(({ next }) => next) };
}

test('A consumer in the middle of a transaction needs the log from its first chunk on.', () => {
  const chunk = { gtid: '', firstInstance: instanceId(7), crc: 0 };
  expect([nextAfter(stateAt(9)), nextAfter({ ...stateAt(9), chunk })]).toEqual([10, 7]);
});

test('A consumer may resume where it was two minutes ago, or where it started.', () => {
  const { consumers, attach, pass } = dumpPort();
  const dump = attach('tool', 0);
  for (let step = 1; step <= 30; step += 1) {
    dump.index = step;
    pass(RESUME_MS / 12);
    expect(consumers.needsOf('tool')).toEqual([{ next: step + 1, resume: Math.max(0, step - 12) + 1 }]);
  }
});

test('A consumer that has left counts beside the others of its account for a while, or until it returns.', () => {
  const { attach, pass, next } = dumpPort();
  const [first, second] = [attach('tool', 10), attach('tool', 20), attach('other', 30)];
  first.leave();
  pass(29_999);
  expect([next('tool'), next('other')]).toEqual([[21, 11], [31]]);
  pass(1);
  expect(next('tool')).toEqual([21]);
  second.leave();
  attach('tool', 25);
  expect(next('tool')).toEqual([26]);
});

test('An account that is disconnected leaves no position behind, and the others stay.', () => {
  const { consumers, attach, next } = dumpPort();
  const dumps = [attach('tool', 10), attach('tool', 20), attach('other', 30)] as const;
  dumps[0].leave();
  expect(consumers.disconnect('tool')).toBe(1);
  dumps[1].leave();
  expect(dumps.map(({ close }) => close.mock.calls.length)).toEqual([0, 1, 0]);
  expect([next('tool'), next('other')]).toEqual([[], [31]]);
});
