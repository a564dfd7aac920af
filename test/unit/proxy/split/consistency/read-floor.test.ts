// Tests proxy/split/consistency/read-floor.ts.

import { describe, expect, it, onTestFinished } from 'vitest';
import { switchOff } from '../../../../../base/rules.ts';
import { systemClock } from '../../../../../base/system/system-clock.ts';
import { LogPosition } from '../../../../../proxy/split/consistency/log-position.ts';
import { readFloorFor } from '../../../../../proxy/split/consistency/read-floor.ts';
import { Watermark } from '../../../../../proxy/split/consistency/watermark.ts';
import { until } from '../../fakes.ts';

const uuid = (n: number): string => `00000000-0000-0000-0000-${String(n).padStart(12, '0')}`;

describe('the floor of consistency = "session"', () => {
  it('asks the log only after tables were locked, until a majority has answered', async () => {
    const answers = [null, `${uuid(1)}:1-5`];
    const position: LogPosition = new LogPosition(systemClock, (ticket) => position.answered(ticket, answers.shift()!));
    const floor = readFloorFor('session', position, null);
    expect(floor.current()).toBe(Watermark.NONE);
    floor.tableLocks.take();
    floor.tableLocks.release();
    floor.tableLocks.poll();
    expect([floor.current(), await floor.fetch(), floor.current()]).toEqual([null, null, null]);
    const end = await floor.fetch();
    expect(end?.beyond(Watermark.NONE)).toBe(`${uuid(1)}:5`);
    expect(floor.current()).toBe(end);
  });
});

describe('the position of the log', () => {
  /** Returns what a read gets that arrives while a request is in flight, when the log grows meanwhile. */
  async function positionOfLateRead(): Promise<string | undefined> {
    const tickets: number[] = [];
    const position = new LogPosition(systemClock, (ticket) => tickets.push(ticket));
    const early = [position.fetch(), position.fetch()];
    await until(() => tickets.length > 0, 'a request');
    const late = position.fetch();
    expect(tickets).toEqual([1]);
    position.answered(1, `${uuid(1)}:1-5`);
    position.answered(2, `${uuid(1)}:1-6`);
    for (const each of early) expect((await each)?.beyond(Watermark.NONE)).toBe(`${uuid(1)}:5`);
    return (await late)?.beyond(Watermark.NONE);
  }

  it('comes from a request that was sent after the read arrived', async () => {
    expect(await positionOfLateRead()).toBe(`${uuid(1)}:6`);
  });

  it('is too old without that rule', async () => {
    onTestFinished(switchOff('log-position-is-asked-after'));
    expect(await positionOfLateRead()).toBe(`${uuid(1)}:5`);
  });
});
