// Reads a point in time as a person types it.

import { casual } from 'chrono-node/en';
import { PhxError } from '../../base/errors.ts';

/** `note` says how the text was understood, and which time zone was assumed. */
export type TypedTime = Readonly<{ ms: number; note: string }>;

const UNIT_MS: Readonly<Record<string, number>> = { s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 };
const AGO = /^(\d{1,9}) ?([smhd])(?: ago)?$/;
/** Seconds since 1970, or the microseconds of a commit timestamp in the binlog. */
const UNIX_TIME = /^@?(\d{10})(?:\.(\d{1,9})|(\d{6}))?$/;
const NAMED_ZONE = /\s+([A-Za-z]+(?:\/[\w+-]+)+|local)$/;
/** 01/02/2026 is in January in some countries and in February in others. */
const AMBIGUOUS_DATE = /(?<![\d/.:-])\d{1,2}([/.-])\d{1,2}\1\d{2,4}|(?<![\d/])\d{1,2}\/\d{1,2}(?![\d/])/;
const EXAMPLES = "Write it like '2026-01-31 14:05:30', '2026-01-31 15:05 Europe/Berlin', 'yesterday 14:05' or '10m'.";

/**
 * A time without a zone is UTC, as in every other command and in the logs. A date without a time is its midnight.
 * @throws PhxError CONFIG_INVALID
 */
export function parseTime(typed: string, nowMs: number = Date.now()): TypedTime {
  const text = typed.replaceAll(/\s+/g, ' ').replace(/^ ?['"]?|['"]? ?$/g, '');
  const { ms, assumed } = momentOf(text, nowMs);
  const said = `'${text}' is ${exactTime(ms)}`;
  if (ms > nowMs) {
    const hint = assumed ? "A time without a zone is UTC. Add yours, such as +01:00, Europe/Berlin or 'local'." : '';
    throw new PhxError('CONFIG_INVALID', `${said}, which is in the future.`, hint === '' ? {} : { hint });
  }
  return { ms, note: assumed ? `${said}. It names no time zone, so UTC was assumed.` : `${said}.` };
}

/** `2026-01-31 14:05:30.250 UTC` */
export const exactTime = (ms: number): string => new Date(ms).toISOString().replace('T', ' ').replace('Z', ' UTC');

function momentOf(text: string, nowMs: number): Readonly<{ ms: number; assumed: boolean }> {
  const [, count, unit = ''] = AGO.exec(text) ?? [];
  if (count !== undefined)
    return { ms: Math.max(0, nowMs - Number(count) * (UNIT_MS[unit] as number)), assumed: false };
  const [, seconds, fraction, micros = ''] = UNIX_TIME.exec(text) ?? [];
  if (seconds !== undefined) {
    return { ms: Number(seconds + (fraction ?? micros).padEnd(3, '0').slice(0, 3)), assumed: false };
  }

  const zone = NAMED_ZONE.exec(text)?.[1];
  const rest = text.replace(NAMED_ZONE, '').replace(/(?<= [\d:.]+)Z$/, ' UTC');
  const exact = readExactTime(rest);
  if (exact === 'invalid') throw unreadable(text, 'there is no such date, time or offset');
  const { wallMs, offset } = exact ?? readCasualTime(rest, zone === undefined ? 0 : offsetOf(zone, nowMs), nowMs, text);
  if (offset !== null) return { ms: wallMs - offset * 60_000, assumed: false };
  return zone === undefined ? { ms: wallMs, assumed: true } : { ms: inZone(wallMs, zone, text), assumed: false };
}

/** Reads wording such as 'yesterday 2pm'. `text` is all that was typed, for messages. */
function readCasualTime(words: string, offsetNow: number, nowMs: number, text: string): ExactTime {
  if (AMBIGUOUS_DATE.test(words)) throw unreadable(text, 'the order of its day and month is unclear');
  // chrono would read the .5 of 14:05:30.5 as 5 ms.
  const rest = words.replace(/(?<=:\d\d:\d\d\.)\d+/, (digits) => digits.padEnd(3, '0').slice(0, 3));
  const [found] = casual.parse(rest, { instant: new Date(nowMs), timezone: offsetNow });
  if (found === undefined || found.end || found.text.trim().length < rest.length) throw unreadable(text);
  const { start } = found;
  const field = (name: Parameters<typeof start.get>[0]): number => start.get(name) ?? 0;
  if (/\bago$/i.test(rest) || (start.isCertain('timezoneOffset') && start.isCertain('hour'))) {
    return { wallMs: start.date().getTime(), offset: 0 };
  }
  const clock = (['hour', 'minute', 'second', 'millisecond'] as const).map((name) =>
    start.isCertain(name) || (name === 'hour' && /noon/i.test(rest)) ? field(name) : 0,
  );
  return { wallMs: Date.UTC(field('year'), field('month') - 1, field('day'), ...clock), offset: null };
}

/** Returns the moment at which the clocks of `zone` showed `wall`. */
function inZone(wall: number, zone: string, text: string): number {
  const offsets = new Set([-1, 1].map((days) => offsetOf(zone, wall + days * 86_400_000)));
  const [offset, other] = [...offsets].filter((each) => offsetOf(zone, wall - each * 60_000) === each);
  if (offset !== undefined && other === undefined) return wall - offset * 60_000;
  throw unreadable(text, 'the clocks were changed at that hour, so it needs an offset such as +01:00');
}

/** Returns the minutes by which `zone` is ahead of UTC at `ms`. */
function offsetOf(zone: string, ms: number): number {
  let name: string;
  try {
    const timeZone = zone === 'local' ? undefined : zone;
    name = new Intl.DateTimeFormat('en', { timeZone, timeZoneName: 'longOffset' }).format(ms);
  } catch {
    throw new PhxError('CONFIG_INVALID', `There is no time zone named ${zone}.`, { hint: EXAMPLES });
  }
  const [, sign = '+', hours = '0', minutes = '0'] = /GMT([+-])(\d\d):(\d\d)/.exec(name) ?? [];
  return (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes));
}

function unreadable(text: string, why = ''): PhxError {
  const message = `Cannot read the time '${text}'${why === '' ? '' : `: ${why}`}.`;
  return new PhxError('CONFIG_INVALID', message, { hint: EXAMPLES });
}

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
function readExactTime(text: string): ExactTime | 'invalid' | null {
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
