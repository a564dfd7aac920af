// The full world with statements that replicate wrongly, the product's background check, and its automatic repairs.

import { isDeepStrictEqual } from 'node:util';
import { loggedCheck } from '../../../binlogsvr/core/state/check-rule.ts';
import { LOG_VERSION } from '../../../binlogsvr/core/state/log-version.ts';
import { isElectable } from '../../../binlogsvr/core/state/membership.ts';
import { DEFAULT_RECLONE_POLICY } from '../../../mysqld/clone/reclone-plan.ts';
import { type Check, checkOf } from '../checkers/check.ts';
import { TrueData } from '../checkers/true-data.ts';
import { FullWorld } from '../full-world.ts';
import { type CloneWorld, simCloneHost } from '../mysqld/clone-host.ts';
import type { MysqlSide } from '../mysqld/mysql-side.ts';
import { type Cells, PLAIN } from '../mysqld/storage/tables.ts';
import type { SimNode } from '../node.ts';
import { drawProof, type ProofPlan } from '../plans/proof-plan.ts';
import type { WorldOptions } from '../world.ts';
import { Arbiter } from './arbiter.ts';
import { Disturbances } from './disturbances.ts';
import { type MonitorWorld, SimMonitor } from './monitor.ts';
import { Observer } from './observer.ts';
import type { Stage } from './stage.ts';

/** A proof and a repair take seconds, so the faults go on for longer than in other worlds, and leave more room. */
const DILUTION = 3;
/** A replica waits for ever for a bad value that the others have purged, and older disks may all be behind the log. */
const NOT_WITH_PURGES = ['damaged value', 'old datadir restored'];
const SWITCHOVER_MS = 20_000;
const STEP_MS = 250;
const WAIT_MS_MAX = 100_000;
const checkLiveness: Check = checkOf('liveness');
const checkRepair: Check = checkOf('repair');

export class ProofWorld extends FullWorld {
  readonly #checker = new TrueData();
  readonly #stage: Stage;
  readonly #observer: Observer;
  readonly #disturbances: Disturbances;

