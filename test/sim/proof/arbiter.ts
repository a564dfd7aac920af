// The operator who decides which data is right, when the status asks for that.

import { differingFrom } from '../../../base/check/check-state.ts';
import type { Prng } from '../../../base/prng.ts';
import { memberStatus } from '../../../binlogsvr/core/state/membership.ts';
import { nextStep } from '../../../cli/commands/node/repair.ts';
import { checkStatusOf } from '../../../observe/status/data/check-status.ts';
import type { SimNode } from '../node.ts';
import type { Stage } from './stage.ts';

const SWITCHOVER_MS = 10_000;
/** A node that keeps its data gets this long for an automatic repair. */
const PATIENCE_MS = 20_000;

const keepsData = ({ server }: SimNode): boolean => server?.services.agentReport?.reclone?.waitsFor === 'operator';

/** It takes the steps of `phxsql repair --from`. `left` has the id of each node's last clone before the command. */
export class Arbiter {
  readonly #stage: Stage;
  readonly #random: Prng;
  #patientUntil: number;
  #command: Readonly<{ from: number; left: Map<number, number> }> | null = null;

  constructor(stage: Stage) {
    this.#stage = stage;
    this.#random = stage.kernel.fork();
    this.#patientUntil = stage.kernel.now + PATIENCE_MS;
  }

  get isBusy(): boolean {
    return this.#command !== null;
  }

  /** Looks at the status, or goes on with the repair. `asked` gets the reason why an operator has to decide. */
  step(asked: (why: string) => void): void {
    const master = this.#stage.master();
    if (master === undefined) return;
    if (this.#command === null) this.#decide(master, asked);
    else this.#repair(master, this.#command.from, this.#command.left);
  }

  #decide(master: SimNode, asked: (why: string) => void): void {
    const { members, kernel } = this.#stage;
    const all = members().flatMap(({ server }) => server?.services.status() ?? []);
    const { repair, differences = [] } = checkStatusOf(master.server?.services.status(), all) ?? {};
    const serving = members().filter(
      ({ id, server }) =>
        (id === master.id || server?.services.agentReport?.servingReads) &&
        differences.every(({ groups }) => groups.flat().includes(id)),
    );
    const keeping = members().filter(keepsData);
    if (keeping.length === 0) this.#patientUntil = kernel.now + PATIENCE_MS;
    if (kernel.now > this.#patientUntil) {
      asked(`node ${keeping[0]?.id} keeps its data`);
      this.#begin(
        master.id,
        keeping.map(({ id }) => id),
      );
    }
    if (repair?.state !== 'operator' || serving.length === 0 || this.isBusy) return;
    asked(repair.why);
    const { id: from } = this.#random.pick(serving);
    this.#begin(from, differingFrom(differences, from));
  }

  #begin(from: number, nodes: readonly number[]): void {
    this.#stage.kernel.trace('operator', () => `repairs nodes ${nodes} from node ${from}`);
    this.#command = { from, left: new Map(nodes.map((node) => [node, this.#cloneOf(node)])) };
  }

  #repair({ id: master, server }: SimNode, from: number, left: Map<number, number>): void {
    const { members, newest } = this.#stage;
    for (const [node, before] of left) {
      const member = members().find(({ id }) => id === node);
      const report = member?.server?.services.agentReport;
      const isDone = report?.servingReads && report.reclone?.donor === from && this.#cloneOf(node) !== before;
      if (isDone || member === undefined) left.delete(node);
    }
    if (left.size === 0 || !members().some((each) => each.id === from && !keepsData(each))) {
      this.#command = null;
      return;
    }
    const step = nextStep([...left.keys()], from, master, newest()?.members.map(memberStatus) ?? []);
    if (step.do === 'clone') this.#order(step.node, from, left.get(step.node));
    else
      server?.process.deliver(
        () => void server.services.switchover(step.node, SWITCHOVER_MS, { force: true }).catch(() => {}),
      );
  }

  #order(node: number, from: number, cloneBefore: number | undefined): void {
    const server = this.#stage.members().find(({ id }) => id === node)?.server;
    const report = server?.services.agentReport;
    if (!server || !report || server.services.check.order !== null) return;
    const hasCloned = this.#cloneOf(node) !== cloneBefore && report.reclone?.donor === from;
    if (hasCloned || (report.cloneBase !== '' && report.reclone?.waitsFor === '')) return;
    server.process.deliver(() => void server.services.check.orderRepair(from, false));
  }

  #cloneOf(node: number): number {
    return this.#stage.members().find(({ id }) => id === node)?.server?.services.agentReport?.reclone?.cloneId ?? 0;
  }
}
