// Recognises the answers of a master that may acknowledge a commit.

import { SERVER_STATUS } from '../../../mysql/protocol/capabilities.ts';
import type { TrackedOk } from '../../../mysql/protocol/session-track.ts';
import type { Statement } from '../sql/classify.ts';

/**
 * Decides for each OK from one session's master whether it may acknowledge a commit. MySQL normally lists its executed
 * GTIDs in such an OK. It does not when BEGIN commits the open transaction, or when the client has switched
 * session_track_gtids off.
 */
export class CommitWatch {
  #inTransaction = false;

  /**
   * Returns 'listed' if the GTIDs in the OK cover whatever was committed, and 'unlisted' if there may be a commit that
   * they do not cover. `pinned` means that the session has state which may include a change of the tracking.
   */
  judge(statement: Statement | null, ok: TrackedOk, pinned: boolean): 'none' | 'listed' | 'unlisted' {
    const before = this.#inTransaction;
    const after = (ok.status & SERVER_STATUS.IN_TRANS) !== 0;
    this.#inTransaction = after;
    // Even a plain SELECT may write, through a function in a view.
    if (statement === null) return 'none';
    const lists = ok.changes.some(({ kind }) => kind === 'gtids');
    // A procedure may commit by starting its next transaction.
    if (statement.stepwise) return lists && !after ? 'listed' : 'unlisted';
    if (lists) return 'listed';
    if (statement.cost !== 'none') return after ? 'none' : 'unlisted';
    if (pinned) return 'unlisted';
    // What is left are statements such as SET, SAVEPOINT and BEGIN. They commit only by ending an open transaction.
    const ended = before && (!after || ok.changes.some(({ kind }) => kind === 'transaction'));
    return ended ? 'unlisted' : 'none';
  }
}
