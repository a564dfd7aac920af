import type { Operation, Outcome } from '../../history/event.ts';
import { at, isLinearizable } from '../checker.ts';
import type { Step } from './transactions.ts';
import type { Versions } from './versions.ts';

// This file holds the transactions of a list-append history in memory.

/** Marks a read that does not fit the order of its key. */
export const UNFIT = -1;

const APPEND = 0;
const READ = 1;
const OUTCOMES: readonly Outcome[] = ['ok', 'fail', 'info'];

/** A stored step. A read keeps only the length of its list, because the key's order gives the elements. */
export type KeptStep = Readonly<{ append: boolean; key: number /** element, or length of the list */; what: number }>;

/** Stores all transactions of a history compactly, so that a million can be judged at once. */
export class TransactionStore {
  readonly #flat: number[] = [];
  readonly #offsets: number[] = [0];
  readonly #outcomes: number[] = [];
  readonly #processes: number[] = [];
  readonly #invoked: number[] = [];
  readonly #completed: number[] = [];
  readonly #ports: string[] = [];
  /** The transactions with an unknown outcome whose writes were seen. */
  readonly #seen = new Set<number>();

  get size(): number {
    return this.#outcomes.length;
  }

  /** `lengths` holds the length of the list that each read returned, or UNFIT. */
  add(operation: Operation, steps: readonly Step[], lengths: readonly number[]): number {
    let reads = 0;
    for (const [f, key, what] of steps) {
      if (f === 'append') this.#flat.push(APPEND, key, what);
      else {
        this.#flat.push(READ, key, lengths[reads] ?? UNFIT);
        reads += 1;
      }
    }
    this.#offsets.push(this.#flat.length);
    this.#outcomes.push(OUTCOMES.indexOf(operation.outcome));
    this.#processes.push(operation.process);
    this.#invoked.push(operation.invoked);
    this.#completed.push(operation.completed);
    this.#ports.push(operation.port);
    return this.size - 1;
  }

  *steps(transaction: number): Generator<KeptStep> {
    const end = this.#offsets[transaction + 1]!;
    for (let i = this.#offsets[transaction]!; i < end; i += 3) {
      yield { append: this.#flat[i] === APPEND, key: this.#flat[i + 1]!, what: this.#flat[i + 2]! };
    }
  }

  outcome(transaction: number): Outcome {
    return OUTCOMES[this.#outcomes[transaction]!]!;
  }

  see(transaction: number): void {
    if (this.outcome(transaction) === 'info') this.#seen.add(transaction);
  }

  /** True if the transaction was acknowledged, or others have seen its writes. */
  committed(transaction: number): boolean {
    return this.outcome(transaction) === 'ok' || this.#seen.has(transaction);
  }

  invoked(transaction: number): number {
    return this.#invoked[transaction]!;
  }

  completed(transaction: number): number {
    return this.#completed[transaction]!;
  }

  /** True if it used a port that leads to the master, where real time is promised. */
  fresh(transaction: number): boolean {
    return isLinearizable(this.#ports[transaction]!);
  }

  readOnly(transaction: number): boolean {
    for (const { append } of this.steps(transaction)) if (append) return false;
    return true;
  }

  describe(transaction: number, versions: ReadonlyMap<number, Versions>): string {
    const steps = [...this.steps(transaction)].map(({ append, key, what }) => {
      if (append) return `append ${what} to ${key}`;
      return `read ${key} [${what === UNFIT ? '?' : shortList(versions.get(key)?.order.slice(0, what) ?? [])}]`;
    });
    const when = `${at(this.invoked(transaction))} to ${this.outcome(transaction) === 'info' ? 'unknown' : at(this.completed(transaction))}`;
    return `{${steps.join(', ')}; process ${this.#processes[transaction]}, ${this.#ports[transaction]}, ${when}}`;
  }
}

export const shortList = (list: readonly number[]): string =>
  list.length <= 8 ? list.join(' ') : `… ${list.slice(-8).join(' ')}`;
