// Keeps the agent's role, and what the status says about it.

import type { Logger } from '../base/ports.ts';
import type { Trouble } from '../mysqld/troubles.ts';
import type { AgentRole } from '../proto/binlogsvr-types.ts';
import { sameExposure } from './report.ts';
import { move } from './roles/roles.ts';
import type { Exposure } from './shared/context.ts';
import type { RecloneCause } from './shared/reclone-cause.ts';

export class AgentState {
  /** Why the role is 'failed'. `recloneCause` is set if a clone can end that. */
  failure = '';
  recloneCause: RecloneCause | null = null;
  /** Why mysqld did not start last time. The status keeps showing it during the next attempt. */
  startFailure = '';
  /** What SET PERSIST left behind in the datadir. */
  ignored = '';
  /** While this is set, nothing is reported: the agent is still examining a mysqld that outlived the last agent. */
  adopting = false;
  /** A promotion goes on for a moment after the role has become 'master'. */
  promotes = false;
  stopping = false;
  /** The trouble that `reason` describes, if it describes one. */
  trouble: Trouble | undefined;
  readonly #log: Logger;
  #role: AgentRole = 'stopped';
  #reason = 'starts';
  #exposure: Exposure = { servingWrites: false, attachEpoch: 0, reachable: true };

  constructor(log: Logger) {
    this.#log = log;
  }

  get role(): AgentRole {
    return this.#role;
  }

  get exposure(): Exposure {
    return this.#exposure;
  }

  get reason(): string {
    const failure = this.startFailure;
    if (failure === '' || this.#role !== 'recovering' || this.#reason === failure) return this.#reason;
    return `${this.#reason}; last time, ${failure}`;
  }

  /** Returns true if the role has changed. */
  become(role: AgentRole, reason: string): boolean {
    const before = this.#role;
    this.#role = move(before, role);
    this.#reason = reason;
    this.trouble = undefined;
    if (before !== role) this.#log.event('role', 'role', { from: before, to: role, reason });
    return before !== role;
  }

  say(reason: string, trouble?: Trouble): void {
    this.trouble = trouble;
    if (reason === this.#reason) return;
    this.#reason = reason;
    this.#log.debug('waits', { role: this.#role, reason });
  }

  /** Returns true if the exposure has changed. */
  expose(change: Partial<Exposure>): boolean {
    const before = this.#exposure;
    this.#exposure = { ...before, ...change };
    return !sameExposure(before, this.#exposure);
  }
}
