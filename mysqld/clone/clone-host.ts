// The interface through which a re-clone reaches files, CLONE and the other nodes.

import type { PolledNode } from './clone-donor.ts';
import type { CloneProgress, DataFacts, RecloneJournal, ReclonePolicy } from './reclone-plan.ts';

export type RecloneOptions = Readonly<{ host: CloneHost; policy: ReclonePolicy }>;

export type CloneSource = Readonly<{ host: string; port: number; maxMiBPerS: number }>;

/**
 * What a re-clone needs in addition to the MysqldServer: the whole data directory, the journal, CLONE, and the other
 * nodes. host/clone/local-clone.ts implements it.
 */
export interface CloneHost {
  /** The version of this node's server. */
  readonly mysqlVersion: string;

  /** Null if nothing is under way. @throws PhxError STORE_CORRUPT */
  readJournal(): Promise<RecloneJournal | null>;
  /** On disk when it resolves. */
  writeJournal(journal: RecloneJournal): Promise<void>;
  removeJournal(): Promise<void>;

  /** Unlike `setAside` and `erase`, this may be called while mysqld runs. */
  measure(): Promise<DataFacts>;
  /**
   * Renames the data directory to `folder` beside it, with `reason` in it, and removes the earlier folders that were
   * set aside as disposable. It can be repeated.
   */
  setAside(folder: string, reason: string, isDisposable: boolean): Promise<void>;
  /** True if the data directory was set aside once or has a note of its history. No unfinished copy is like that. */
  holdsReturnedData(): Promise<boolean>;
  /** Removes the data directory in one step, and what was planned for it. Can be repeated. */
  erase(): Promise<void>;

  /** Asks all other nodes. It never rejects: a node that does not answer comes with the reason. */
  poll(): Promise<readonly PolledNode[]>;

  /**
   * Replaces the running mysqld's data with a clone, on its own connection. It resolves when the copy is complete, and
   * mysqld then exits. It rejects with mysqld's error, or MYSQL_DOWN.
   */
  clone(source: CloneSource): Promise<void>;
  /** Returns the clone's progress, or null before it has begun. */
  progress(): Promise<CloneProgress | null>;
  /** Closes the connections. */
  hangUp(): void;
}
