/** Decides which nodes are wrong when their data differs, and describes how their rows differ. */
import type { Groups } from '../base/check/check-state.ts';
import type { KeyValue } from './table.ts';

/** Puts the nodes that have the same value into one group. */
export const groupsOf = (values: ReadonlyMap<number, string>): Groups => [
  ...Map.groupBy(
    [...values.keys()].sort((a, b) => a - b),
    (node) => values.get(node),
  ).values(),
];

/** The nodes whose value counts as right, and those that differ from them. */
export type Judgement = Readonly<{ right: readonly number[]; wrong: readonly number[] }>;

/**
 * The majority's value is right. Without a majority the master's is, because clients read and write there. `values`
 * maps each node to a comparable text. `knownRight` are the nodes that the background check has found to be right. If the
 * master is not among them, its majority proves nothing.
 */
export function judge(
  values: ReadonlyMap<number, string>,
  master: number,
  knownRight: readonly number[] = [],
): Judgement {
  const holders = Map.groupBy(values.keys(), (node) => values.get(node) as string);
  const largest = [...holders.values()].sort((a, b) => b.length - a.length)[0] ?? [];
  const model = knownRight.includes(master) ? undefined : knownRight.find((node) => values.has(node));
  const hasMajority = model === undefined && largest.length * 2 > values.size;
  const right = hasMajority ? largest : (holders.get(values.get(model ?? master) ?? '') ?? largest);
  return { right, wrong: [...values.keys()].filter((node) => !right.includes(node)).sort((a, b) => a - b) };
}

/** The nodes that count as right differ from the master. The replicas may all have gone wrong alike, so a person has to decide. */
export const isDisputed = ({ right, master }: Readonly<{ right: readonly number[]; master: number }>): boolean =>
  !right.includes(master);

export type RowHash = Readonly<{ key: KeyValue; hash: string }>;

/** How a node's rows differ from the right ones. `from` and `to` are the first and the last key that differs. */
export type RowDifference = Readonly<{
  from: KeyValue | null;
  to: KeyValue | null;
  missing: number;
  extra: number;
  changed: number;
}>;

/** Both lists are in key order. Where only a prefix of the key is usable, rows that share it are compared together. */
export function rowDifference(right: readonly RowHash[], theirs: readonly RowHash[]): RowDifference {
  const grouped = (rows: readonly RowHash[]): Map<string, { key: KeyValue; hashes: string[] }> => {
    const groups = new Map<string, { key: KeyValue; hashes: string[] }>();
    for (const { key, hash } of rows) {
      const name = JSON.stringify(key);
      const group = groups.get(name);
      if (group === undefined) groups.set(name, { key, hashes: [hash] });
      else group.hashes.push(hash);
    }
    return groups;
  };
  const [ours, others] = [grouped(right), grouped(theirs)];
  let [missing, extra, changed] = [0, 0, 0];
  const keys: KeyValue[] = [];
  const look = (name: string, key: KeyValue): void => {
    const a = [...(ours.get(name)?.hashes ?? [])].sort();
    const b = [...(others.get(name)?.hashes ?? [])].sort();
    if (a.join() === b.join()) return;
    keys.push(key);
    const common = Math.min(a.length, b.length);
    missing += a.length - common;
    extra += b.length - common;
    changed += a.length === b.length ? a.filter((hash, i) => hash !== b[i]).length : 0;
  };
  // The index order is known only within each list, so a key that one list lacks is placed by its neighbours.
  for (const [name, { key }] of merged(ours, others)) look(name, key);
  return { from: keys[0] ?? null, to: keys.at(-1) ?? null, missing, extra, changed };
}

/** Merges two ordered maps. A key that only `b` has comes after the key that precedes it in `b`. */
function merged<T>(a: ReadonlyMap<string, T>, b: ReadonlyMap<string, T>): readonly (readonly [string, T])[] {
  const following = new Map<string | null, [string, T][]>();
  let anchor: string | null = null;
  for (const [name, value] of b) {
    if (a.has(name)) anchor = name;
    else following.set(anchor, [...(following.get(anchor) ?? []), [name, value]]);
  }
  return [...(following.get(null) ?? []), ...[...a].flatMap((entry) => [entry, ...(following.get(entry[0]) ?? [])])];
}
