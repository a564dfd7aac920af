import { distance } from 'fastest-levenshtein';

/** The valid name closest to `name`, if it is close enough for a typing mistake. */
export function nearest(name: string, valid: Iterable<string>): string | null {
  let best: string | null = null;
  let bestDistance = Math.max(2, Math.floor(name.length / 3)) + 1;
  for (const candidate of valid) {
    const edits = distance(name.toLowerCase(), candidate);
    if (edits < bestDistance) {
      best = candidate;
      bestDistance = edits;
    }
  }
  return best;
}
