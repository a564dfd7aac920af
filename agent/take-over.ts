// Decides whether this node agrees to become master in a switchover.

import { electable, type Observation, troubleOfReplica } from './decide.ts';
import { unloggedAsMaster } from './standby/candidate.ts';

/** Returns why the local mysqld cannot take over from the master that asks, or null. */
export function objectionToTakeOver(o: Observation): string | null {
  const { mysqld, view } = o;
  if (o.role !== 'replica') return `this node is ${o.role}`;
  if (mysqld.state === 'none' || mysqld.probe === null || view === null) return 'mysqld does not answer yet';
  const trouble = troubleOfReplica(o);
  if (trouble !== null) return 'reason' in trouble ? trouble.reason : trouble.do;
  if (mysqld.channel?.applier !== true || mysqld.channel.receiver !== 'ON') return 'its replication is not running';
  const objection = electable(o, mysqld, view);
  if (objection !== null) return objection;
  // Under load this passes in a moment, so any other reason is reported first.
  if (mysqld.relation === 'extra' || mysqld.relation === 'unknown')
    return 'its transactions are being compared with the log';
  return unloggedAsMaster(mysqld.probe, view);
}

/**
 * This node's answer to a master that wants to switch over to it. Agreeing is like a campaign: it holds only
 * for the current mysqld, and only that process is promoted if the log names this node.
 */
export class TakeOver {
  #epoch = 0;
  #objection = '';

  /** The epoch from which this node has agreed to take over; 0 if none. */
  get epoch(): number {
    return this.#epoch;
  }

  /** Why it has not agreed; '' if no master asks. */
  get objection(): string {
    return this.#objection;
  }

  /** Returns true if the answer has changed. */
  update(o: Observation): boolean {
    const asked = o.view?.membership?.takesOver ?? 0;
    const objection = asked === 0 ? '' : (objectionToTakeOver(o) ?? '');
    const epoch = asked === 0 || objection !== '' ? 0 : asked;
    const changed = epoch !== this.#epoch || objection !== this.#objection;
    this.#epoch = epoch;
    this.#objection = objection;
    return changed;
  }
}
