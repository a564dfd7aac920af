/** Reads and compares the release series of MySQL. */

/** Returns `9.7` for `9.7.4`, and '' if there is no version, as on a witness. */
export function seriesOf(version: string): string {
  return /^(\d{1,3}\.\d{1,3})(\.|$)/.exec(version)?.[1] ?? '';
}

/** Returns a negative number if `a` is older. */
export function compareSeries(a: string, b: string): number {
  const [x = [], y = []] = [a, b].map((each) => each.split('.').map(Number));
  return (x[0] ?? 0) - (y[0] ?? 0) || (x[1] ?? 0) - (y[1] ?? 0);
}
