/**
 * Checks the linearizability of one object (Herlihy and Wing 1990). It looks for an order of the operations, each
 * placed between its call and its return, in which a single copy would have given the same answers.
 *
 * The search is Wing and Gong's (1993) with Lowe's cache ("Testing for linearizability", 2017). It takes the calls in
 * order of time and linearizes one that the model allows. It backtracks when it meets a return whose call is not
 * linearized yet. It never enters the same configuration (set of linearized operations, state) twice.
 *
 *   calls and returns by time:   c1 c2 r1 c3 r3 r2
 *   at a call:    linearize it (remove it and its return, and restart at the front), or skip it
 *   at a return:  its operation should have come earlier, so undo the last one that was linearized
 *
 * An operation with an unknown outcome has no return. It may take effect at any time after its call, or never.
 */
export interface SequentialModel<State, Op> {
  readonly initial: State;
  /**
   * Returns the state after `op`, or undefined if `state` rules out its answer. An unknown answer rules out nothing.
   */
  step(state: State, op: Op, known: boolean): State | undefined;
  key(state: State): string;
}

export type TimedOperation<Op> = Readonly<{
  op: Op;
  /** In nanoseconds. */
  invoked: number;
  /** Infinity if it is unknown whether and when the operation happened. */
  completed: number;
  /**
   * Whether its answer is known. An operation with an unknown answer may still be bounded in time by what others saw.
   */
  known: boolean;
}>;

export type Linearization =
  | Readonly<{ result: 'yes'; configurations: number }>
  /** In the longest attempt, `stuck` is the operation that found no place, and `before` were linearized before it. */
  | Readonly<{ result: 'no'; configurations: number; stuck: number; before: readonly number[] }>
  | Readonly<{ result: 'gave up'; configurations: number }>;

/** The search gives up after this many configurations. Each is a short string in memory. */
export const CONFIGURATIONS_MAX = 2_000_000;

type Entry = {
  readonly op: number;
  readonly call: boolean;
  prev: Entry | null;
  next: Entry | null;
  partner: Entry | null;
};

export function linearize<State, Op>(
  model: SequentialModel<State, Op>,
  operations: readonly TimedOperation<Op>[],
  configurationsMax = CONFIGURATIONS_MAX,
): Linearization {
  const list = new EntryList(operations);
  const done = new DoneSet(operations);
  const seen = new Set<string>();
  const stack: { entry: Entry; state: State }[] = [];
  let state = model.initial;
  let deepest: Readonly<{ stuck: number; before: readonly number[] }> = { stuck: 0, before: [] };
  let deepestSize = -1;
  let entry = list.first;
  // Only calls that never returned are left, if any, so every known operation has its place.
  while (entry !== null) {
    if (entry.call) {
      const { op, known } = operations[entry.op]!;
      const after = model.step(state, op, known);
      if (after !== undefined) {
        done.add(entry.op);
        const configuration = `${done.key()}|${model.key(after)}`;
        if (!seen.has(configuration)) {
          if (seen.size >= configurationsMax) return { result: 'gave up', configurations: seen.size };
          seen.add(configuration);
          stack.push({ entry, state });
          state = after;
          list.lift(entry);
          entry = list.first;
          continue;
        }
        done.delete(entry.op);
      }
      entry = entry.next;
      continue;
    }
    if (stack.length > deepestSize) {
      deepestSize = stack.length;
      deepest = { stuck: entry.op, before: stack.map((each) => each.entry.op) };
    }
    const last = stack.pop();
    if (last === undefined) return { result: 'no', configurations: seen.size, ...deepest };
    state = last.state;
    done.delete(last.entry.op);
    list.unlift(last.entry);
    entry = last.entry.next;
  }
  return { result: 'yes', configurations: seen.size };
}

/** The calls and returns in order of time. They are put back in reverse order of removal, which needs no search. */
class EntryList {
  first: Entry | null = null;

  constructor(operations: readonly TimedOperation<unknown>[]) {
    const times: { time: number; entry: Entry }[] = [];
    for (const [op, { invoked, completed }] of operations.entries()) {
      const call: Entry = { op, call: true, prev: null, next: null, partner: null };
      times.push({ time: invoked, entry: call });
      if (completed === Number.POSITIVE_INFINITY) continue;
      call.partner = { op, call: false, prev: null, next: null, partner: call };
      times.push({ time: completed, entry: call.partner });
    }
    // At equal times calls come first, because such operations overlap.
    times.sort((a, b) => a.time - b.time || Number(b.entry.call) - Number(a.entry.call));
    let last: Entry | null = null;
    for (const { entry } of times) {
      entry.prev = last;
      if (last === null) this.first = entry;
      else last.next = entry;
      last = entry;
    }
  }

  lift(call: Entry): void {
    this.#out(call);
    if (call.partner !== null) this.#out(call.partner);
  }

  unlift(call: Entry): void {
    if (call.partner !== null) this.#in(call.partner);
    this.#in(call);
  }

  #out(entry: Entry): void {
    if (entry.prev === null) this.first = entry.next;
    else entry.prev.next = entry.next;
    if (entry.next !== null) entry.next.prev = entry.prev;
  }

  #in(entry: Entry): void {
    if (entry.prev === null) this.first = entry;
    else entry.prev.next = entry;
    if (entry.next !== null) entry.next.prev = entry;
  }
}

/**
 * Encodes the set of linearized operations as a short key. For those that returned, it holds the length of the complete
 * prefix and the few overlapping ones beyond it. Those that never returned are listed one by one.
 */
class DoneSet {
  /** The rank by time of call for operations that returned, and -1 for the others. */
  readonly #rank: Int32Array;
  readonly #done: Uint8Array;
  readonly #open = new Set<number>();
  #prefix = 0;
  #highest = -1;

  constructor(operations: readonly TimedOperation<unknown>[]) {
    const order = operations.map((_, i) => i).sort((a, b) => operations[a]!.invoked - operations[b]!.invoked);
    this.#rank = new Int32Array(operations.length).fill(-1);
    let rank = 0;
    for (const i of order) if (operations[i]!.completed !== Number.POSITIVE_INFINITY) this.#rank[i] = rank++;
    this.#done = new Uint8Array(rank);
  }

  add(op: number): void {
    const rank = this.#rank[op]!;
    if (rank < 0) {
      this.#open.add(op);
      return;
    }
    this.#done[rank] = 1;
    this.#highest = Math.max(this.#highest, rank);
    while (this.#prefix < this.#done.length && this.#done[this.#prefix] === 1) this.#prefix += 1;
  }

  delete(op: number): void {
    const rank = this.#rank[op]!;
    if (rank < 0) {
      this.#open.delete(op);
      return;
    }
    this.#done[rank] = 0;
    this.#prefix = Math.min(this.#prefix, rank);
    while (this.#highest >= 0 && this.#done[this.#highest] === 0) this.#highest -= 1;
  }

  key(): string {
    let key = `${this.#prefix}`;
    for (let rank = this.#prefix + 1; rank <= this.#highest; rank += 1) if (this.#done[rank] === 1) key += `,${rank}`;
    if (this.#open.size > 0) key += `;${[...this.#open].sort((a, b) => a - b).join(',')}`;
    return key;
  }
}
