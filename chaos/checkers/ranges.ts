/** A set of numbers as an ordered list of [first, last], in which no two ranges touch. */
export type Ranges = readonly (readonly [number, number])[];

export function toRanges(sorted: Iterable<number>): [number, number][] {
  const ranges: [number, number][] = [];
  for (const n of sorted) {
    const last = ranges.at(-1);
    if (last !== undefined && n === last[1] + 1) last[1] = n;
    else ranges.push([n, n]);
  }
  return ranges;
}

export function hasNumber(ranges: Ranges, n: number): boolean {
  let low = 0;
  let high = ranges.length - 1;
  while (low <= high) {
    const middle = (low + high) >> 1;
    const [first, last] = ranges[middle]!;
    if (n < first) high = middle - 1;
    else if (n > last) low = middle + 1;
    else return true;
  }
  return false;
}

export function isRanges(value: unknown): value is Ranges {
  if (!Array.isArray(value)) return false;
  let end = Number.NEGATIVE_INFINITY;
  for (const range of value) {
    if (!Array.isArray(range) || range.length !== 2) return false;
    const [first, last] = range as unknown[];
    if (!Number.isSafeInteger(first) || !Number.isSafeInteger(last)) return false;
    if ((first as number) <= end || (last as number) < (first as number)) return false;
    end = last as number;
  }
  return true;
}
