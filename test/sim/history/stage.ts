// What the operator of the world `history` has to work with.

import type { Prng } from '../../../base/prng.ts';
import type { Host } from './host.ts';
import type { Ledger } from './ledger.ts';

export const CALL_MS = 5_000;

export type Stage = {
  readonly random: Prng;
  readonly ledger: Ledger;
  /** How often the disk or the membership of a node was hurt. */
  hurts: number;
  /** The hosts of the cluster, without those of a copy. */
  readonly originals: () => readonly Host[];
  /** Those of them that the operator has not taken out of use. */
  readonly members: () => readonly Host[];
  readonly master: () => Host | undefined;
  /** Lets that much time pass, while the checkers watch. */
  readonly pass: (ms: number) => Promise<void>;
  /** Does the same while no client writes. */
  readonly rest: (ms: number) => Promise<void>;
  /** Writes to the trace, and counts `what`. */
  readonly say: (text: string, what: string) => void;
  readonly repair: (host: Host, from: Host | undefined) => void;
  /** force-quorum has given these nodes up. */
  readonly forced: (survivor: Host, lost: readonly number[]) => void;
  /** Copies all hosts, and runs the copy beside them for a while. */
  readonly runCopy: () => Promise<void>;
  /** Stops the members, and puts their disks into hosts at new addresses. `stays` goes on running for a while. */
  readonly moveAll: (stays?: Host) => void;
  /** Ends the host that has stayed. */
  readonly endOldHost: () => void;
};
