import { cyclicComponents, marked, shortestPath } from './components.ts';
import { ALL, type Graph, RT, RW, SELF, WR, WW } from './graph.ts';

// This file finds and names the cycles in a graph of dependencies between transactions.

/** A cycle's edges and its name (Adya 1999). The suffix `-realtime` means that it needs a real-time edge. */
export type Cycle = Readonly<{ kind: string; edges: readonly number[] }>;

export type Cycles = Readonly<{ components: readonly (readonly number[])[]; cycles: readonly Cycle[] }>;

/** Further components are counted but not explained. */
const COMPONENTS_EXPLAINED_MAX = 50;
const EDGES_TRIED_MAX = 200;
const FREE = RT | SELF;

/** Finds every strongly connected component, and in each a shortest cycle of its worst kind. */
export function findCycles(graph: Graph): Cycles {
  const components = cyclicComponents(graph, ALL);
  const cycles = components
    .slice(0, COMPONENTS_EXPLAINED_MAX)
    .map((component) => worstCycle(graph, component))
    .filter((cycle) => cycle !== null);
  return { components, cycles };
}

/** Tries the kinds of cycle in turn. The fewer kinds of edges a cycle needs, the worse it is. */
function worstCycle(graph: Graph, component: readonly number[]): Cycle | null {
  for (const mask of [WW, WW | WR, WW | WR | RT]) {
    const [inner] = cyclicComponents(graph, mask | SELF, component);
    if (inner === undefined) continue;
    const cycle = cycleThrough(graph, inner, mask & (WW | WR), mask | SELF, mask | SELF);
    if (cycle !== null) return named(graph, cycle);
  }
  const tries: readonly number[] = [WW | WR | SELF, WW | WR | RT | SELF, ALL & ~RT, ALL];
  for (const mask of tries) {
    const cycle = cycleThrough(graph, component, RW, mask, mask);
    if (cycle !== null) return named(graph, cycle);
  }
  return null;
}

/** Returns a shortest cycle that has one edge of `first` and otherwise edges of `mask`. */
function cycleThrough(
  graph: Graph,
  component: readonly number[],
  first: number,
  mask: number,
  rest: number,
): number[] | null {
  const allowed = marked(graph.nodes, component);
  let best: number[] | null = null;
  let tried = 0;
  for (const node of component) {
    for (let i = graph.begin(node); i < graph.end(node); i += 1) {
      const edge = graph.edgeAt(i);
      if ((graph.kind(edge) & first) === 0 || allowed[graph.to(edge)] === 0) continue;
      tried += 1;
      if (tried > EDGES_TRIED_MAX) return best;
      const path = shortestPath(graph, graph.to(edge), node, rest & mask, FREE, allowed);
      if (path === null) continue;
      const cost = (edges: readonly number[]): number => edges.filter((e) => (graph.kind(e) & FREE) === 0).length;
      if (best === null || cost(path) + 1 < cost(best)) best = [edge, ...path];
    }
  }
  return best;
}

function named(graph: Graph, edges: readonly number[]): Cycle {
  const kinds = edges.map((edge) => graph.kind(edge));
  const rws = kinds.filter((kind) => kind === RW).length;
  const realTime = kinds.includes(RT);
  if (realTime && rws === 1 && !kinds.includes(WW) && !kinds.includes(WR)) return { kind: 'stale-read', edges };
  const base = rws > 1 ? 'G2-item' : rws === 1 ? 'G-single' : kinds.includes(WR) ? 'G1c' : 'G0';
  return { kind: realTime ? `${base}-realtime` : base, edges };
}
