// The full world with planted differences, transactions that fit only one side's data, and re-clones.

import { checkStateOf, type Finding } from '../../base/check/check-state.ts';
import { isElectable } from '../../binlogsvr/core/state/membership.ts';
import { groupsOf } from '../../compare/compare.ts';
import { DEFAULT_RECLONE_POLICY } from '../../mysqld/clone/reclone-plan.ts';
import { withMembers, withMismatch, withOutcome } from '../../observe/check/findings.ts';
import { checkJson, findingOf } from '../support/fakes/check-states.ts';
import { type Check, checkOf } from './checkers/check.ts';
import { TrustChecker } from './checkers/trust.ts';
import { FullWorld } from './full-world.ts';
import type { Server } from './machine/rpc.ts';
import { type CloneWorld, simCloneHost } from './mysqld/clone-host.ts';
import type { MysqlSide } from './mysqld/mysql-side.ts';
import type { MysqldNode } from './mysqld/node.ts';
import type { Variant } from './mysqld/storage/engine.ts';
import type { SimNode } from './node.ts';
import type { WorldOptions } from './world.ts';

/** Like an upsert of a planted row, it stops the applier of every node whose data is not the master's. */
const DEPENDENT_WRITE = 'write that depends on a planted row';
/** A node with wrong data seldom becomes master unless an operator insists on it. */
const WRONG_SUCCESSOR = 'switchover to a node with wrong data';
const DEPENDENT_KEY = 'needs ';
const STEP_MS = 500;
const CALL_MS = 5_000;
/** The operator gives up the transactions that block the election after this time, which exceeds its limit. */
const SKIP_AFTER_MS = 45_000;
const WAIT_MS_MAX = 150_000;
const checkLiveness: Check = checkOf('liveness');

export class TrustWorld extends FullWorld {
  readonly #checker = new TrustChecker();
  #newest = { instance: 0, epoch: 0, termBeganAt: 0 };
  #hasSkipped = false;

  constructor(options: WorldOptions) {
    super(options, {
      everyMs: new Map([
        [DEPENDENT_WRITE, 5_000],
        ['switchover', 2_500],
        [WRONG_SUCCESSOR, 3_000],
      ]),
    });
    const world: CloneWorld = {
      network: this.network,
      members: () => this.#withData(),
      mysqldOf: (node) => this.#mysqld(node),
      onSetAside: (node, variant) => this.#checker.setAside(node, variant),
      onCloned: (node, donor, variant) => {
        this.tally.add('re-cloned by its agent');
        this.#judge(() => this.#checker.cloned(node, donor, variant));
      },
    };
    for (const node of this.nodes) this.#equip(node, world);
    this.faults.define(DEPENDENT_WRITE, () => {
      const master = this.#master();
      const mysqld = master && this.#mysqld(master.id).listening;
      if (!master || !mysqld) return false;
      const key = `${DEPENDENT_KEY}${this.#variant(master.id)} ${this.unique()}`;
      mysqld.process.deliver(() => void mysqld.write({ [key]: 'row' }).catch(() => {}));
      return true;
    });
    this.faults.define(WRONG_SUCCESSOR, () => {
      const server = this.#master()?.server;
      const wrong = this.#withData().find(({ id }) => this.#variant(id) === 'wrong');
      if (!server || !wrong) return false;
      server.process.deliver(() => void server.services.switchover(wrong.id, CALL_MS, { force: true }).catch(() => {}));
      return true;
    });
  }

