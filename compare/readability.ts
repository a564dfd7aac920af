/** Finds out which nodes cannot read a table that others can, and keeps a comparison away from known damage. */
import { type Skipped, type Subject, subjectKey } from '../base/check/check-state.ts';
import { Obstacle } from './node-reader.ts';
import type { Snapshot } from './snapshot.ts';

/** These errors come from our account, a limit on our session or concurrent DDL, and say nothing about the table. */
const NOT_OF_THE_TABLE: ReadonlySet<number> = new Set([1028, 1038, 1044, 1142, 1143, 1153, 1301, 1305, 1684]);
/** A clone mends these errors. It would not mend one such as a lack of memory. */
const OF_DAMAGE: Readonly<Record<number, string>> = {
  ...Object.fromEntries([126, 144, 145, 1034, 1194, 1195, 1712, 1817, 1877].map((errno) => [errno, 'it is corrupt'])),
  1812: 'its tablespace is missing',
  1814: 'its tablespace is discarded',
};

/** With `isKnown`, the node itself has reported the damage. */
export type Unreadable = Readonly<{ node: number; why: string; isDamage: boolean; isKnown: boolean }>;

/**
 * A node counts as unable to read the table if it says so itself, or if a step fails on it at two snapshots in a row. A
 * lost session, a lock or a timeout never counts. The other nodes then read without it, only to show that they can.
 */
export class Readability {
  /** The nodes that could not read the table at the last step. */
  unreadable: readonly Unreadable[] = [];
  /** The nodes that could. */
  readable: readonly number[] = [];
  /** It is set as soon as a step has lacked a node for this reason, because the table is then not compared. */
  skipped: Omit<Skipped, 'table'> | null = null;
  readonly #subject: Subject;
  /** The nodes that have failed since the last step that succeeded. */
  readonly #failed = new Set<number>();

  constructor(subject: Subject) {
    this.#subject = subject;
  }

  /**
   * Runs `step` on the nodes that can read the table. Returns 'again' if a failure has to be confirmed at the next
   * snapshot, and 'decided' if reading on would tell nothing more.
   */
  async attempt<T>(
    snapshot: Snapshot,
    step: (snapshot: Snapshot) => Promise<T>,
    countsErrors: boolean,
  ): Promise<T | 'again' | 'decided'> {
    const unreadable = knownIn(snapshot, this.#subject);
    for (;;) {
      const [first, ...rest] = snapshot.readers.filter(({ node }) => !unreadable.some((each) => each.node === node));
      if (first === undefined) {
        this.#note(snapshot, unreadable, []);
        return 'decided';
      }
      const readers = [first, ...rest] as const;
      try {
        const result = await step(unreadable.length === 0 ? snapshot : { ...snapshot, readers });
        this.#note(snapshot, unreadable, readers);
        return unreadable.every(({ isKnown }) => isKnown) ? result : 'decided';
      } catch (error) {
        if (!countsErrors || !isOfTheTable(error)) throw error;
        const { node, errno } = error;
        if (!this.#failed.has(node)) {
          this.#failed.add(node);
          return 'again';
        }
        const why = OF_DAMAGE[errno] ?? `MySQL error ${errno}`;
        unreadable.push({ node, why, isDamage: errno in OF_DAMAGE, isKnown: false });
      }
    }
  }

  #note(snapshot: Snapshot, unreadable: readonly Unreadable[], readers: readonly Readonly<{ node: number }>[]): void {
    this.#failed.clear();
    this.unreadable = unreadable.toSorted((a, b) => a.node - b.node);
    this.readable = readers.map(({ node }) => node).sort((a, b) => a - b);
    const [first] = this.unreadable;
    if (first === undefined) return;
    const server = snapshot.readers.find(({ node }) => node === first.node)?.server ?? `node ${first.node}`;
    const who = readers.length === 0 ? 'no node could' : `${server} could not`;
    this.skipped = { why: `${who} read it (${first.why})`, lasting: readers.length === 0 };
  }
}

const isOfTheTable = (error: unknown): error is Obstacle =>
  error instanceof Obstacle && error.kind === 'refused' && !NOT_OF_THE_TABLE.has(error.errno);

function knownIn({ damage }: Snapshot, subject: Subject): Unreadable[] {
  return [...(damage ?? [])].flatMap(([node, tables]) => {
    const known = tables.find((each) => subjectKey(each) === subjectKey(subject));
    return known === undefined ? [] : [{ node, why: known.why, isDamage: true, isKnown: true }];
  });
}
