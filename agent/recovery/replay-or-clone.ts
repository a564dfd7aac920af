/**
 * Lets a new node get its data by the faster way. The node starts to replay the log, which shows how fast that goes
 * with this workload on this machine. If the rest would take much longer than a copy, the node clones instead.
 */
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { PolledNode } from '../../mysqld/clone/clone-donor.ts';

/** A clone costs a fresh data directory and two starts of mysqld, however little it copies. */
const CLONE_FIXED_MS = 15_000;
/** Without a configured limit a clone is assumed to run at about the speed of a gigabit network. */
const CLONE_MIB_PER_S = 100;
/** A clone also loads the donor, so it has to be clearly faster. */
const ADVANTAGE_MIN = 1.5;
/** The pace of a shorter replay says too little. */
const OBSERVED_MS_MIN = 3_000;

export class ReplayOrClone {
  readonly #mibPerS: number;
  /** What the log held when the replay began. What comes later has to be replayed either way. */
  #start: Readonly<{ at: number; log: GtidSet; left: number }> | null = null;

  /** `cloneMaxMiBPerS`: 0 means no limit. */
  constructor(cloneMaxMiBPerS: number) {
    this.#mibPerS = cloneMaxMiBPerS || CLONE_MIB_PER_S;
  }

  /** Returns 'done' once the node has replayed the log, 'replay' while it should go on, or the reason to clone. */
  judge(now: number, executed: string, polled: readonly PolledNode[]): 'done' | 'replay' | Readonly<{ clone: string }> {
    const master = polled.find(({ answer }) => answer?.agent?.role === 'master')?.answer;
    if (!master) return 'replay';
    const log = this.#start?.log ?? GtidSet.parse(master.logSet);
    const left = log.subtract(GtidSet.parse(executed)).count();
    if (left === 0) return 'done';
    this.#start ??= { at: now, log, left };
    const elapsedMs = now - this.#start.at;
    const bytes = master.agent?.dataBytes ?? 0;
    if (bytes === 0 || elapsedMs < OBSERVED_MS_MIN) return 'replay';
    const cloneMs = CLONE_FIXED_MS + (1000 * bytes) / (this.#mibPerS * 1024 ** 2);
    const done = this.#start.left - left;
    // One large transaction shows no progress. It is assumed to need as long again as it has taken so far.
    const replayMs = done > 0 ? (elapsedMs * left) / done : elapsedMs;
    if (replayMs <= cloneMs * ADVANTAGE_MIN) return 'replay';
    const [replay, clone] = [replayMs, cloneMs].map((ms) => Math.round(ms / 1000));
    return { clone: `replaying the log would take about ${replay} s more, and cloning about ${clone} s` };
  }
}
