// Carries out the orders of `phxsql repair` and of `repair = "auto"`.

import { PhxError, reasonOf } from '../base/errors.ts';
import type { RecloneOptions } from '../mysqld/clone/clone-host.ts';
import type { RecloneReport, RepairOrder, View } from '../proto/binlogsvr-types.ts';
import { Recloner } from './recovery/reclone.ts';
import type { AgentContext } from './shared/context.ts';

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
      ? "its data differs from the master's, and check.repair is auto"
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
    // A difference that keeps coming back would fill the disk with copies.
    if ((await host.measure()).asides.length > 0) {
      throw refused('it still has data that was set aside earlier, so remove mysql.set-aside-* first');
    }
  }
}
