// Decides whether a node that is configured alone may bootstrap a cluster.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { writeAtomically } from '../../base/system/durable-file.ts';

/** The time allowed between writing a configuration and first starting its node. */
const FOUND_MS = 7 * 86_400_000;

const dayOf = (wallMs: number): string => new Date(wallMs).toISOString().slice(0, 10);

/** Returns the last day on which a node may bootstrap a cluster if its one-node configuration is written now. */
export const lastBootstrapDay = (wallMs: number): string => dayOf(wallMs + FOUND_MS);

/** Today counts as a future day. */
export const isFutureDay = (day: string, wallMs: number): boolean => dayOf(wallMs) <= day;

export type LoneFacts = Readonly<{
  dataDir: string;
  /** True if the configuration lists only this node and does not say that it joins a cluster. */
  alone: boolean;
  /** True if an existing MySQL server was adopted into the data directory in order to bootstrap a cluster. */
  adopted: boolean;
  /** The configuration's `found_until`, or null if it is not set. */
  until: string | null;
  wallMs: number;
}>;

/**
 * A node whose configuration lists only itself bootstraps its cluster without asking any other node. Others join later,
 * and the file need not change. If the node then loses its store, it must not bootstrap a second cluster. A marker file
 * outside the store records that a cluster exists, and from then on the node joins instead. A new disk loses the marker
 * too. Then founding-record.ts prevents the bootstrap, and on a new host the configuration's `found_until` does.
 */
export class SingleNodeBootstrap {
  readonly #mark: string;
  readonly #alone: boolean;
  readonly #adopted: boolean;
  readonly #mayFound: boolean;
  #founded: boolean;

  constructor({ dataDir, alone, adopted, until, wallMs }: LoneFacts) {
    this.#mark = join(dataDir, 'founded');
    this.#alone = alone;
    this.#adopted = adopted;
    this.#mayFound = adopted || until === null || isFutureDay(until, wallMs);
    this.#founded = existsSync(this.#mark);
  }

  /** True if the node, when it has no store, must wait for the members of its existing cluster. */
  get joins(): boolean {
    return this.#alone && (this.#founded || !this.#mayFound);
  }

  /**
   * True if the node first waits to be contacted, because it may belong to a cluster although nothing here says so. An
   * adopted server does not wait, because that cluster would make it replace its data.
   */
  get listens(): boolean {
    return this.#alone && !this.#adopted && !this.joins;
  }

  /** Writes the marker once the log has a baseline. No other node can have joined before this is called. */
  poll(baseline: boolean): void {
    if (!baseline || !this.#alone || this.#founded) return;
    writeAtomically(
      this.#mark,
      'This node has bootstrapped a cluster. Without its store it rejoins that cluster and does not bootstrap another.\n',
      'durable',
    );
    this.#founded = true;
  }
}
