// Reads the timestamps that programs write: MySQL, its logs, mysqlbinlog, RFC 3339 and our own output.

/** `wallMs` is the date and time as if they were UTC. `offset` is in minutes ahead of UTC, or null if none is given. */
export type ExactTime = Readonly<{ wallMs: number; offset: number | null }>;

const FRACTION = String.raw`(?:[.,](?<fraction>\d+))?`;
const ZONE = String.raw`(?: ?(?<zone>Z|UTC|GMT)? ?(?:(?<sign>[+-])(?<hours>\d\d?)(?::?(?<minutes>\d\d))?)?)`;
const CLOCK = String.raw`(?<hour>\d\d?):(?<minute>\d\d)(?::(?<second>\d\d)${FRACTION})?`;
const FORMS = [
  // 2026-01-31 14:05:30.250123, and 2026-01-31T14:05:30+01:00
  String.raw`(?<year>\d{4})[-/](?<month>\d\d?)[-/](?<day>\d\d?)(?:[T _]${CLOCK}${ZONE})?`,
  // mysqlbinlog writes #260131  4:05:30.
  String.raw`#?(?<year>\d\d)(?<month>\d\d)(?<day>\d\d) ${CLOCK}${ZONE}`,
  // NOW() + 0 is 20260131140530, and the id of a backup begins with 20260131T140530Z.
  String.raw`(?<year>\d{4})(?<month>\d\d)(?<day>\d\d)T?(?<hour>\d\d)(?<minute>\d\d)(?<second>\d\d)${FRACTION}${ZONE}`,
].map((form) => new RegExp(`^${form}$`, 'i'));

/**
 * Returns null if the text has none of these forms, and 'invalid' if no such date, time or offset exists. Digits beyond
 * the millisecond are dropped.
 */
export function readExactTime(text: string): ExactTime | 'invalid' | null {
  const found = FORMS.map((form) => form.exec(text)?.groups).find((groups) => groups !== undefined);
  if (found === undefined) return null;
  const { year = '', month, day, hour, minute, second, fraction = '', zone, sign, hours = 0, minutes = 0 } = found;
  const two = (digits = ''): string => digits.padStart(2, '0');
  const iso = `${year.padStart(4, '20')}-${two(month)}-${two(day)}T${two(hour)}:${two(minute)}:${two(second)}`;
  const wallMs = Date.parse(`${iso}.${fraction.padEnd(3, '0').slice(0, 3)}Z`);
  // Date.parse turns February 30 into a day in March.
  if (Number.isNaN(wallMs) || !new Date(wallMs).toISOString().startsWith(iso)) return 'invalid';
  if (Number(hours) > 23 || Number(minutes) > 59) return 'invalid';
  if (sign === undefined) return { wallMs, offset: zone === undefined ? null : 0 };
  return { wallMs, offset: (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) };
}
