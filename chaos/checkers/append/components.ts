import type { Graph } from './graph.ts';

/**
 * Returns the strongly connected components with more than one node (Tarjan 1972). It follows only edges whose kind is
 * in `mask`, and only nodes in `within`. It uses no recursion, because paths can be as long as the history.
 */
export function cyclicComponents(graph: Graph, mask: number, within?: readonly number[]): number[][] {
  const { nodes } = graph;
  const index = new Int32Array(nodes).fill(-1);
  const low = new Int32Array(nodes);
  const onStack = new Uint8Array(nodes);
  const allowed = within === undefined ? null : marked(nodes, within);
  /** The next edge to follow for each node on the path. */
  const next = new Int32Array(nodes);
  const stack: number[] = [];
  const path: number[] = [];
  const found: number[][] = [];
  let counter = 0;

  const enter = (node: number): void => {
    index[node] = low[node] = counter;
    counter += 1;
    stack.push(node);
    onStack[node] = 1;
    next[node] = graph.begin(node);
    path.push(node);
  };
  const leave = (node: number): void => {
    path.pop();
    const parent = path.at(-1);
    if (parent !== undefined) low[parent] = Math.min(low[parent]!, low[node]!);
    if (low[node] !== index[node]) return;
    const component: number[] = [];
    let member: number;
    do {
      member = stack.pop()!;
      onStack[member] = 0;
      component.push(member);
    } while (member !== node);
    if (component.length > 1) found.push(component);
  };

  for (const root of within ?? range(nodes)) {
    if (index[root] !== -1) continue;
    enter(root);
    for (let node = path.at(-1); node !== undefined; node = path.at(-1)) {
      if (next[node] === graph.end(node)) {
        leave(node);
        continue;
      }
      const edge = graph.edgeAt(next[node]!);
      next[node]! += 1;
      if ((graph.kind(edge) & mask) === 0) continue;
      const to = graph.to(edge);
      if (allowed !== null && allowed[to] === 0) continue;
      if (index[to] === -1) enter(to);
      else if (onStack[to] === 1) low[node] = Math.min(low[node]!, index[to]!);
    }
  }
  return found;
}

function* range(end: number): Generator<number> {
  for (let i = 0; i < end; i += 1) yield i;
}

export function marked(nodes: number, which: readonly number[]): Uint8Array {
  const marks = new Uint8Array(nodes);
  for (const node of which) marks[node] = 1;
  return marks;
}

/**
 * Returns the edges of a shortest path from `from` to `to` over the kinds in `mask`, or null if there is none. The
 * search is breadth first. Real-time edges cost nothing, because their chain has many short links.
 */
export function shortestPath(
  graph: Graph,
  from: number,
  to: number,
  mask: number,
  free: number,
  allowed: Uint8Array,
): number[] | null {
  const cameBy = new Map<number, number>([[from, -1]]);
  const settled = new Set<number>();
  let now = [from];
  let later: number[] = [];
  while (now.length > 0) {
    while (now.length > 0) {
      const node = now.pop()!;
      if (settled.has(node)) continue;
      settled.add(node);
      if (node === to) return walkBack(graph, cameBy, from, to);
      for (let i = graph.begin(node); i < graph.end(node); i += 1) {
        const edge = graph.edgeAt(i);
        const kind = graph.kind(edge);
        const next = graph.to(edge);
        if ((kind & mask) === 0 || allowed[next] === 0 || settled.has(next)) continue;
        if ((kind & free) !== 0) {
          // A path without extra cost replaces one that was only queued.
          cameBy.set(next, edge);
          now.push(next);
        } else {
          if (!cameBy.has(next)) cameBy.set(next, edge);
          later.push(next);
        }
      }
    }
    now = later;
    later = [];
  }
  return null;
}

function walkBack(graph: Graph, cameBy: ReadonlyMap<number, number>, from: number, to: number): number[] {
  const edges: number[] = [];
  for (let node = to; node !== from;) {
    const edge = cameBy.get(node)!;
    edges.push(edge);
    node = graph.from(edge);
  }
  return edges.reverse();
}
