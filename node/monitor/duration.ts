const UNITS: Readonly<Record<string, number>> = { ms: 1, s: 1000, m: 60_000 };

/** Parses '500ms', '1.5s', '2m' or a plain number of milliseconds. Returns null for anything else. */
export function parseDurationMs(text: string): number | null {
  const match = /^(\d+(?:\.\d+)?)(ms|s|m)?$/.exec(text);
  if (match === null) return null;
  return Number(match[1]) * (UNITS[match[2] ?? 'ms'] as number);
}
