import { type JournalEntry, keyOf } from './entry.ts';

/** One thing that happened; `nodes`: who saw it. */
export type MergedEntry = JournalEntry & Readonly<{ nodes: readonly number[] }>;

/**
 * The journals of all nodes as one story. What the log decided each node wrote down when it applied it: told once, at the earliest of the
 * times. Clocks of different nodes differ; within a node order is kept.
 */
export function mergeJournals(journals: Iterable<readonly JournalEntry[]>): readonly MergedEntry[] {
  const seen = new Set<string>();
  const byInstance = new Map<string, MergedEntry>();
  const rest: MergedEntry[] = [];
  for (const entry of [...journals].flat()) {
    const key = keyOf(entry);
    if (seen.has(key)) continue;
    seen.add(key);
    const { instance } = entry.facts;
    if (typeof instance !== 'number') {
      rest.push({ ...entry, nodes: [entry.node] });
      continue;
    }
    const what = `${instance}/${entry.what}`;
    const known = byInstance.get(what);
    const nodes = [...new Set([...(known?.nodes ?? []), entry.node])].sort((a, b) => a - b);
    const earlier = known === undefined || entry.at < known.at ? entry : known;
    byInstance.set(what, { ...earlier, nodes });
  }
  return [...rest, ...byInstance.values()].sort((a, b) => a.at - b.at || a.node - b.node || a.seq - b.seq);
}
