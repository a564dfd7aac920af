/** The kinds of dependency between transactions, as bits (Adya 1999, section 3.2). */
export const WW = 1;
export const WR = 2;
export const RW = 4;
/** Real time, as in strict serializability: one transaction ended before the other began. */
export const RT = 8;
/** Leads from a transaction's snapshot to its own commit. */
export const SELF = 16;
export const ALL = WW | WR | RW | RT | SELF;

/** A compact directed graph. All edges are added first, and are then looked up by their source. */
export class Graph {
  readonly nodes: number;
  #from: Int32Array = new Int32Array(1024);
  #to: Int32Array = new Int32Array(1024);
  #kind: Uint8Array = new Uint8Array(1024);
  /** The key that causes each dependency, or -1. */
  #why: Int32Array = new Int32Array(1024);
  #edges = 0;
  #offsets: Int32Array | null = null;
  #sorted: Int32Array = new Int32Array(0);

  constructor(nodes: number) {
    this.nodes = nodes;
  }

  get edges(): number {
    return this.#edges;
  }

  add(from: number, to: number, kind: number, why = -1): void {
    if (this.#edges === this.#from.length) this.#grow();
    const edge = this.#edges;
    this.#from[edge] = from;
    this.#to[edge] = to;
    this.#kind[edge] = kind;
    this.#why[edge] = why;
    this.#edges += 1;
    this.#offsets = null;
  }

  #grow(): void {
    const more = <T extends Int32Array | Uint8Array>(old: T, make: (length: number) => T): T => {
      const grown = make(old.length * 2);
      grown.set(old);
      return grown;
    };
    this.#from = more(this.#from, (length) => new Int32Array(length));
    this.#to = more(this.#to, (length) => new Int32Array(length));
    this.#why = more(this.#why, (length) => new Int32Array(length));
    this.#kind = more(this.#kind, (length) => new Uint8Array(length));
  }

  /** The edges of `node` are those from `begin` to `end` in the order of `edgeAt`. */
  begin(node: number): number {
    return this.#index()[node]!;
  }

  end(node: number): number {
    return this.#index()[node + 1]!;
  }

  /** Returns the i-th edge in the order of their sources. */
  edgeAt(i: number): number {
    return this.#sorted[i]!;
  }

  to(edge: number): number {
    return this.#to[edge]!;
  }

  kind(edge: number): number {
    return this.#kind[edge]!;
  }

  why(edge: number): number {
    return this.#why[edge]!;
  }

  from(edge: number): number {
    return this.#from[edge]!;
  }

  /** Sorts the edges by their source, with a counting sort. */
  #index(): Int32Array {
    if (this.#offsets !== null) return this.#offsets;
    const offsets = new Int32Array(this.nodes + 1);
    for (let edge = 0; edge < this.#edges; edge += 1) offsets[this.#from[edge]! + 1]! += 1;
    for (let node = 0; node < this.nodes; node += 1) offsets[node + 1]! += offsets[node]!;
    const next = offsets.slice();
    this.#sorted = new Int32Array(this.#edges);
    for (let edge = 0; edge < this.#edges; edge += 1) {
      const from = this.#from[edge]!;
      this.#sorted[next[from]!] = edge;
      next[from]! += 1;
    }
    this.#offsets = offsets;
    return offsets;
  }
}
