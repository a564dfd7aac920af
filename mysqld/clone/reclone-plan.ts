import { RESERVE_BYTES_MAX } from '../../base/disk-budget.ts';
import type { Donor, DonorTerms } from './clone-donor.ts';

/**
 * The steps of a re-clone. They are recorded on disk, so after a crash the same step runs again.
 *
 *   why ─► a majority answers ─► somebody else has the data ─► room for both ─► kill, reap
 *          (else nothing is touched, and it is asked again)                         │
 *                                                                                   ▼
 *    journal: aside ─► old data directory renamed or erased ─► journal: clone ─► fresh one, mysqld offline and read-only
 *                                                                   ▲               │
 *                                     another donor, after a pause  │ died, hung,   ▼
 *                                                                   └─ refused ── CLONE ─► mysqld ends
 *                                                                                              │
 *    journal gone ◄── replica ◄── settle ◄── recover, as before every start ◄── journal: settle ┘
 *
 * From the step `clone` on, the data directory holds only an unfinished copy, which a new attempt throws away.
 */
export type RecloneStep = 'aside' | 'clone' | 'settle';

export type RecloneJournal = DonorTerms &
  Readonly<{
    version: 1;
    step: RecloneStep;
    /** Why the data has to be replaced, in words. */
    reason: string;
    /** The folder the old data directory is renamed to, beside it; null: it is erased. */
    aside: string | null;
    /** The old data was only behind, so a later re-clone may delete that folder. */
    isDisposable?: boolean;
    /** The donor, and in `base` what it had executed before the copy. The log after `base` is kept. 0 and '' at first. */
    donor: number;
    base: string;
    /** Copies begun so far. */
    attempts: number;
  }>;

/**
 * 'empty': the data holds nothing worth keeping. 'behind': the log has all it holds, but has purged what comes next.
 */
export type RecloneKind = 'empty' | 'behind' | 'diverged';

export type ReclonePolicy = Readonly<{
  /** off: a node that needs new data says so and waits. */
  mode: 'auto' | 'off';
  /** What becomes of data that is not in the log. */
  divergedData: 'set-aside' | 'erase';
  /** 0: no bound. */
  cloneMaxMiBPerS: number;
}>;

export const DEFAULT_RECLONE_POLICY: ReclonePolicy = {
  mode: 'auto',
  divergedData: 'set-aside',
  // This is about the speed of a gigabit network, and leaves the donor able to serve.
  cloneMaxMiBPerS: 100,
};

/** What decide.ts knows about re-cloning. */
export type RecloneFacts = Readonly<{
  mode: ReclonePolicy['mode'];
  /** A re-clone has begun and is not complete. Nothing else may use the data directory. */
  underWay: boolean;
  /** The time until the next attempt is allowed. */
  retryInMs: number;
  /** The outcome of the last attempt; '' if there was none. */
  said: string;
  /** The node keeps its data until an operator decides, because that is known to differ from the master's. */
  keepsData?: boolean;
  /** Why a new node should stop replaying the log and clone, if it should. */
  cloneIsFaster?: string | null;
}>;

export type DataFacts = Readonly<{
  /** Bytes of the data directory; 0 if there is none. */
  bytes: number;
  freeBytes: number;
  /** The size of the log, if that is on the same disk. It gives way to the copy. */
  logBytes?: number;
  /** Why no clone could replace the data. It is '' or absent if one could. */
  obstacle?: string;
  /** What was set aside earlier. The next such folder replaces those that are disposable. */
  asides: readonly Readonly<{ bytes: number; isDisposable: boolean }>[];
}>;

/** The space for a fresh data directory with its redo log and binlog, in addition to the copied data. */
export const COPY_BYTES_MORE = 512 * 1024 * 1024;

export type Disposal = Readonly<{ do: 'set-aside' | 'erase' }> | Readonly<{ do: 'refuse'; reason: string }>;

/**
 * Decides what happens to the old data. `copyBytes` is the size of the master's data, or 0 if that is not known.
 * Data that is only behind holds nothing that the log lacks, so it is kept only if there is room to spare.
 * With 'keep', no setting lets it be erased.
 */
