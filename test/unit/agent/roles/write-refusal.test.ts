import { beforeEach, expect, test } from 'vitest';
import { WriteRefusal } from '../../../../agent/roles/write-refusal.ts';
import type { AgentContext } from '../../../../agent/shared/context.ts';
import { ACCEPTS, REFUSES } from '../../../support/faults/refusal-story.ts';

let events: string[];
let isLocked: boolean;
let refusal: WriteRefusal;

/** No probe of this mysqld is answered, so the agent's loop would repeat each step. */
beforeEach(() => {
  events = [];
  isLocked = false;
  const work = async (statements: readonly string[]): Promise<readonly never[]> => {
    if (isLocked && statements.includes('SET GLOBAL read_only = ON'))
      throw Object.assign(new Error('Lock wait timeout exceeded'), { errno: 1205, sqlState: 'HY000' });
    return [];
  };
  const log = { event: (_: string, what: string) => events.push(what) };
  refusal = new WriteRefusal({
    admin: { work },
    watch: { probeNow: async () => null },
    log,
  } as unknown as AgentContext);
});

test('each refusal is logged once, however often the loop repeats it', async () => {
  for (let round = 0; round < 2; round += 1) {
    await refusal.begin([1]);
    await refusal.begin([1, 2]);
    expect(refusal.isOn).toBe(true);
    await refusal.end();
    expect(refusal.isOn).toBe(false);
  }
  expect(events).toEqual([REFUSES, ACCEPTS, REFUSES, ACCEPTS]);
});

test('a refusal that waits for a lock is logged when it takes effect', async () => {
  isLocked = true;
  await refusal.begin([1]);
  expect([refusal.isOn, events]).toEqual([true, []]);
  isLocked = false;
  await refusal.begin([1]);
  expect(events).toEqual([REFUSES]);
});

test('a refusal that never took effect has no end in the events', async () => {
  isLocked = true;
  await refusal.begin([1]);
  await refusal.end();
  expect(events).toEqual([]);
});
