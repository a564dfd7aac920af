// Remembers what has happened to this node's data until the master's check has taken note of it.

import type { CheckState } from '../../base/check/check-state.ts';
import type { Attached } from '../../base/check/proof.ts';
import type { AgentReport } from '../../proto/binlogsvr-types.ts';

/** The key under which the store keeps it. */
export const TRAIL_META = 'data-trail';

type Trail = Readonly<{ attached: Attached | null; cloneId: number; donor: number }>;
const NO_TRAIL: Trail = { attached: null, cloneId: 0, donor: 0 };

export type DataTrailPort = Readonly<{
  self: number;
  check: () => Pick<CheckState, 'proof' | 'clones'>;
  logEnd: () => number;
  save: (json: string) => void;
}>;

/**
 * An agent knows only of its last start of mysqld and of its own clone. A restart before the check's next look would hide
 * that the node has replayed the log, or has another node's data.
 */
export class DataTrail {
  readonly #port: DataTrailPort;
  #trail: Trail;

  /** `json` is what was saved last, or null. */
  constructor(port: DataTrailPort, json: string | null) {
    this.#port = port;
    this.#trail = json === null ? NO_TRAIL : (JSON.parse(json) as Trail);
  }

  /** The start by which the other nodes judge this node's proof. Nothing holds for a clone that the check has not seen. */
  get replays(): Attached | null {
    const { attached } = this.#trail;
    return attached !== null && this.#hasUnseenClone ? { ...attached, position: 0 } : attached;
  }

  /** Takes a report, and adds what the check has yet to see. It returns the same object if that is nothing. */
  complete(report: AgentReport): AgentReport {
    this.#note(report);
    const { attached, cloneId, donor } = this.#trail;
    const { reclone } = report;
    const lacksStart = this.#hasUnseenStart && report.attached !== attached;
    const lacksClone = this.#hasUnseenClone && reclone?.cloneId === 0;
    if (!lacksStart && !lacksClone) return report;
    return {
      ...report,
      ...(lacksStart && { attached }),
      ...(lacksClone && { reclone: { ...reclone, cloneId, donor } }),
    };
  }

  #note({ attached, reclone, attachEpoch }: AgentReport): void {
    const before = this.#trail;
    if (attached && attached.id !== before.attached?.id) {
      const { position } = (this.#hasUnseenStart && before.attached) || attached;
      this.#trail = { ...this.#trail, attached: { id: attached.id, position: Math.min(position, attached.position) } };
    }
    // This report makes sync attach, so the log has all earlier writes and none of this epoch.
    const start = this.#trail.attached;
    if (attachEpoch !== 0 && start !== null && start.ledFrom === undefined && this.#hasUnseenStart)
      this.#trail = { ...this.#trail, attached: { ...start, ledFrom: this.#port.logEnd() } };
    // While the copy has not started, the last start is one of the data that it has replaced.
    if (reclone?.cloneId && reclone.cloneId !== before.cloneId)
      this.#trail = {
        attached: attached ? this.#trail.attached : null,
        cloneId: reclone.cloneId,
        donor: reclone.donor,
      };
    if (this.#trail !== before) this.#port.save(JSON.stringify(this.#trail));
  }

  get #hasUnseenStart(): boolean {
    const { self, check } = this.#port;
    const { attached } = this.#trail;
    return attached !== null && attached.id !== check().proof?.nodes[self]?.attachId;
  }

  get #hasUnseenClone(): boolean {
    const { self, check } = this.#port;
    const { cloneId } = this.#trail;
    return cloneId !== 0 && cloneId !== check().clones[self];
  }
}
