import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { parseStopPoint } from '../../../../backup/archive/stop-point.ts';
import { parseTime } from '../../../../backup/archive/typed-time.ts';

const NOW = Date.parse('2026-11-10T16:00:00Z');

describe('a time as people type it', () => {
  it.each([
    ['2026-01-31 14:05:30', '2026-01-31T14:05:30Z', true],
    [' 2026-01-31  14:05 ', '2026-01-31T14:05:00Z', true],
    ['2026-01-31T14:05:30.250', '2026-01-31T14:05:30.250Z', true],
    ['2026-01-31 14:05:30.250123', '2026-01-31T14:05:30.250Z', true],
    ['2026/01/31 14:05', '2026-01-31T14:05:00Z', true],
    ['2026-01-31', '2026-01-31T00:00:00Z', true],
    ['14:05', '2026-11-10T14:05:00Z', true],
    ['yesterday 2:05pm', '2026-11-09T14:05:00Z', true],
    ['yesterday', '2026-11-09T00:00:00Z', true],
    ['Jan 31 2026 14:05', '2026-01-31T14:05:00Z', true],
    ['2026-01-31T14:05:30Z', '2026-01-31T14:05:30Z', false],
    ['2026-01-31 14:05:30Z', '2026-01-31T14:05:30Z', false],
    ['2026-01-31 14:05:30.250 UTC', '2026-01-31T14:05:30.250Z', false],
    ['2026-01-31 15:05:30+01:00', '2026-01-31T14:05:30Z', false],
    ['2026-01-31 09:05:30 -0500', '2026-01-31T14:05:30Z', false],
    ['2026-01-31 15:05 CET', '2026-01-31T14:05:00Z', false],
    ['Sat Jan 31 14:05:30 UTC 2026', '2026-01-31T14:05:30Z', false],
    ['2026-07-31 16:05 Europe/Berlin', '2026-07-31T14:05:00Z', false],
    ['00:30 Asia/Tokyo', '2026-11-10T15:30:00Z', false],
    ['10m', '2026-11-10T15:50:00Z', false],
    ['10 minutes ago', '2026-11-10T15:50:00Z', false],
    ['2 days ago', '2026-11-08T16:00:00Z', false],
    ['now', '2026-11-10T16:00:00Z', false],
    ['2026-01-22 09:55:22 -05:00', '2026-01-22T14:55:22Z', false],
    ['2026-01-22 09:55:22.5', '2026-01-22T09:55:22.500Z', true],
    ['09:55:22.5', '2026-11-10T09:55:22.500Z', true],
    ['2026-01-22 09:55:22.05 CET', '2026-01-22T08:55:22.050Z', false],
    ['2026-01-22 09:55:22.123456 CET', '2026-01-22T08:55:22.123Z', false],
    ['2026-01-22t09:55:22,999999999z', '2026-01-22T09:55:22.999Z', false],
    ['2026-01-22 09:55:22-03', '2026-01-22T12:55:22Z', false],
    ['2026-01-22 09:55:22.5 Europe/Berlin', '2026-01-22T08:55:22.500Z', false],
    ["'2026-01-22 09:55:22'", '2026-01-22T09:55:22Z', true],
    ['#260122  9:55:22', '2026-01-22T09:55:22Z', true],
    ['20260122095522', '2026-01-22T09:55:22Z', true],
    ['20260122T095522Z', '2026-01-22T09:55:22Z', false],
    ['1769868330250123', '2026-01-31T14:05:30.250Z', false],
    ['1769868330.001', '2026-01-31T14:05:30.001Z', false],
    ['@1769868330', '2026-01-31T14:05:30Z', false],
  ])('reads %j', (text, moment, assumed) => {
    const { ms, note } = parseTime(text, NOW);
    expect([new Date(ms), note.includes('UTC was assumed')]).toEqual([new Date(moment), assumed]);
  });

  it.each([
    ['', 'Cannot read'],
    ['before the drop', 'Cannot read'],
    ['2026-02-30 10:00', 'Cannot read'],
    ['2026-01-31 25:00', 'Cannot read'],
    ['2026-01-31 14:05 Berlin', 'Cannot read'],
    ['2026-01-31 14:05 +25:00', 'no such date, time or offset'],
    ['01/02/2026 10:00', 'day and month'],
    ['2026-01-31 14:05 Europe/Atlantis', 'no time zone named'],
    ['2026-10-25 02:30 Europe/Berlin', 'clocks were changed'],
    ['17:00', 'in the future'],
  ])('refuses %j', (text, why) => {
    expect(() => parseTime(text, NOW)).toThrow(why);
  });

  it('reads every moment back from RFC 3339 with any offset and any number of digits', async () => {
    const property = fc.property(
      fc.integer({ min: 1e12, max: NOW }),
      fc.integer({ min: -14 * 60, max: 14 * 60 }),
      fc.integer({ min: 1, max: 9 }),
      fc.constantFrom('T', ' '),
      fc.constantFrom('', ' '),
      (ms, offset, digits, beforeTime, beforeZone) => {
        const local = new Date(ms + offset * 60_000).toISOString().slice(0, -1).padEnd(29, '7');
        const zone = (offset < 0 ? '-' : '+') + new Date(Math.abs(offset) * 60_000).toISOString().slice(11, 16);
        const text = local.slice(0, 20 + digits).replace('T', beforeTime) + beforeZone + zone;
        expect(parseTime(text, NOW).ms).toBe(ms - (ms % 10 ** Math.max(0, 3 - digits)));
      },
    );
    await fc.assert(property, { seed: 1, numRuns: 500 });
  });

  it('takes one stop point, and one transaction as a GTID', () => {
    expect(() => parseStopPoint({ toTime: '10m', toGtid: 'x' })).toThrow('only one');
    expect(() => parseStopPoint({ beforeGtid: '11e79a41-e5a4-11f1-b90f-02fc00000001:1-5' })).toThrow('one transaction');
  });
});
