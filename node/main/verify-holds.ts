import { instanceId } from '../../base/brands.ts';
import { PhxError } from '../../base/errors.ts';
import type { LogHold } from '../../binlogsvr/core/log/log-hold.ts';
import type { HoldReply, HoldRequest } from '../../proto/binlogsvr-types.ts';
import type { AppendGate } from '../../sync/append-gate.ts';

/**
 * Serves the two kinds of pause that a comparison of the nodes asks for. Holds on the dump have positive ids, and holds
 * on appends have negative ones.
 */
export class VerifyHolds {
  readonly #log: LogHold;
  readonly #appends: AppendGate;
  /** The number of accepted appends when the hold began. An append with an unknown outcome may still land later. */
  #heldAt = -1;

  constructor(log: LogHold, appends: AppendGate) {
    this.#log = log;
    this.#appends = appends;
  }

  /** @throws PhxError BUSY, WRONG_EPOCH, CONFIG_INVALID */
  async hold(request: HoldRequest): Promise<HoldReply> {
    switch (request.what) {
      case 'appends': {
        const id = await this.#appends.close(request.ms);
        this.#heldAt = this.#log.state.appendSeq;
        return this.#reply(-id);
      }
      case 'dump': {
        const { epoch, index, ms, replaces } = request;
        const { state } = this.#log;
        const [at, { appendSeq }] = index === 0 ? [state.appliedIndex, state] : [instanceId(index), request];
        return this.#reply(this.#log.hold({ epoch, appendSeq, at }, ms, replaces));
      }
      default:
        request satisfies never;
        throw new PhxError('CONFIG_INVALID', 'hold: the kind must be appends or dump');
    }
  }

  end(id: number): boolean {
    if (id > 0) return this.#log.end(id);
    return this.#appends.open(-id) && this.#log.state.appendSeq === this.#heldAt;
  }

  #reply(id: number): HoldReply {
    const { epoch, appliedIndex, appendSeq, gtidSet } = this.#log.state;
    return { id, epoch, index: appliedIndex, appendSeq, gtidSet: gtidSet.toString() };
  }
}
