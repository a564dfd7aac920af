// Reads the schedule of [backup], and tells when a backup is due.

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const WEEK_MS = 7 * DAY_MS;
const UNIT_MS: Readonly<Record<string, number>> = { m: 60_000, h: HOUR_MS, d: DAY_MS };
const WORDS: Readonly<Record<string, string>> = { hourly: '1h', daily: '00:00', weekly: 'sunday 00:00' };
/** The first day of Unix time was a Thursday. */
const DAYS = ['thursday', 'friday', 'saturday', 'sunday', 'monday', 'tuesday', 'wednesday'];

export const SCHEDULE_FORMS = '"02:00" (daily, in UTC), "sunday 02:00", "6h", "hourly", "daily", "weekly" or "off"';

/** A backup is due at every Unix time that is `offsetMs` past a multiple of `everyMs`. */
export type Schedule = Readonly<{ everyMs: number; offsetMs: number }>;

/** Returns null for "off", and undefined for a text that is not a schedule. */
export function parseSchedule(typed: string): Schedule | null | undefined {
  const words = typed.trim().toLowerCase();
  if (words === 'off') return null;
  const text = Object.hasOwn(WORDS, words) ? (WORDS[words] as string) : words;
  const [, count, unit = ''] = /^(?:every +)?([1-9]\d{0,3}) *([mhd])$/.exec(text) ?? [];
  if (count !== undefined) return { everyMs: Number(count) * (UNIT_MS[unit] as number), offsetMs: 0 };
  const [, day = 'daily', hour, minute] = /^(?:([a-z]{3,}) +)?([01]?\d|2[0-3]):([0-5]\d)(?: +utc)?$/.exec(text) ?? [];
  if (hour === undefined) return undefined;
  const timeMs = Number(hour) * HOUR_MS + Number(minute) * 60_000;
  if (day === 'daily') return { everyMs: DAY_MS, offsetMs: timeMs };
  const index = DAYS.findIndex((name) => name.startsWith(day));
  return index < 0 ? undefined : { everyMs: WEEK_MS, offsetMs: index * DAY_MS + timeMs };
}

/** Returns the last time, up to `wallMs`, at which a backup was due. */
export const lastDue = ({ everyMs, offsetMs }: Schedule, wallMs: number): number =>
  Math.floor((wallMs - offsetMs) / everyMs) * everyMs + offsetMs;
