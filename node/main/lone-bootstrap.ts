import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { writeAtomically } from '../files.ts';

/** From when its configuration is made until its node is first started. */
const FOUND_MS = 7 * 86_400_000;

const dayOf = (wallMs: number): string => new Date(wallMs).toISOString().slice(0, 10);

/** The last day on which a node whose configuration is made now, and lists it alone, may found a cluster. */
export const lastBootstrapDay = (wallMs: number): string => dayOf(wallMs + FOUND_MS);

export type LoneFacts = Readonly<{
  dataDir: string;
  /** The configuration lists this node alone, and does not say that it joins. */
  alone: boolean;
  /** A server was adopted into the data directory: that is to found a cluster. */
  adopted: boolean;
  /** `found_until` of the configuration; null: it does not say. */
  until: string | null;
  wallMs: number;
}>;

/**
 * A node whose configuration lists it alone founds its cluster without asking anybody. Others join later, and the file need
 * not change; so if it then loses its store, it must not found a second cluster. A mark outside of the store remembers that
 * there is one, and from then on the node joins. With a new disk the mark is gone, too: then it is the configuration that no
 * longer lets it.
 */
export class LoneFounder {
  readonly #mark: string;
  readonly #alone: boolean;
  readonly #adopted: boolean;
  readonly #mayFound: boolean;
  #founded: boolean;

  constructor({ dataDir, alone, adopted, until, wallMs }: LoneFacts) {
    this.#mark = join(dataDir, 'founded');
    this.#alone = alone;
    this.#adopted = adopted;
    this.#mayFound = adopted || until === null || dayOf(wallMs) <= until;
    this.#founded = existsSync(this.#mark);
  }

  /** Without a store it waits for the members of the cluster it founded. */
  get joins(): boolean {
    return this.#alone && (this.#founded || !this.#mayFound);
  }

  /**
   * Members may have it in their cluster, though nothing here says so: they are heard first. Not for a server that was adopted, whose
   * data they would have it replace.
   */
  get listens(): boolean {
    return this.#alone && !this.#adopted && !this.joins;
  }

  /** `baseline`: the log has begun. Nobody can have joined before that is said. */
  look(baseline: boolean): void {
    if (!baseline || !this.#alone || this.#founded) return;
    writeAtomically(
      this.#mark,
      'this node founded a cluster: without its store it joins, and founds none\n',
      'durable',
    );
    this.#founded = true;
  }
}