export function dispose(
  kind: RecloneKind,
  divergedData: ReclonePolicy['divergedData'] | 'keep',
  { bytes, freeBytes, asides, obstacle, logBytes = 0 }: DataFacts,
  copyBytes = 0,
): Disposal {
  if (obstacle) return { do: 'refuse', reason: obstacle };
  const most = freeBytes + bytes + logBytes;
  if (copyBytes > 0 && most < copyBytes + RESERVE_BYTES_MAX) {
    const sizes = `it needs ${sizeOf(copyBytes + RESERVE_BYTES_MAX)}, and at most ${sizeOf(most)} can be freed`;
    return { do: 'refuse', reason: `a copy of the data would not fit on its disk: ${sizes}; add space` };
  }
  if (bytes === 0 || divergedData === 'erase' || kind === 'empty') return { do: 'erase' };
  const needed = Math.max(bytes, copyBytes) + COPY_BYTES_MORE;
  if (kind === 'behind') return { do: asides.length === 0 && freeBytes >= needed ? 'set-aside' : 'erase' };
  const room = asides.reduce((sum, each) => sum + (each.isDisposable ? each.bytes : 0), freeBytes);
  if (room >= needed) return { do: 'set-aside' };
  const how = asides.length === 0 ? 'free some space' : 'delete mysql.set-aside-* if you need none of its rows';
  const orErase = divergedData === 'keep' ? '' : ', or set recovery.diverged_data = "erase"';
  return {
    do: 'refuse',
    reason: `no room to set the diverged data aside: ${sizeOf(freeBytes)} free, ${sizeOf(needed)} needed for a copy beside it; ${how}${orErase}`,
  };
}

const PAUSES_MS = [1_000, 5_000, 15_000, 60_000, 300_000] as const;

/** Returns the pause before the next attempt, after `failures` failed ones. */
export function pauseAfter(failures: number): number {
  return PAUSES_MS[Math.min(Math.max(failures, 1), PAUSES_MS.length) - 1] as number;
}

/** Of performance_schema.clone_progress. */
export type CloneProgress = Readonly<{
  /** DROP DATA, FILE COPY, PAGE COPY, REDO COPY, FILE SYNC, RESTART, RECOVERY; '' = not begun. */
  stage: string;
  doneBytes: number;
  /** 0 until the donor has told. */
  estimateBytes: number;
}>;

/**
 * A clone without progress for this long is given up. One from a master hangs while a commit waits (docs/SCHEDULES.md
 * 26).
 */
const STALL_MS = { replica: 60_000, master: 15_000 } as const;
/** In these stages the recipient works alone and shows no progress. */
const QUIET_STAGES: readonly string[] = ['DROP DATA', 'FILE SYNC'];
const QUIET_STALL_MS = 900_000;

export function stallMs(donor: Pick<Donor, 'master'>, { stage }: CloneProgress): number {
  if (QUIET_STAGES.includes(stage)) return QUIET_STALL_MS;
  return donor.master ? STALL_MS.master : STALL_MS.replica;
}

/** Two equal keys mean that there was no progress. */
export const progressKey = ({ stage, doneBytes }: CloneProgress): string => `${stage} ${doneBytes}`;

/** `clones from node 2: 43 % (1.2 of 2.8 GiB), about 12 s left` */
export function describeProgress(donor: Pick<Donor, 'node'>, progress: CloneProgress, elapsedMs: number): string {
  const { doneBytes, estimateBytes, stage } = progress;
  const what = `clones from node ${donor.node}`;
  if (stage === '' || estimateBytes === 0) return `${what}: begins`;
  const done = Math.min(doneBytes, estimateBytes);
  const percent = Math.floor((100 * done) / estimateBytes);
  const amount = amountOf(done, estimateBytes);
  if (stage !== 'FILE COPY') return `${what}: ${percent} % (${amount}), ${stage.toLowerCase()}`;
  if (done === 0) return `${what}: ${percent} % (${amount})`;
  const leftMs = (elapsedMs / done) * (estimateBytes - done);
  return `${what}: ${percent} % (${amount}), about ${duration(leftMs)} left`;
}

const UNITS = [
  [1024 ** 4, 'TiB'],
  [1024 ** 3, 'GiB'],
  [1024 ** 2, 'MiB'],
] as const;

/** `1.2 of 2.8 GiB`: in the unit of the whole. */
function amountOf(done: number, whole: number): string {
  const [unit, name] = UNITS.find(([size]) => whole >= size) ?? UNITS[2];
  return `${(done / unit).toFixed(1)} of ${(whole / unit).toFixed(1)} ${name}`;
}

const sizeOf = (bytes: number): string => amountOf(bytes, bytes).replace(/^.* of /, '');

function duration(ms: number): string {
  const seconds = Math.ceil(ms / 1000);
  if (seconds < 120) return `${seconds} s`;
  return seconds < 7200 ? `${Math.round(seconds / 60)} min` : `${(seconds / 3600).toFixed(1)} h`;
}
