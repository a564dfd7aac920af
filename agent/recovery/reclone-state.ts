// The state of a re-clone, and the pure functions that choose its next step. reclone.ts performs the steps.

import { ruleHolds } from '../../base/rules.ts';
import type { RecloneJournal } from '../../mysqld/clone/reclone-plan.ts';
import { isSameFailure, type RecloneCause } from '../shared/reclone-cause.ts';
import type { StartFailure } from './start-failure.ts';

/** Data is replaced after mysqld has failed to start with it this many times in a row. */
const STARTS_MAX = 3;
/** Cloning stops after this many copies were unfit in the same way. By then the master was the donor, if it can be. */
const UNFIT_COPIES_MAX = 4;

export type RecloneState = Readonly<
  | { kind: 'idle' }
  /** The old data has yet to be set aside or erased. */
  | { kind: 'clearing'; journal: RecloneJournal }
  /** The data directory holds at most an unfinished copy. */
  | { kind: 'copying'; journal: RecloneJournal }
  /**
   * The copy is complete, and has yet to become a replica. When InnoDB fails at the first start after a CLONE, MySQL
   * rolls the clone back, and the next start succeeds with an empty data directory. `startFailure` then has the cause.
   */
  | { kind: 'settling'; journal: RecloneJournal; isFromMaster: boolean; startFailure: StartFailure | null }
>;

export function stateOf(journal: RecloneJournal | null, isFromMaster = false): RecloneState {
  if (journal === null) return { kind: 'idle' };
  if (journal.step === 'settle') return { kind: 'settling', journal, isFromMaster, startFailure: null };
  return { kind: journal.step === 'aside' ? 'clearing' : 'copying', journal };
}

export type NextStep = Readonly<
  { do: 'begin' } | { do: 'giveUp' } | { do: 'clear' | 'copy' | 'discardCopy'; journal: RecloneJournal }
>;

/** Chooses what to do with data that is unfit for `cause`. `earlier` has the failures since the node was a replica. */
export function nextStep(state: RecloneState, cause: RecloneCause, earlier: readonly RecloneCause[]): NextStep {
  if (state.kind === 'idle') return { do: 'begin' };
  const { journal } = state;
  if (state.kind !== 'settling') return { do: state.kind === 'clearing' ? 'clear' : 'copy', journal };
  const times = earlier.filter((each) => isSameFailure(each, cause)).length;
  const doesNotStart = cause.kind === 'noStart' || cause.kind === 'rolledBack';
  const isHopeless = times > 0 && (doesNotStart || state.isFromMaster || times + 1 >= UNFIT_COPIES_MAX);
  return isHopeless ? { do: 'giveUp' } : { do: 'discardCopy', journal };
}

/** Judges a failed start of mysqld. `failedBefore` counts the earlier ones for which the data may be to blame. */
export function judgeStart(
  state: RecloneState,
  { byItself, blames }: StartFailure,
  failedBefore: number,
): 'ignore' | 'setting' | 'runFiles' | 'tryAgain' | 'unfit' {
  if (state.kind === 'idle' && !byItself) return 'ignore';
  if (blames === 'runFiles' || (blames === 'setting' && ruleHolds('refused-setting-is-not-damage'))) return blames;
  return (failedBefore + 1) % STARTS_MAX === 0 ? 'unfit' : 'tryAgain';
}

/** Why an attempt has ended without new data. With 'keepsData', only an operator can let the re-clone begin. */
export type Setback = Readonly<
  { text: string } & ({ kind: 'refused' | 'keepsData' | 'gaveUp' } | { kind: 'copyFailed'; donor: number })
>;
