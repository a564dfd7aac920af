import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, describe, expect, it, vi } from 'vitest';
import type { HistoryEvent } from '../../../chaos/history/event.ts';
import { HistoryWriter } from '../../../chaos/history/write.ts';
import { inflict } from '../../../chaos/run/inflict.ts';
import type { Planned } from '../../../chaos/run/schedule.ts';
import type { Means } from '../../../chaos/target/target.ts';
import { eventually } from '../../support/wait.ts';

const dir = mkdtempSync(join(tmpdir(), 'phx-inflict-'));
afterAll(() => rmSync(dir, { recursive: true, force: true }));
afterEach(() => vi.restoreAllMocks());
let files = 0;

/** Runs a schedule of [kind, begin, end] and returns the events that it wrote to the history. */
async function inflicted(
  faults: readonly (readonly [string, number, number])[],
  means: Means,
  isUndecided = (): boolean => false,
): Promise<readonly HistoryEvent[]> {
  const events: HistoryEvent[] = [];
  const header = { seed: 1, target: 'fake', startedAt: '' };
  const writer = new HistoryWriter(join(dir, `${files++}.jsonl`), header, (event) => events.push(event));
  const schedule = faults.map(([kind, beginMs, endMs], i): Planned => {
    return { id: i + 1, kind, beginMs, endMs, who: 'any', draw: i };
  });
  const target = {
    name: 'fake',
    credentials: { user: '', password: '' },
    means,
    endpoints: () => [],
    heal: async () => {},
    view: async () => ({ master: 1, epoch: 1, nodes: [{ id: 1, well: true, state: 'master', executed: '' }] }),
  };
  await inflict({ target, schedule, writer, isUndecided, say: () => {} });
  await writer.close();
  return events;
}

describe('a fault that is late', () => {
  it('lasts as long as planned from when it has begun', async () => {
    const began = performance.now();
    let slowAt = 0;
    let fastAt = 0;
    const slow = async (_: number, delayMs: number): Promise<void> => {
      if (delayMs === 0) fastAt = performance.now();
      else slowAt = await eventually('it is late', () => performance.now() > began + 200 && performance.now());
    };
    await inflicted([['slow-links', 0, 100]], { slow });
    expect(fastAt - slowAt).toBeGreaterThan(95);
  });

  it('does not begin any more long after the schedule is over', async () => {
    let now = 0;
    vi.spyOn(performance, 'now').mockImplementation(() => now);
    const restartAll = async (): Promise<void> => {
      now += 60_000;
    };
    const events = await inflicted(
      [
        ['restart-all', 0, 0],
        ['restart-all', 0, 0],
      ],
      { restartAll },
    );
    expect(events.filter(({ type }) => type === 'missed')).toMatchObject([
      { id: 2, why: 'the run ended before this fault was due' },
    ]);
  });
});

describe('a fault during which writes have stopped', () => {
  it('lasts until the pause is decided, and the next fault waits', async () => {
    // With a clock that stands still, the timers fire in the order of the schedule on a busy machine too.
    vi.spyOn(performance, 'now').mockReturnValue(0);
    const did: string[] = [];
    const note = (what: string) => async (): Promise<void> => void did.push(what);
    const means = { freeze: note('freeze'), thaw: note('thaw'), restartAll: note('restart') };
    const isUndecided = (): boolean => did.push('look') < 6;
    await inflicted(
      [
        ['restart-all', 0, 0],
        ['pause-node', 0, 1],
        ['restart-all', 250, 250],
      ],
      means,
      isUndecided,
    );
    expect(did.slice(1)).toEqual(['freeze', 'look', 'look', 'look', 'look', 'thaw', 'restart']);
  });

  it('sometimes ends on time anyway', async () => {
    const events = await inflicted([['pause-node', 0, 1]], {}, () => true);
    expect(events.slice(1)).toMatchObject([{ phase: 'begin', harm: { down: [1] } }, { phase: 'end' }]);
  });
});
