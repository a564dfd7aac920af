// Remembers the error at which the applier has stopped, for the status and the journal.

import type { Logger } from '../../base/ports.ts';
import { describeApplierError } from '../../base/text/applier-text.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { Channel, Probe } from '../../mysqld/mysqld-admin.ts';
import type { ApplierError } from '../../proto/binlogsvr-types.ts';

/**
 * Remembers the error that the applier has stopped at, until mysqld is past it. Every retry clears the error in
 * mysqld, so without this memory it would come and go in the status. The journal gets one event at each end.
 */
export class ApplierStop {
  readonly #log: Logger;
  #error: ApplierError | null = null;

  constructor(log: Logger) {
    this.#log = log;
  }

  get error(): ApplierError | null {
    return this.#error;
  }

  update(probe: Pick<Probe, 'gtidExecuted'>, channel: Channel | null): void {
    const found = channel?.applier === false ? channel.applierError : undefined;
    // An error in a batch does not name the transaction that failed. The retry without batches will.
    if (found !== undefined && channel?.batched !== true && !isExecuted(found, probe)) this.#stoppedAt(found);
    else if (this.#error !== null && (this.#error.gtid === '' ? channel?.applier : isExecuted(this.#error, probe))) {
      this.#log.event('applier', 'replication has resumed after the applier error', { gtid: this.#error.gtid });
      this.#error = null;
    }
  }

  /** Says whether the agent has given up retrying. */
  setPermanent(permanent: boolean): void {
    if (this.#error !== null) this.#error = { ...this.#error, permanent };
  }

  /** The transaction that the agent has given up on; '' if there is none. */
  get blockedAt(): string {
    return this.#error?.permanent === true ? this.#error.gtid : '';
  }

  #stoppedAt(error: ApplierError): void {
    const { gtid, table, errno } = error;
    if (gtid === this.#error?.gtid && errno === this.#error.errno) return;
    this.#error = error;
    this.#log.event('applier', `replication has stopped: ${describeApplierError(error)}`, { gtid, table, errno });
  }
}

function isExecuted({ gtid }: ApplierError, { gtidExecuted }: Pick<Probe, 'gtidExecuted'>): boolean {
  return gtid !== '' && GtidSet.parse(gtidExecuted).contains(gtid);
}
