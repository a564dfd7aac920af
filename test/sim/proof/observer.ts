// Watches the switchovers, statements and clones of the world `proof`, and tells them to its checker.

import { loggedCheck } from '../../../binlogsvr/core/state/check-rule.ts';
import type { CloneHost } from '../../../mysqld/clone/clone-host.ts';
import type { LogChecker, LoggedTransaction } from '../checkers/log.ts';
import type { Order, TrueData } from '../checkers/true-data.ts';
import type { SimNetwork } from '../machine/network.ts';
import type { Server } from '../machine/rpc.ts';
import { type Cells, cellOf, cellsIn } from '../mysqld/storage/tables.ts';
import type { SimNode } from '../node.ts';
import type { Stage } from './stage.ts';

/** A node that was out of reach within this time may have been missed by another node's last poll. */
const REACH_MS = 3_000;

export class Observer {
  readonly #stage: Stage;
  readonly #checker: TrueData;
  readonly #log: LogChecker;
  readonly #network: SimNetwork;
  #position = 0;
  #instance = 0;
  /** The epochs in which a switchover that may go on without the proof is under way. */
  readonly #forced = new Set<number>();
  /** What the master of each epoch showed when it asked for the transfer, unless that was forced. */
  readonly #shown = new Map<number, Readonly<{ node: number; cells: Cells }>>();
  #transferred: Readonly<{ epoch: number; to: number }> | null = null;
  readonly #orders = new Map<number, Order>();
  readonly #stores = new Map<number, string>();
  readonly #outOfReachAt = new Map<number, number>();
  /** The nodes that are in an automatic repair, each with the nodes that it could reach when it began. */
  readonly #repairing = new Map<number, ReadonlySet<number>>();

  constructor(stage: Stage, checker: TrueData, log: LogChecker, network: SimNetwork) {
    this.#stage = stage;
    this.#checker = checker;
    this.#log = log;
    this.#network = network;
  }