  #equip(node: SimNode, world: CloneWorld): void {
    const { id, onServer, onEmptied } = node;
    node.onServer = (server) => {
      onServer?.(server);
      this.#watch(server);
    };
    node.onEmptied = () => {
      onEmptied?.();
      this.#checker.forget(id);
    };
    const side = this.sides.get(id);
    if (side === undefined) return;
    side.reclone = (agent) => ({ host: simCloneHost(world, node, agent), policy: DEFAULT_RECLONE_POLICY });
    side.mysqld.disk.fits = (key) =>
      this.#hasSkipped || !key.startsWith(DEPENDENT_KEY) || key.includes(this.#variant(id));
  }

  /** Tells the checker of the successors that operators insist on, and of each new master. */
  #watch({ services }: Server): void {
    const switchover = services.switchover.bind(services);
    services.switchover = (to, timeoutMs, terms) => {
      if (terms?.force) this.#checker.namedAsSuccessor(to);
      return switchover(to, timeoutMs, terms);
    };
    services.replicatedLog.onApplied(({ instance, value }, { epoch, master, members }) => {
      const [before, { now }] = [this.#newest, this.kernel];
      if (instance <= before.instance) return;
      // A renewal that is in flight may be chosen much later, so the time counts from the start of the term.
      this.#newest = { instance, epoch, termBeganAt: epoch === before.epoch ? before.termBeganAt : now };
      if (epoch === before.epoch) return;
      if (this.#variant(master) === 'wrong') this.tally.add('master with wrong data');
      const electable = members.filter(isElectable).map(({ node }) => node);
      this.#judge(() =>
        this.#checker.becameMaster(master, value.kind === 'transfer', now - before.termBeganAt, electable),
      );
    });
  }

  /** Plants wrong data on one replica, or on all of them, and lets the check find it. */
  protected override async beforeFaults(): Promise<void> {
    await this.setUp();
    await this.#until('a master', () => this.#master() !== undefined && this.history.acked > 0);
    const replicas = this.#withData().filter((node) => node !== this.#master());
    for (const { id } of this.random.chance(1, 4) ? replicas : [this.random.pick(replicas)]) {
      this.#mysqld(id).disk.engine.variant = 'wrong';
    }
    this.#compareForEver();
    await this.#until('the alarm', () => this.#findings().length > 0);
    const { groups, master } = this.#findings()[0] as Finding;
    // Nothing is promised if a wrong node became master before the check had found it.
    if (this.#variant(master) === 'wrong' || this.newest()?.master !== master) return;
    for (const node of groups.flat()) this.#checker.compared(node, this.#variant(node));
    this.tally.add('difference planted');
  }

  /** The operator repairs every node that differs from the master. */
  protected override async afterFaults(): Promise<void> {
    const skipAt = this.kernel.now + SKIP_AFTER_MS;
    await this.#until('the repairs', () => {
      const master = this.#master();
      if (master === undefined) {
        if (this.kernel.now > skipAt && !this.#hasSkipped) this.#skip();
        return false;
      }
      const others = this.#withData().filter(({ id }) => this.#variant(id) !== this.#variant(master.id));
      for (const node of others) this.#repair(node, master.id);
      return others.length === 0 && this.#findings().length === 0;
    });
  }

  #repair({ id, server }: SimNode, from: number): void {
    const report = server?.services.agentReport;
    if (!server || !report || (report.cloneBase !== '' && report.reclone?.waitsFor === '')) return;
    if (server.services.check.order !== null) return;
    if (report.reclone?.waitsFor === 'operator') this.tally.add('node that kept its data');
    this.#checker.orderedRepair(id, from);
    server.process.deliver(() => void server.services.check.orderRepair(from, false));
  }

  #skip(): void {
    this.#hasSkipped = true;
    for (const node of this.#withData()) {
      this.#mysqld(node.id).kill();
      node.processes.get('agent')?.kill('restart');
    }
  }

  /** Stands in for the background check. It compares the members' data, and the master stores what has changed. */
  #compareForEver(): void {
    this.kernel.post(STEP_MS, () => this.#compareForEver());
    const server = this.#master()?.server;
    server?.process.deliver(() => {
      const { epoch, master, check } = server.services.replicatedLog.state;
      const whole = this.#withData().filter(({ id }) => this.#mysqld(id).disk.journal === null);
      const found = findingOf(groupsOf(new Map(whole.map(({ id }) => [id, this.#variant(id)]))), { master });
      const before = checkStateOf(check.json).findings;
      const after = withOutcome(withMismatch(before, found), found, found.groups, master);
      const json = checkJson({
        findings: withMembers(
          after,
          this.#withData().map(({ id }) => id),
        ),
      });
      if (json !== check.json) server.services.check.write(epoch, json, CALL_MS).catch(() => {});
    });
  }

  async #until(what: string, holds: () => boolean): Promise<void> {
    const { kernel } = this;
    const reasons = (): string => this.nodes.map(({ server }) => server?.services.agentReport?.reason).join(' | ');
    for (const end = kernel.now + WAIT_MS_MAX; !holds(); await kernel.runUntil(kernel.now + STEP_MS)) {
      checkLiveness(kernel.now < end, () => `waited in vain for ${what}: ${reasons()}`);
    }
  }

  /** A checker's failure ends the run. The product must not handle it. */
  #judge(judge: () => void): void {
    try {
      judge();
    } catch (error) {
      this.kernel.fail(error);
    }
  }

  #findings(): readonly Finding[] {
    return checkStateOf(this.newest()?.check.json ?? '').findings;
  }

  #master(): SimNode | undefined {
    const master = this.newest()?.master;
    return this.nodes.find(({ id, server }) => id === master && server?.services.agentReport?.servingWrites);
  }

  #withData(): readonly SimNode[] {
    return this.nodes.filter((node) => this.sides.has(node.id) && this.seatOf(node) !== undefined);
  }

  #mysqld(node: number): MysqldNode {
    return (this.sides.get(node) as MysqlSide).mysqld;
  }

  #variant(node: number): Variant {
    return this.#mysqld(node).disk.engine.variant;
  }
}
