// Lets a re-clone take known differences between the nodes into account, and carries out orders for a repair.

import { PhxError, reasonOf } from '../base/errors.ts';
import { chooseDonor, type PolledNode } from '../mysqld/clone/clone-donor.ts';
import type { CloneHost, RecloneOptions } from '../mysqld/clone/clone-host.ts';
import type { RecloneJournal, RecloneKind } from '../mysqld/clone/reclone-plan.ts';
import type { RecloneReport, RepairOrder, View } from '../proto/binlogsvr-types.ts';
import { Recloner } from './recovery/reclone.ts';
import type { AgentContext } from './shared/context.ts';

/**
 * A repair is a re-clone of a replica that still works. An order allows one attempt to begin it. If that is refused,
 * the replica goes on as before, and the report gives the reason.
 */
export class RepairOrders {
  readonly recloner: Recloner;
  readonly #context: AgentContext;
  readonly #options: RecloneOptions;
  /** The order of the re-clone in progress. */
  #order: RepairOrder | null = null;
  #report: RecloneReport = { orderId: 0, refusal: '', cloneId: 0, donor: 0 };

  constructor(context: AgentContext, options: RecloneOptions) {
    const { host, policy } = options;
    this.#context = context;
    this.#options = options;
    const keepsData = (): boolean => this.#order?.automatic === true;
    const ranking: CloneHost = {
      mysqlVersion: host.mysqlVersion,
      readJournal: () => host.readJournal(),
      writeJournal: (journal) => host.writeJournal(journal).then(() => this.#written(journal)),
      removeJournal: () => host.removeJournal(),
      measure: () => host.measure(),
      setAside: (folder, reason) => host.setAside(folder, reason),
      erase: () => host.erase(),
      poll: async () => (await host.poll()).map((peer) => this.#ranked(peer)),
      clone: (source) => host.clone(source),
      progress: () => host.progress(),
      hangUp: () => host.hangUp(),
    };
    this.recloner = new Recloner({
      host: ranking,
      policy: {
        get mode() {
          return policy.mode;
        },
        get divergedData() {
          return keepsData() ? 'set-aside' : policy.divergedData;
        },
        get cloneMaxMiBPerS() {
          return policy.cloneMaxMiBPerS;
        },
      },
    });
  }

  get report(): RecloneReport {
    return this.#report;
  }

  /** The order in this view, unless it has been taken up. */
  newOrder(view: View | null): RepairOrder | null {
    return view?.repair && view.repair.id !== this.#report.orderId ? view.repair : null;
  }

  /** Data that is only behind may be erased. Data that differs may be the only right copy, so it counts as diverged. */
  kindOf(kind: RecloneKind): RecloneKind {
    return kind === 'behind' && this.#differs(this.#context.options.self.id) ? 'diverged' : kind;
  }

  /** @throws RetryLaterError if the re-clone has begun and must be continued */
  async carryOut(order: RepairOrder): Promise<void> {
    const { clock, log } = this.#context;
    this.#report = { ...this.#report, orderId: order.id, refusal: '' };
    this.#order = order;
    const reason = order.automatic
      ? "its data differs from the master's, and check.repair is auto"
      : `an operator asked for the data of node ${order.from} (phxsql repair)`;
    try {
      await this.#requirePossible(order);
      await this.recloner.run(this.#context, 'diverged', reason);
    } catch (error) {
      if (this.recloner.facts(clock.now()).underWay) throw error;
      this.#order = null;
      this.#report = { ...this.#report, refusal: reasonOf(error) };
      log.info('the repair was refused', { reason: reasonOf(error) });
    }
  }

  async #requirePossible({ from, automatic }: RepairOrder): Promise<void> {
    const { host, policy } = this.#options;
    const refused = (why: string): PhxError => new PhxError('MEMBER_REFUSED', why);
    if (policy.mode === 'off') throw refused('reprovision is off in [recovery] of its configuration');
    if (automatic && (await host.measure()).asideBytes !== null) {
      throw refused('it would erase the data that was set aside earlier, so remove mysql.set-aside-* first');
    }
    const { donor, refusal } = chooseDonor({
      polled: (await host.poll()).filter(({ node }) => this.#isWanted(node, from)),
      mysqlVersion: host.mysqlVersion,
      purged: this.#context.views.view?.purged ?? '',
      holdsData: true,
      failures: new Map(),
    });
    if (donor === null) throw refused(`it has no donor: ${refusal}`);
  }

  /**
   * A node in maintenance is the donor of last resort. So is every node but the one that the operator chose, or, without
   * such a choice, a node that differs from the master.
   */
  #ranked(peer: PolledNode): PolledNode {
    const from = this.#order?.from ?? 0;
    if (peer.answer === null) return peer;
    const isLast = !this.#isWanted(peer.node, from) || (from === 0 && peer.answer.maintenance === true);
    return { ...peer, answer: { ...peer.answer, maintenance: isLast } };
  }

  #isWanted(node: number, from: number): boolean {
    return from === 0 ? !this.#differs(node) : node === from;
  }

  #differs(node: number): boolean {
    return this.#context.views.lastView?.differing?.includes(node) ?? false;
  }

  #written({ step, donor }: RecloneJournal): void {
    if (step !== 'settle') return;
    this.#order = null;
    this.#report = { ...this.#report, cloneId: Math.floor(this.#context.clock.wall()), donor };
  }
}
