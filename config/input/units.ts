/** Converts durations and sizes with units, such as "3s" or "512MiB", to the unit that a setting's name ends with. */

const SECOND = 1000;
const HOUR = 3600 * SECOND;
const MiB = 1024 ** 2;

const DURATIONS: readonly (readonly [unit: RegExp, ms: number])[] = [
  [/^(ms|msecs?|milliseconds?)$/, 1],
  [/^(s|secs?|seconds?)$/, SECOND],
  [/^(m|mins?|minutes?)$/, 60 * SECOND],
  [/^(h|hrs?|hours?)$/, HOUR],
  [/^(d|days?)$/, 24 * HOUR],
  [/^(w|weeks?)$/, 7 * 24 * HOUR],
];

/** Milliseconds of "3s", "1.5 min" or "1h30m". Null for anything else. */
export function parseDuration(text: string): number | null {
  const part = /(\d+(?:\.\d+)?) ?([a-z]+) ?/gy;
  const lower = text.trim().toLowerCase();
  let total = 0;
  let read = 0;
  for (const [all, amount, unit = ''] of lower.matchAll(part)) {
    const ms = DURATIONS.find(([pattern]) => pattern.test(unit))?.[1];
    if (ms === undefined) return null;
    total += Number(amount) * ms;
    read += all.length;
  }
  return read > 0 && read === lower.length ? total : null;
}

/** Bytes of "1G", "512 MiB" or "2gb". As in MySQL, every prefix is a power of 1024. Null for anything else. */
export function parseSize(text: string): number | null {
  const [, amount, prefix = ''] = /^(\d+(?:\.\d+)?) ?(?:([kmgt])(?:i?b)?|b)$/.exec(text.trim().toLowerCase()) ?? [];
  return amount === undefined ? null : Number(amount) * 1024 ** (prefix === '' ? 0 : 'kmgt'.indexOf(prefix) + 1);
}

type Unit = Readonly<{ suffix: string; form: string; convert: (text: string) => number | null }>;

/** Rounding removes the error of binary fractions: 1.1 * 1000 is not 1100. */
const per = (amount: number | null, unit: number): number | null =>
  amount === null ? null : Number((amount / unit).toPrecision(14));

const UNITS: readonly Unit[] = [
  {
    suffix: '_ms',
    form: 'a whole number of milliseconds, or a duration such as "3s"',
    convert: (text) => per(parseDuration(text), 1),
  },
  {
    suffix: '_hours',
    form: 'a number of hours, or a duration such as "3d"',
    convert: (text) => per(parseDuration(text), HOUR),
  },
  {
    suffix: '_gib',
    form: 'a number of GiB, or a size such as "512MiB"',
    convert: (text) => per(parseSize(text), 1024 * MiB),
  },
  { suffix: '_mib', form: 'a number of MiB, or a size such as "1GiB"', convert: (text) => per(parseSize(text), MiB) },
  {
    suffix: '_mib_per_s',
    form: 'a whole number of MiB per second, or a rate such as "100MiB/s"',
    convert: (text) => per(parseSize(text.replace(/\/s$/, '')), MiB),
  },
];

/** The unit of a setting, by the end of its name. */
export const unitOf = (key: string): Unit | undefined => UNITS.find(({ suffix }) => key.endsWith(suffix));
