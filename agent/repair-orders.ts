// Carries out the orders of `phxsql repair` and of `repair = "auto"`.

import { PhxError, reasonOf } from '../base/errors.ts';
import { sizeText } from '../base/text/wording.ts';
import type { RecloneOptions } from '../mysqld/clone/clone-host.ts';
import { COPY_BYTES_MORE } from '../mysqld/clone/reclone-plan.ts';
import type { RecloneReport, RepairOrder, View } from '../proto/binlogsvr-types.ts';
import { Recloner } from './recovery/reclone.ts';
import type { AgentContext } from './shared/context.ts';

/** A repair that nobody has asked for must leave room for the data to grow, and its copies must not fill the disk. */
const ROOM_FACTOR = { first: 1.25, later: 2 };

/**
 * A repair is a re-clone that may copy a node whose data is known to differ. An order allows one attempt to begin it.
 * If that is refused, the node goes on as before, and the report gives the reason.
 */
export class RepairOrders {
  readonly recloner: Recloner;
  readonly #context: AgentContext;
  readonly #options: RecloneOptions;
  #last = { orderId: 0, refusal: '' };

  constructor(context: AgentContext, options: RecloneOptions) {
    this.#context = context;
    this.#options = options;
    this.recloner = new Recloner(options);
  }

  get report(): RecloneReport {
    return { ...this.#last, ...this.recloner.report };
  }

  /** The order in this view, unless it has been taken up. */
  newOrder(view: View | null): RepairOrder | null {
    return view?.repair && view.repair.id !== this.#last.orderId ? view.repair : null;
  }

  /** @throws RetryLaterError if the re-clone has begun and must be continued */
  async carryOut(order: RepairOrder): Promise<void> {
    this.#last = { orderId: order.id, refusal: '' };
    const reason = order.automatic
      ? 'its data differs from that of the master which wrote it'
      : `an operator asked for the data of node ${order.from} (phxsql repair)`;
    try {
      await this.#requireAllowed(order);
      await this.recloner.take(this.#context, order, reason);
    } catch (error) {
      this.#last = { orderId: order.id, refusal: reasonOf(error) };
      return this.#context.log.info('the repair was refused', { reason: reasonOf(error) });
    }
    await this.recloner.run(this.#context, { cause: { kind: 'begun' }, reason });
  }

  async #requireAllowed({ automatic }: RepairOrder): Promise<void> {
    const { host, policy } = this.#options;
    const refused = (why: string): PhxError => new PhxError('MEMBER_REFUSED', why);
    if (policy.mode === 'off') throw refused('reprovision is off in [recovery] of its configuration');
    if (!automatic) return;
    if (this.recloner.base !== '') throw refused('a re-clone is in progress');
    const { bytes, freeBytes, asides } = await host.measure();
    const neededBytes = bytes * (asides.length === 0 ? ROOM_FACTOR.first : ROOM_FACTOR.later) + COPY_BYTES_MORE;
    if (freeBytes >= neededBytes) return;
    const how = asides.length === 0 ? 'free some space' : 'delete mysql.set-aside-* if you need none of its rows';
    throw refused(
      `it needs ${sizeText(neededBytes)} to keep its data beside a new copy, and has ${sizeText(freeBytes)} free; ${how}`,
    );
  }
}