  constructor(options: WorldOptions) {
    const plan = drawProof(options.seed);
    super(options, { everyMs: plan.everyMs, purges: true, dilution: DILUTION, allReturn: true });
    const members = (): readonly SimNode[] =>
      this.nodes.filter((node) => this.sides.has(node.id) && this.seatOf(node) !== undefined);
    this.#stage = {
      kernel: this.kernel,
      tally: this.tally,
      members,
      master: () =>
        members().find(({ id, server }) => id === this.newest()?.master && server?.services.agentReport?.servingWrites),
      mysqldOf: (node) => (this.sides.get(node) as MysqlSide).mysqld,
      newest: () => this.newest(),
    };
    this.#observer = new Observer(this.#stage, this.#checker, this.log, this.network);
    this.#disturbances = new Disturbances(this.#stage, this.faults, plan);
    if (this.upkeep.purge !== null) for (const fault of NOT_WITH_PURGES) this.faults.define(fault, () => false);
    for (const node of this.nodes) this.#equip(node, plan);
  }

  #equip(node: SimNode, { chunkMs, cloneMs }: ProofPlan): void {
    const { kernel, network, nodes, sides, tally } = this;
    const { id, onServer, hostFacts } = node;
    const side = sides.get(id);
    node.hostFacts = () => ({ ...hostFacts(), runs: { build: 'sim', mysql: side === undefined ? '' : '9.7.4' } });
    node.onServer = (server) => {
      onServer?.(server);
      this.#observer.watch(id, server);
    };
    if (side === undefined) return;
    const clones: CloneWorld = {
      ...this.#stage,
      network,
      cloneMs,
      onSetAside: () => {},
      onCloned: (_, donor) => this.#observer.cloned(id, donor),
    };
    const onBegin = (): void => this.#disturbances.passes('clone');
    side.isCompared = true;
    side.mysqld.onUp = () => this.#checker.starts(id, this.#observer.cellsOf(id));
    side.reclone = (agent) => ({
      host: this.#observer.watchClones(id, simCloneHost(clones, node, agent), onBegin),
      policy: DEFAULT_RECLONE_POLICY,
    });
    const world: MonitorWorld = { kernel, network, nodes, sides, tally, chunkMs, rpc: () => this.faults.rpc };
    node.supervise({ name: 'monitor', run: (process) => new SimMonitor(world, node, process).run() });
  }

  protected override lookCloser(): void {
    super.lookCloser();
    this.#observer.look();
  }

  /** The log knows of DDL only from its newest version on. */
  protected override async beforeFaults(): Promise<void> {
    await this.setUp();
    await this.#until('a new cluster', () => this.history.acked > 0 && this.newest()?.logVersion === LOG_VERSION);
  }

  /** All nodes must get the same data. The operator acts only if the status asks for a decision. */
  protected override async afterFaults(): Promise<void> {
    const arbiter = new Arbiter(this.#stage);
    let hasDecided = false;
    const asked = (why: string): void => {
      // What the log has purged, any node may have written.
      const isPurged = this.nodes.some(({ server }) => server?.services.replicatedLog.purged.isEmpty === false);
      const writer = hasDecided || isPurged ? null : this.#checker.soleWriter(this.#cells);
      const mayLead = this.newest()?.members.some((each) => each.node === writer && isElectable(each));
      checkRepair(!mayLead, () => `only node ${writer} has written, but an operator has to decide: ${why}`);
      this.kernel.trace('operator', () => `has to decide: ${why}`);
      this.tally.add('decision of an operator');
      hasDecided = true;
    };
    await this.#until('equal data', () => {
      arbiter.step(asked);
      return !arbiter.isBusy && this.#isSettled;
    });
  }

  get #cells(): ReadonlyMap<number, Cells> {
    return new Map(this.#stage.members().map(({ id }) => [id, this.#observer.cellsOf(id)]));
  }

  get #isSettled(): boolean {
    const { master, members, mysqldOf } = this.#stage;
    const services = master()?.server?.services;
    if (services === undefined || members().some(({ id }) => mysqldOf(id).disk.journal !== null)) return false;
    const [first, ...others] = this.#cells.values();
    return (
      others.every((cells) => isDeepStrictEqual(cells, first)) &&
      loggedCheck(services.replicatedLog.state).findings.length === 0 &&
      !members().some(({ id }) => services.view().trust?.unproved.includes(id))
    );
  }

  /** Harmless DDL must not delay the failover after a lasting fault. In a third of the seeds, a switchover must succeed instead. */
  protected override async afterRecovery(): Promise<void> {
    const master = this.#stage.master();
    if (master === undefined) return;
    await this.#outcomeOf('DDL', this.#disturbances.define(master, PLAIN));
    const heirs = this.newest()?.members.filter((each) => each.node !== master.id && isElectable(each)) ?? [];
    if (this.kernel.seed % 3 !== 0 || heirs.length === 0 || master.server === null) return await super.afterRecovery();
    const switching = master.server.services.switchover(0, SWITCHOVER_MS, { proofMs: SWITCHOVER_MS });
    const { accepted, reason } = await this.#outcomeOf('a switchover', switching);
    checkLiveness(accepted, () => `a healthy cluster refuses a switchover after harmless DDL: ${reason}`);
    this.tally.add('switchover right after DDL');
    await this.becomesWell();
  }

  /** The purge may have left a node behind during the lasting fault. */
  protected override async verifyEnd(): Promise<void> {
    const follows = ({ server }: SimNode): boolean =>
      server?.services.view().needsClone === '' && server.services.agentReport?.cloneBase === '';
    await this.#until('the last clones', () => this.#stage.members().every(follows));
    await super.verifyEnd();
  }

  async #outcomeOf<T>(what: string, work: Promise<T>): Promise<T> {
    let hasEnded = false;
    const end = (): void => {
      hasEnded = true;
    };
    work.then(end, end);
    await this.#until(what, () => hasEnded, 5);
    return await work;
  }

  async #until(what: string, holds: () => boolean, stepMs = STEP_MS): Promise<void> {
    const { kernel, nodes } = this;
    const reasons = (): string => nodes.map(({ server }) => server?.services.agentReport?.reason).join(' | ');
    for (const end = kernel.now + WAIT_MS_MAX; !holds(); await kernel.runUntil(kernel.now + stepMs))
      checkLiveness(kernel.now < end, () => `waited in vain for ${what}: ${reasons()} ${this.newest()?.check.json}`);
  }
}
