// Begins a successor's epoch while its agent is still hearing of the Transfer.

import type { AgentReport } from '../../proto/binlogsvr-types.ts';
import type { ReplicatedState } from '../core/state/state-types.ts';

type Term = Pick<ReplicatedState, 'open' | 'epoch' | 'master'>;

/**
 * Sync needs phase 1 of Paxos, the standing acks and one append before mysqld may be opened. An agent that agrees to a
 * switchover can allow that to start at the Transfer. Only the agent opens mysqld, after the same checks as ever.
 */
export class HeadStart {
  readonly #self: number;
  #granted: Readonly<{ epoch: number; by: AgentReport }> | null = null;

  constructor(self: number) {
    this.#self = self;
  }

  /** Takes the state just after a Transfer, and the agent's last report. Returns true if sync may attach now. */
  transferred({ epoch, master }: Term, report: AgentReport | null): boolean {
    const isAllowed = master === this.#self && report?.takesOver === epoch - 1 && report.attachesAtTransfer === true;
    this.#granted = isAllowed ? { epoch, by: report } : null;
    return isAllowed;
  }

  /**
   * Returns the report as sync should see it. The head start lasts while the agent and the mysqld that agreed have not
   * acted on the Transfer, because their reports from before it may still arrive.
   */
  applyTo(report: AgentReport, { open, epoch }: Term): AgentReport {
    const granted = this.#granted;
    const isSame = report.incarnation === granted?.by.incarnation && report.mysqldPid === granted.by.mysqldPid;
    if (isSame && open && epoch === granted.epoch && report.role === 'replica') {
      return { ...report, attachEpoch: epoch };
    }
    this.#granted = null;
    return report;
  }
}
