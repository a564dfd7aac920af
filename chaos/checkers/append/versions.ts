/**
 * Infers the order of a key's versions from its reads (Kingsbury and Alvaro, "Elle", 2020, section 4). Each list shows
 * the order of all earlier appends. So the longest list orders them all, and every other must be a prefix of it.
 */
export class Versions {
  readonly #key: number;
  /** Maps each element to the index of the transaction that appended it. */
  readonly #writers = new Map<number, number>();
  #longest: readonly number[] = [];

  constructor(key: number) {
    this.#key = key;
  }

  get key(): number {
    return this.#key;
  }

  /** The elements that have been seen, in the order in which they were appended. */
  get order(): readonly number[] {
    return this.#longest;
  }

  /** Returns false if the element was appended before, in which case nothing can be inferred from the lists. */
  appended(element: number, transaction: number): boolean {
    if (this.#writers.has(element)) return false;
    this.#writers.set(element, transaction);
    return true;
  }

  writerOf(element: number): number | undefined {
    return this.#writers.get(element);
  }

  get writers(): ReadonlyMap<number, number> {
    return this.#writers;
  }

  /** Returns what is wrong with a list that was read, or '' if it fits all others. */
  read(list: readonly number[]): '' | 'duplicate-elements' | 'incompatible-order' {
    const [shorter, longer] = list.length <= this.#longest.length ? [list, this.#longest] : [this.#longest, list];
    for (let i = 0; i < shorter.length; i += 1) {
      if (shorter[i] !== longer[i]) return hasDuplicates(list) ? 'duplicate-elements' : 'incompatible-order';
    }
    if (longer === list && list.length > shorter.length) {
      if (hasDuplicates(list)) return 'duplicate-elements';
      this.#longest = list;
    }
    return '';
  }
}

const hasDuplicates = (list: readonly number[]): boolean => new Set(list).size !== list.length;