  cellsOf(node: number): Cells {
    return cellsIn(this.#stage.mysqldOf(node).disk.engine.rows);
  }

  watch(node: number, { services }: Server): void {
    const { replicatedLog, check } = services;
    const { kernel, tally } = this.#stage;
    const { storeId } = replicatedLog.self;
    if (this.#stores.get(node) !== storeId) this.#checker.forget(node);
    this.#stores.set(node, storeId);
    const [switchover, transfer] = [services.switchover.bind(services), services.transfer.bind(services)];
    const orderRepair = check.orderRepair.bind(check);
    const watched: Pick<Server['services'], 'switchover' | 'transfer'> = {
      switchover: async (to, timeoutMs, terms = {}) => {
        const { epoch } = replicatedLog.state;
        const forces = (terms.force || terms.isUrgent) && !this.#forced.has(epoch);
        if (forces) this.#forced.add(epoch);
        const outcome = await switchover(to, timeoutMs, terms);
        if (forces) this.#forced.delete(epoch);
        kernel.trace(`node ${node}`, () => `switchover to ${to} ${JSON.stringify({ ...terms, ...outcome })}`);
        if (outcome.reason.includes('has not been compared')) tally.add('switchover refused for lack of proof');
        return outcome;
      },
      transfer: (epoch, to, timeoutMs) => {
        if (this.#forced.has(epoch)) this.#shown.delete(epoch);
        else this.#shown.set(epoch, { node, cells: this.cellsOf(node) });
        return transfer(epoch, to, timeoutMs);
      },
    };
    Object.assign(services, watched);
    Object.assign(check, {
      orderRepair: (from: number, automatic: boolean): number => {
        const { state } = replicatedLog;
        const apart = loggedCheck(state).findings.filter(({ groups }) =>
          groups.some((group) => group.includes(node) && !group.includes(state.master)),
        );
        if (automatic)
          this.#orders.set(node, { tables: apart.map(({ name }) => name), position: state.gtidSet.count() });
        return orderRepair(from, automatic);
      },
    });
    replicatedLog.onApplied(({ instance, value, accepted }, { epoch, master }) => {
      if (instance <= this.#instance) return;
      this.#instance = instance;
      if (accepted && value.kind === 'transfer') this.#transferred = { epoch, to: master };
      for (const transaction of this.#log.transactions.slice(this.#position)) this.#logged(transaction, master);
    });
  }

  #logged({ gtid, writes }: LoggedTransaction, master: number): void {
    this.#position += 1;
    for (const [key, value] of Object.entries(writes)) {
      if (cellOf(key) === null) continue;
      const { prepared, rows } = this.#stage.mysqldOf(master).disk.engine;
      this.#checker.logged(key, value, master, this.#position, this.cellsOf(master));
      if (!prepared.has(gtid) && !rows.has(key)) this.#checker.lostEarly(master);
    }
  }

  /** Returns a host that tells when the agent gives up its data, and when its re-clone ends. */
  watchClones(node: number, host: CloneHost, onBegin: () => void): CloneHost {
    const { disk } = this.#stage.mysqldOf(node);
    const givesUp = (isKept: boolean): void => {
      const { journal, present } = disk;
      if (!present || journal === null || journal.attempts > 0 || this.cellsOf(node).size === 0) return;
      this.#givesUp(node, isKept, journal.isAutomatic === true);
      onBegin();
    };
    return {
      ...host,
      setAside: (...request) => {
        givesUp(true);
        return host.setAside(...request);
      },
      erase: () => {
        givesUp(false);
        return host.erase();
      },
      removeJournal: () => {
        this.#repairing.delete(node);
        this.#checker.settled(node, this.cellsOf(node));
        return host.removeJournal();
      },
    };
  }

  #givesUp(node: number, isKept: boolean, isAutomatic: boolean): void {
    const { kernel, members, mysqldOf, tally } = this.#stage;
    const reached = members().filter(({ id }) => kernel.now - (this.#outOfReachAt.get(id) ?? 0) > REACH_MS);
    const others = reached.map(({ id }) => id).filter((id) => id !== node);
    const isBusy = (id: number): boolean =>
      this.#repairing.get(id)?.has(node) === true && mysqldOf(id).disk.journal?.isAutomatic === true;
    const order = (isAutomatic && this.#orders.get(node)) || null;
    const busy = reached.some(({ id }) => id === node) ? others.filter(isBusy) : [];
    if (isAutomatic) {
      this.#repairing.set(node, new Set(others));
      tally.add('automatic repair');
    }
    this.#judge(() => this.#checker.replaces({ node, old: this.cellsOf(node), isKept, order }, busy));
  }

  cloned(node: number, donor: number): void {
    this.#judge(() => this.#checker.cloned(node, donor, this.cellsOf(node)));
  }

  /** Call this often. */
  look(): void {
    const { kernel, members, mysqldOf, newest, tally } = this.#stage;
    const all = members();
    const isCutOff = ({ id }: SimNode): boolean =>
      all.some((other) => this.#network.isBlocked(id, other.id) || this.#network.isBlocked(other.id, id));
    for (const node of all) {
      const answers = node.server?.process.frozen === false && node.processes.get('agent')?.frozen === false;
      if (!answers || isCutOff(node)) this.#outOfReachAt.set(node.id, kernel.now);
    }
    if (this.#transferred === null) return;
    const { epoch, to } = this.#transferred;
    if (mysqldOf(to).listening?.readOnly !== false) return;
    this.#transferred = null;
    const before = this.#shown.get(epoch - 1);
    if (before === undefined || newest()?.epoch !== epoch) return;
    tally.add('switchover with the proof');
    this.#checker.switchedOver(before.node, before.cells, to, this.cellsOf(to));
  }

  /** A checker's failure ends the run. The product must not handle it. */
  #judge(judge: () => void): void {
    try {
      judge();
    } catch (error) {
      this.#stage.kernel.fail(error);
    }
  }
}
