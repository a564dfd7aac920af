/** A Prometheus histogram, which counts the values up to each bound. */
export type Buckets = Readonly<{ bounds: readonly number[]; upTo: readonly number[]; sum: number; count: number }>;

/** Parses a histogram that appears once in the text of `/metrics`. Throws if it is missing. */
export function histogramIn(text: string, name: string): Buckets {
  const buckets = [...text.matchAll(new RegExp(`^${name}_bucket\\{[^}]*le="([^"]+)"[^}]*\\} (\\S+)$`, 'gm'))];
  const one = (what: string): number =>
    Number(new RegExp(`^${name}_${what}(?:\\{[^}]*\\})? (\\S+)$`, 'm').exec(text)?.[1]);
  if (buckets.length === 0) throw new Error(`no ${name} in what the node says`);
  return {
    bounds: buckets.map(([, bound]) => (bound === '+Inf' ? Number.POSITIVE_INFINITY : Number(bound))),
    upTo: buckets.map(([, , count]) => Number(count)),
    sum: one('sum'),
    count: one('count'),
  };
}

/** Returns what was counted between two scrapes. */
export function between(before: Buckets, after: Buckets): Buckets {
  return {
    bounds: after.bounds,
    upTo: after.upTo.map((count, i) => count - (before.upTo[i] ?? 0)),
    sum: after.sum - before.sum,
    count: after.count - before.count,
  };
}

/**
 * Works like Prometheus's histogram_quantile(), which spreads values evenly within a bucket. Returns NaN without
 * values.
 */
export function quantile({ bounds, upTo, count }: Buckets, q: number): number {
  const rank = q * count;
  const at = upTo.findIndex((each) => each >= rank && each > 0);
  const [upper, below, lower] = [bounds[at] ?? Number.NaN, upTo[at - 1] ?? 0, bounds[at - 1] ?? 0];
  if (upper === Number.POSITIVE_INFINITY) return lower;
  return lower + ((upper - lower) * (rank - below)) / ((upTo[at] ?? 0) - below);
}
