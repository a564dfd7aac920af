import { Graph, RT, RW, SELF, WR, WW } from './graph.ts';
import { type TransactionStore, UNFIT } from './store.ts';
import type { Versions } from './versions.ts';

// This file builds the graph of dependencies between the transactions of a history.

/**
 * Places transactions in the graph. A serializable transaction is one moment. Under InnoDB's REPEATABLE READ, reads see
 * a snapshot taken after the transaction began, while writes wait for and see the newest committed row. Such a
 * transaction has two moments, its snapshot S and its commit C, and dependencies on what it read begin at S. A
 * read-only transaction lies entirely at its snapshot.
 *
 *     one moment:    T            two moments:   S ──self──► C
 *     ww  T1 ─► T2                ww  C1 ─► C2
 *     wr  T1 ─► T2                wr  C1 ─► S2 if T2 only reads, else C1 ─► C2 (it may have read its own rows, locked)
 *     rw  T1 ─► T2                rw  S1 ─► C2
 *     rt  T1 ─► chain ─► T2       rt  C1 ─► chain ─► S2
 */
export type Moments = Readonly<{
  begin(transaction: number): number;
  commit(transaction: number): number;
  count: number;
}>;

export function oneMoment(transactions: number): Moments {
  return { begin: (t) => t, commit: (t) => t, count: transactions };
}

export function twoMoments(transactions: number): Moments {
  return { begin: (t) => 2 * t, commit: (t) => 2 * t + 1, count: 2 * transactions };
}

/** The reads of one key that fit its order: the transactions, and the length of the list that each one saw. */
export type KeyReads = Readonly<{ transactions: number[]; lengths: number[] }>;

/** Builds the graph. `lost` holds the acknowledged elements that are in no list, which are left out. */
export function dependencies(
  store: TransactionStore,
  versions: ReadonlyMap<number, Versions>,
  reads: ReadonlyMap<number, KeyReads>,
  lost: ReadonlySet<string>,
  moments: Moments,
): Graph {
  const chain = realTimeEvents(store);
  const graph = new Graph(moments.count + chain.links);
  if (moments.begin(0) !== moments.commit(0)) {
    for (let t = 0; t < store.size; t += 1) graph.add(moments.begin(t), moments.commit(t), SELF);
  }
  for (const version of versions.values()) addKey(graph, store, version, reads.get(version.key), lost, moments);
  for (const { transaction, link, into } of chain.events) {
    if (into) graph.add(moments.commit(transaction), moments.count + link, RT);
    else graph.add(moments.count + link, moments.begin(transaction), RT);
  }
  for (let link = 1; link < chain.links; link += 1) graph.add(moments.count + link - 1, moments.count + link, RT);
  return graph;
}

function addKey(
  graph: Graph,
  store: TransactionStore,
  version: Versions,
  reads: KeyReads | undefined,
  lost: ReadonlySet<string>,
  moments: Moments,
): void {
  const { key, order } = version;
  const writers = order.map((element) => {
    const writer = version.writerOf(element);
    return writer !== undefined && store.committed(writer) ? writer : null;
  });
  for (let i = 1; i < writers.length; i += 1) {
    const [before, after] = [writers[i - 1]!, writers[i]!];
    if (before !== null && after !== null && before !== after) {
      graph.add(moments.commit(before), moments.commit(after), WW, key);
    }
  }
  // An element that no list shows comes after all elements that were seen.
  const seen = new Set(order);
  const unseen = [...version.writers].filter(
    ([element, writer]) => store.committed(writer) && !seen.has(element) && !lost.has(`${key}:${element}`),
  );
  const last = writers.at(-1) ?? null;
  for (const [, writer] of unseen) {
    if (last !== null && last !== writer) graph.add(moments.commit(last), moments.commit(writer), WW, key);
  }
  for (const [i, reader] of (reads?.transactions ?? []).entries()) {
    const length = reads?.lengths[i] ?? UNFIT;
    let before = length - 1;
    while (before >= 0 && writers[before] === reader) before -= 1;
    const writer = before >= 0 ? writers[before]! : null;
    if (writer !== null) {
      const to = store.readOnly(reader) ? moments.begin(reader) : moments.commit(reader);
      graph.add(moments.commit(writer), to, WR, key);
    }
    if (length < order.length) {
      const next = writers[length] ?? null;
      if (next !== null && next !== reader) graph.add(moments.begin(reader), moments.commit(next), RW, key);
    } else {
      for (const [, later] of unseen) {
        if (later !== reader) graph.add(moments.begin(reader), moments.commit(later), RW, key);
      }
    }
  }
}

type ChainEvent = Readonly<{ transaction: number; link: number; into: boolean }>;

/**
 * Represents real time with a linear number of edges, as a chain of links. Each transaction on a port that leads to the
 * master has an edge to the first link after its end, and one from the last link before its start.
 */
function realTimeEvents(store: TransactionStore): Readonly<{ events: readonly ChainEvent[]; links: number }> {
  const ends: number[] = [];
  const begins: number[] = [];
  for (let t = 0; t < store.size; t += 1) {
    if (!store.fresh(t) || !store.committed(t)) continue;
    begins.push(t);
    if (store.outcome(t) === 'ok') ends.push(t);
  }
  ends.sort((a, b) => store.completed(a) - store.completed(b));
  begins.sort((a, b) => store.invoked(a) - store.invoked(b));
  const events: ChainEvent[] = [];
  let links = 0;
  let ended = 0;
  for (const transaction of begins) {
    const before = ended;
    while (ended < ends.length && store.completed(ends[ended]!) < store.invoked(transaction)) {
      events.push({ transaction: ends[ended]!, link: links, into: true });
      ended += 1;
    }
    if (ended > before) links += 1;
    if (links > 0) events.push({ transaction, link: links - 1, into: false });
  }
  return { events, links };
}
