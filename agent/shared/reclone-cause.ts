// Why a node's data has to be replaced. The re-clone decides on these values, and uses sentences only for output.

export type RecloneCause = Readonly<
  /** An operator has run `phxsql repair` or `phxsql node restart --new-data`. */
  | { kind: 'operator' }
  /** `repair = "auto"` has ordered it. */
  | { kind: 'autoRepair' }
  /** The journal on disk describes a re-clone that has begun. */
  | { kind: 'begun' }
  /** The log has purged what mysqld needs next. */
  | { kind: 'behind' }
  /** A new node would take longer to replay the log than to clone. */
  | { kind: 'slowReplay' }
  /** mysqld has committed these transactions, and the log lacks them or has others under their GTIDs. */
  | { kind: 'errant'; gtids: string }
  | { kind: 'applierError'; errno: number; table: string }
  /** mysqld does not start, or MySQL has rolled a copy back for that reason. `signature` identifies its complaint. */
  | { kind: 'noStart' | 'rolledBack'; signature: string }
  | { kind: 'applierCrashes' | 'damaged' | 'lostGtids' | 'xaDiffers' | 'unusableBinlog' }
  | { kind: 'foreignData' | 'holdsSkipped' | 'incompleteCopy' | 'relayLogGap' }
>;

/** A cause, with the sentence that describes it to the operator. */
export type RecloneNeed = Readonly<{ cause: RecloneCause; reason: string }>;

/** Tells whether a copy has failed in the same way as earlier data. GTIDs differ between copies, so they do not count. */
export function isSameFailure(a: RecloneCause, b: RecloneCause): boolean {
  if ('signature' in a && 'signature' in b) return a.signature === b.signature;
  if (a.kind === 'applierError' && b.kind === 'applierError') return a.errno === b.errno && a.table === b.table;
  return a.kind === b.kind;
}
