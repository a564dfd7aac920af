import { expect, it } from 'vitest';
import { StatusChecker } from '../../../../chaos/checkers/status.ts';
import type { HistoryEvent, StatusEvent } from '../../../../chaos/history/event.ts';
import { parseLine } from '../../../../chaos/history/parse.ts';

const ns = (seconds: number): number => Math.round(seconds * 1e9);

function poll(asked: number, answered: number, more: Partial<StatusEvent> = {}): StatusEvent {
  const said = { severity: 'ok', text: 'The cluster is healthy.', alarms: [] } as const;
  return { type: 'status', time: ns(answered), took: ns(answered - asked), ...said, ...more };
}

/** The load ends at 60 s. */
function judge(writes: readonly number[], ...polls: StatusEvent[]): readonly string[] {
  const checker = new StatusChecker();
  const beats = writes.map((time): HistoryEvent => ({ type: 'heartbeat', time: ns(time), port: 'rw:1', took: 1 }));
  const events: HistoryEvent[] = [...beats, ...polls, { type: 'end', time: ns(60), interrupted: false }];
  for (const event of events) checker.event(parseLine(JSON.stringify(event), 1)!);
  return checker.finish();
}

/** Writes stop from 40 s to 55 s. */
const WRITES = [55, 38, 40, 59];

it('"Healthy" in the middle of an outage is found, once for each outage.', () => {
  expect(judge(WRITES, poll(45, 45.1), poll(46, 46.1))).toEqual([
    'no write was acknowledged from 40.000 s to 55.000 s, but at 45.100 s the status said: The cluster is healthy.',
  ]);
});

it('An outage that lasts until the end of the load is judged too.', () => {
  expect(judge([40], poll(50, 50.1))).toHaveLength(1);
});

it.each([
  ['says that writes are stopped', poll(45, 45.1, { severity: 'critical' })],
  ['comes before the outage can be noticed', poll(43.9, 44)],
  ['was sent before that, and is answered late', poll(43, 48)],
  ['is answered when the clients are about to return', poll(49, 53.5)],
  ['comes before the first write', poll(20, 20.1)],
  ['comes after the load has ended', poll(70, 70.1)],
])('A poll is not blamed if it %s.', (_, event) => {
  expect(judge([...WRITES, 90], event)).toEqual([]);
});

it('Each alarm about data is found once, also after the load has ended.', () => {
  const alarmed = (time: number) => poll(time, time, { severity: 'warning', alarms: ['Node 2 cannot read d.t.'] });
  expect(judge(WRITES, alarmed(70), alarmed(71))).toEqual([
    'at 70.000 s the status raised an alarm about data: Node 2 cannot read d.t.',
  ]);
});

it('A poll without its alarms is no valid line of a history.', () => {
  expect(() => parseLine(JSON.stringify({ ...poll(1, 2), alarms: undefined }), 7)).toThrow(/line 7: alarms/);
});
